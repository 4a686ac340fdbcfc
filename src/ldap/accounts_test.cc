#include "ldap/accounts.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "base/text/ascii.h"

namespace kvstore::ldap {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::Key;

Settings valid_settings() {
    return {.urls = "ldaps://dc1.example, ldap://[::1]:1389/",
            .base = "dc=example",
            .roles = {{"CN=Shop, DC=example", {"writer"}}}};
}

// An entry matches a filter that contains one of its terms.
class Accounts : public ::testing::Test, public Searcher {
public:
    Result<std::vector<Entry>> search(const Search& search) override {
        std::vector<Entry> found;
        for (const auto& [term, entry] : entries_) {
            if (lower_case(search.filter).contains(term)) {
                found.push_back(entry);
            }
        }
        if (found.size() > search.entries_max) {
            return Status(Code::kTooLarge, "");
        }
        return found;
    }

protected:
    Accounts() { EXPECT_TRUE(settle(settings_).ok()); }

    security::LdapAccount find(const std::string& name = "ada") {
        return *find_account(*this, settings_, name, /*now_ms=*/1'000);
    }
    void add_member(const std::string& group, const std::string& member) {
        entries_.push_back({"(member=" + member + ")", {.dn = group}});
    }

    Settings settings_ = valid_settings();
    std::vector<std::pair<std::string, Entry>> entries_{
        {"(uid=ada)", {.dn = "uid=ada", .values = {{"uid", {"Ada"}}}}}};
};

TEST(Filters, ValuesMatchOnlyThemselves) {
    EXPECT_EQ(fill_filter("(|(a={name})(b={dn}))", std::string_view("*)(\\\0{dn}", 9), "cn=a\\,b"),
              R"((|(a=\2a\29\28\5c\00{dn})(b=cn=a\5c,b)))");
}

TEST_F(Accounts, TheWalkFindsNestedGroupsAndEndsInACycle) {
    add_member("cn=a", "uid=ada");
    add_member("CN=B", "cn=a");
    add_member("cn=a", "cn=b");

    EXPECT_THAT(find().groups, ElementsAre("cn=a", "cn=b"));
}

TEST_F(Accounts, AGroupMayListAnyNameOfTheUser) {
    entries_[0].second.values["uid"] = {"ada", "lovelace"};
    entries_.emplace_back("(uid=lovelace)", entries_[0].second);
    entries_.push_back({"(memberuid=lovelace)", {.dn = "cn=posix"}});

    EXPECT_THAT(find().groups, ElementsAre("cn=posix"));
}

TEST_F(Accounts, ANameThatAnotherEntryAlsoHasGivesNoGroups) {
    entries_[0].second.values["uid"] = {"ada", "zoe"};
    entries_.emplace_back("(uid=zoe)", entries_[0].second);
    entries_.push_back({"(uid=zoe)", {.dn = "uid=zoe", .values = {{"uid", {"zoe"}}}}});
    entries_.push_back({"(memberuid=zoe)", {.dn = "cn=admins"}});
    add_member("cn=shop", "uid=ada");

    EXPECT_THAT(find().groups, ElementsAre("cn=shop"));
}

TEST_F(Accounts, AnExpiredAccountOrATemporaryPasswordGivesNoAccess) {
    const auto is_refused = [this](const std::string& attribute, const Bytes& value) {
        constexpr std::uint64_t kStartOf2027Ms = 1'798'761'600'000;
        entries_[0].second.values = {{"uid", {"ada"}}, {attribute, {value}}};
        return !find_account(*this, settings_, "ada", kStartOf2027Ms)->problem.empty();
    };

    EXPECT_TRUE(is_refused("pwdendtime", "20261231235959Z"));
    EXPECT_FALSE(is_refused("pwdendtime", "20270101000001Z"));
    EXPECT_TRUE(is_refused("pwdendtime", "20200109080706Z"));
    EXPECT_TRUE(is_refused("pwdendtime", "2026123123Z"));
    EXPECT_TRUE(is_refused("pwdendtime", "20270101052959.5+0530"));
    EXPECT_FALSE(is_refused("pwdendtime", "20270101053001+0530"));
    EXPECT_FALSE(is_refused("pwdendtime", "202612312359-01"));
    EXPECT_FALSE(is_refused("pwdendtime", "never"));
    EXPECT_TRUE(is_refused("shadowexpire", "1"));
    EXPECT_FALSE(is_refused("shadowexpire", "-1"));
    EXPECT_FALSE(is_refused("shadowexpire", "99999"));
    EXPECT_TRUE(is_refused("pwdreset", "TRUE"));
}

TEST_F(Accounts, AttributesThatActiveDirectoryHidesAreReported) {
    EXPECT_EQ(find().warning, "");
    settings_.kind = security::LdapKind::kActiveDirectory;

    for (const char* const attribute : {"userAccountControl", "accountExpires", "pwdLastSet"}) {
        EXPECT_THAT(find().warning, HasSubstr(std::string("does not show ") + attribute));
        EXPECT_EQ(find().problem, "");
        entries_[0].second.values[lower_case(attribute)] = {"0"};
    }
    EXPECT_EQ(find().warning, "");
}

TEST_F(Accounts, PrincipalNamesTellApartTheUsersOfTwoDomains) {
    settings_ = valid_settings();
    settings_.kind = security::LdapKind::kActiveDirectory;
    ASSERT_TRUE(settle(settings_).ok());
    for (const std::string name : {"ada@east", "ada@west"}) {
        const Entry entry{.dn = "cn=" + name,
                          .values = {{"samaccountname", {"ada"}}, {"userprincipalname", {name}}}};
        entries_.emplace_back("(samaccountname=ada)", entry);
        entries_.emplace_back("(userprincipalname=" + name + ")", entry);
    }
    EXPECT_THAT(find("ada@west").problem, HasSubstr("name_attribute to userPrincipalName"));

    settings_.name_attribute = "userPrincipalName";

    EXPECT_THAT(find("ada@west").names, ElementsAre("ada@west"));
}

TEST_F(Accounts, TheWalkIsBounded) {
    add_member("cn=0", "uid=ada");
    for (int i = 0; i < 20; ++i) {
        add_member("cn=" + std::to_string(i + 1), "cn=" + std::to_string(i));
    }
    EXPECT_EQ(find().groups.size(), kGroupDepthMax);

    for (std::size_t i = 0; i < kGroupsMax - 1; ++i) {
        add_member("ou=" + std::to_string(i), "uid=ada");
    }
    EXPECT_THAT(find().problem, HasSubstr("more than 1,000 groups"));
}

TEST_F(Accounts, ANameMustLeadToExactlyOneEntry) {
    EXPECT_THAT(find("ADA").names, ElementsAre("ada"));
    EXPECT_THAT(find("bob").problem, HasSubstr("no entry"));

    entries_.push_back({"(uid=lovelace)", {.dn = "uid=other", .values = {{"uid", {"ada"}}}}});
    EXPECT_THAT(find("lovelace").problem, HasSubstr("and only it"));

    entries_.push_back(entries_.front());
    EXPECT_THAT(find().problem, HasSubstr("several entries"));
}

TEST_F(Accounts, AnEntryWithoutANameCannotLogIn) {
    entries_.front().second.values.clear();

    EXPECT_THAT(find().problem, HasSubstr("check security.ldap.name_attribute"));
}

TEST_F(Accounts, DisabledAndExpiredAccountsHaveAProblem) {
    const auto problem_with = [this](const std::string& attribute, const Bytes& value) {
        entries_.front().second.values = {{"uid", {"ada"}}, {attribute, {value}}};
        return find().problem;
    };

    EXPECT_THAT(problem_with("useraccountcontrol", "514"), HasSubstr("disabled"));
    EXPECT_THAT(problem_with("accountexpires", "116444736000000000"), HasSubstr("disabled"));
    EXPECT_THAT(problem_with("pwdaccountlockedtime", "000001010000Z"), HasSubstr("disabled"));
    EXPECT_THAT(problem_with("nsaccountlock", "TRUE"), HasSubstr("disabled"));
    EXPECT_EQ(problem_with("useraccountcontrol", "512"), "");
    EXPECT_EQ(problem_with("accountexpires", "0"), "");
    EXPECT_EQ(problem_with("accountexpires", "9223372036854775807"), "");
    EXPECT_EQ(problem_with("pwdaccountlockedtime", "20260101000000Z"), "");
}

TEST_F(Accounts, GroupsInTheSettingsGetOneSpelling) {
    EXPECT_THAT(settings_.roles, ElementsAre(Key("cn=shop,dc=example")));
    EXPECT_EQ(normalize_dn("cn=a\\,b"), normalize_dn("CN=A\\2Cb"));
}

TEST(LdapSettings, AWrongOneIsNamed) {
    const std::vector<std::tuple<std::string Settings::*, std::string, std::string>> cases{
        {&Settings::urls, "dc1.example", "urls"},
        {&Settings::urls, "ldapi://socket", "urls"},
        {&Settings::urls, "ldap://", "urls"},
        {&Settings::urls, "ldap://a:70000", "urls"},
        {&Settings::urls, "ldap://a/dc=example", "urls"},
        {&Settings::urls, ",", "urls"},
        {&Settings::base, "", "base"},
        {&Settings::group_base, "example.com", "group_base"},
        {&Settings::bind_dn, "cn=kv", "bind_password_file"},
        {&Settings::name_attribute, "u id", "name_attribute"},
        {&Settings::user_filter, "(uid=%s)", "user_filter"},
        {&Settings::user_filter, "(&(uid={name})", "user_filter"},
        {&Settings::group_filter, "(objectClass=group)", "group_filter"}};
    for (const auto& [field, value, name] : cases) {
        Settings settings = valid_settings();
        settings.*field = value;
        EXPECT_THAT(settle(settings).message(), HasSubstr("security.ldap." + name + ":")) << value;
    }
}

TEST(LdapSettings, OnlyLoopbackMayGoWithoutTls) {
    Settings settings = valid_settings();
    settings.uses_start_tls = false;
    EXPECT_TRUE(settle(settings).ok());

    settings.urls = "ldap://dc1.example";
    EXPECT_THAT(settle(settings).message(), HasSubstr("unencrypted"));
}

}  // namespace
}  // namespace kvstore::ldap

// Grants on single keys, user names from certificates, and the user `default`.
#include <algorithm>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "base/random.h"
#include "security/policy_file.h"
#include "security/stage_changes.h"

namespace kvstore::security {
namespace {

Grant read_of(Bytes key, bool is_exact) {
    return {.verbs = verbs_of(Verb::kRead),
            .scope = {.prefix = std::move(key), .is_exact = is_exact}};
}

Policy enabled_policy() {
    Policy policy;
    EXPECT_TRUE(enable(policy, Bytes(32, 's'), {.salt = "salt", .hash = "first"}).ok());
    policy.version = 1;
    return policy;
}

TEST(ExactGrants, MixWithPrefixesAndCoverNoOtherKey) {
    std::vector<Bytes> keys{""};
    for (std::size_t i = 0; keys[i].size() < 3; ++i) {
        for (const char letter : {'\0', '\1', 'a', '\xff'}) {
            keys.push_back(keys[i] + letter);
        }
    }
    Random random(1);
    for (int round = 0; round < 1000; ++round) {
        std::vector<Grant> grants(random.next() % 8);
        for (Grant& grant : grants) {
            const Bytes& key = keys[1 + (random.next() % 20)];
            grant = read_of(key, /*is_exact=*/random.next() % 3 != 0);
        }
        const Permissions permissions(grants);
        for (const Bytes& key : keys) {
            const bool is_granted = std::ranges::any_of(grants, [&key](const Grant& grant) {
                return grant.scope.is_exact ? key == grant.scope.prefix
                                            : key.starts_with(grant.scope.prefix);
            });
            ASSERT_EQ(permissions.in("etcd").of(Verb::kRead).contains(key), is_granted) << round;
        }
    }
}

TEST(ExactGrants, StayExactInARoleThatIsAssignedWithAPrefix) {
    const Scope one{.prefix = "ab", .is_exact = true};
    const Scope in_shop{.keyspace = "shop", .prefix = "ab", .is_exact = true};

    EXPECT_EQ(one.within({.keyspace = "shop", .prefix = "a"}), in_shop);
    EXPECT_EQ(one.within({.prefix = "ab"}), one);
    EXPECT_EQ((Scope{.prefix = "ab"}).within(one), one);
    EXPECT_EQ(one.within({.prefix = "abc"}), std::nullopt);
}

TEST(ExactGrants, AreStoredInALayoutThatOlderProgramsRefuse) {
    Policy policy = enabled_policy();
    const auto layout_of_role = [&policy] {
        const Rows rows = policy.rows();
        return std::ranges::find(rows, "security/role/r", &Rows::value_type::first)->second.front();
    };
    policy.roles["r"] = {read_of("a", /*is_exact=*/false)};
    EXPECT_EQ(layout_of_role(), 1);
    EXPECT_FALSE(policy.has_exact_grants());

    policy.roles["r"].push_back(read_of("b", /*is_exact=*/true));
    policy.roles["r"].push_back(channel_grant(kChannelVerbs));

    EXPECT_EQ(layout_of_role(), 5);
    EXPECT_TRUE(policy.has_exact_grants());
    EXPECT_EQ(decode_policy_file(encode_policy_file(policy)).value(), policy);
}

TEST(ExactGrants, NeedAKeyAndARole) {
    Policy without_key = enabled_policy();
    without_key.roles["r"] = {read_of("", /*is_exact=*/true)};
    Policy assigned = enabled_policy();
    assigned.users["ada"].roles = {{.role = "reader", .scope = {.prefix = "a", .is_exact = true}}};

    EXPECT_EQ(check_policy(without_key).code(), Code::kInvalidArgument);
    EXPECT_EQ(check_policy(assigned).code(), Code::kInvalidArgument);
}

TEST(UserNames, MayBeCommonNamesButNotThoseOfOtherCallers) {
    for (const char* const name : {"system:apiserver", "Ada Lovelace", "*.shop/é"}) {
        Policy policy = enabled_policy();
        policy.users.try_emplace(name);
        EXPECT_TRUE(check_policy(policy).ok()) << name;
        EXPECT_TRUE(policy.has_free_user_names()) << name;
        policy.users[name].is_disabled = true;
        EXPECT_FALSE(policy.has_free_user_names()) << name;
    }
    for (const char* const name : {"key:ci", "jwt:a", "ldap:a", "(owner)", "(node)", "a\n", ""}) {
        Policy policy = enabled_policy();
        policy.users.try_emplace(name);
        EXPECT_EQ(check_policy(policy).code(), Code::kInvalidArgument) << name;
    }
}

TEST(DefaultUser, IsNoAdministratorAndKeepsNarrowerPermissions) {
    Policy policy = enabled_policy();
    set_default_password(policy, {.salt = "salt", .hash = "one"});
    User& user = policy.users.at("default");
    EXPECT_TRUE(policy.permissions_of(user).in("redis/7").of(Verb::kWrite).is_all());
    EXPECT_TRUE(policy.permissions_of(user).has(Verb::kOperate));
    EXPECT_FALSE(policy.permissions_of(user).has(Verb::kSecure));

    user.roles = {{.role = "reader"}};
    set_default_password(policy, {.salt = "salt", .hash = "two"});

    EXPECT_EQ(user.passwords.size(), 1U);
    EXPECT_EQ(user.passwords.front().hash, "two");
    EXPECT_TRUE(policy.permissions_of(user).in("default").of(Verb::kWrite).empty());
}

}  // namespace
}  // namespace kvstore::security

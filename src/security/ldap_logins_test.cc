#include "security/ldap_logins.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "base/text/ascii.h"
#include "security/login_tokens.h"
#include "security/logins.h"
#include "sim/world.h"

namespace kvstore::security {
namespace {

using std::chrono::seconds;

// Like a real directory, it ignores case and blanks, and accepts an empty password.
class FakeLdapDirectory final : public LdapDirectory {
public:
    explicit FakeLdapDirectory(env::Clock& clock) : clock_(clock) {}

    async::Task<Result<LdapAccount>> find(std::string name) override {
        ++find_count;
        co_await clock_.sleep(std::chrono::milliseconds(1));
        if (is_down) {
            co_return Status(Code::kUnavailable, "dc1.internal is down");
        }
        std::erase(name, ' ');
        co_return lower_case(name) == "ada" ? ada : LdapAccount{.problem = "no entry"};
    }
    async::Task<Result<bool>> check_password(std::string /*dn*/, Bytes given) override {
        ++bind_count;
        co_await clock_.sleep(bind_time);
        if (fails_binds) {
            co_return Status(Code::kUnavailable, "busy");
        }
        co_return given.empty() || given == password;
    }
    void begin_stop() override {}

    LdapAccount ada{.dn = "uid=ada", .names = {"ada"}, .id = "1", .groups = {"cn=shop"}};
    Bytes password = "right";
    bool is_down = false;
    bool fails_binds = false;
    Duration bind_time{};
    int find_count = 0;
    int bind_count = 0;

private:
    env::Clock& clock_;
};

class DirectoryLogins : public ::testing::Test {
protected:
    DirectoryLogins() { policy_.secret = Bytes(32, 's'); }

    std::shared_ptr<const Rules> publish() {
        auto rules = std::make_shared<Rules>();
        rules->serial = keeper_.rules().serial + 1;
        rules->policy = std::make_shared<Policy>(policy_);
        rules->stage = Stage::kRequired;
        rules->confirmed_until = MonotonicTime::max();
        rules->allows_plain = true;
        rules->ldap_users = logins_.ldap()->users(rules->policy);
        keeper_.show(rules);
        return rules;
    }
    // As access::Authenticator does it.
    Result<CallerHandle> log_in(std::string user, Bytes secret) {
        const Arrival arrival{.origin = {},
                              .credentials = Credentials{std::move(user), std::move(secret)}};
        if (CallerHandle known = keeper_.recall(arrival)) {
            return known;
        }
        KVSTORE_TRY(Credential credential,
                    world_.block_on(host_, logins_.prove(publish(), arrival)));
        CallerHandle caller = keeper_.remember(arrival, std::move(credential));
        KVSTORE_TRY_OK(judge(caller));
        return caller;
    }
    Code code_of(std::string user, Bytes secret) {
        return log_in(std::move(user), std::move(secret)).status().code();
    }
    Status judge(const CallerHandle& caller) {
        publish();
        return keeper_.find_permissions(caller.get()) != nullptr ? Status()
                                                                 : keeper_.refusal(caller.get());
    }
    // As access::PolicySync does it.
    void pass(seconds span) {
        for (seconds passed{}; passed < span; ++passed) {
            world_.block_on(host_, host_.env().clock.sleep(seconds(1)));
            logins_.ldap()->note_used(keeper_.take_ldap_names());
            world_.block_on(host_, logins_.ldap()->check_users());
        }
        publish();
    }
    std::string token_of(const CallerHandle& caller) {
        return make_login_token(
            policy_, caller->credential, to_unix_ms(host_.env().clock.wall_now()));
    }
    async::Task<void> prove_into(Bytes password, std::map<Code, std::size_t>* counts) {
        const Arrival arrival{.origin = {}, .credentials = Credentials{"ada", std::move(password)}};
        const Result<Credential> credential = co_await logins_.prove(publish(), arrival);
        ++(*counts)[credential.status().code()];
    }
    async::Task<void> prove_during_a_check(std::map<Code, std::size_t>* counts) {
        async::Gate gate(host_.env().scheduler);
        gate.spawn(prove_into("right", counts));
        co_await host_.env().clock.sleep(directory_.bind_time - seconds(1));
        co_await logins_.ldap()->check_users();
        co_await gate.close();
    }
    async::Task<void> prove_together(std::vector<Bytes> passwords,
                                     std::map<Code, std::size_t>* counts) {
        async::Gate gate(host_.env().scheduler);
        for (const Bytes& password : passwords) {
            gate.spawn(prove_into(password, counts));
        }
        co_await gate.close();
    }

    sim::World world_{1};
    sim::Host& host_ = world_.add_host("n1");
    FakeLdapDirectory directory_{host_.env().clock};
    Gatekeeper keeper_{host_.env().clock};
    Logins logins_{host_.env(),
                   {},
                   {.directory = &directory_,
                    .settings = {.roles = {{"cn=shop", {"reader"}}, {"cn=ops", {"admin"}}}}}};
    Policy policy_;
};

TEST_F(DirectoryLogins, TheNameComesFromTheEntryAndTheRolesFromTheGroups) {
    const CallerHandle ada = *log_in("ADA ", "right");

    EXPECT_EQ(ada->credential.label(), "ldap:ada");
    EXPECT_THAT(ada->credential.roles, ::testing::ElementsAre("reader"));
    EXPECT_FALSE(ada->permissions->has(Verb::kSecure));
}

TEST_F(DirectoryLogins, BadCredentialsNeverReachTheDirectory) {
    EXPECT_EQ(code_of("ada", ""), Code::kUnauthenticated);
    EXPECT_EQ(code_of("ada", Bytes(1, '\0')), Code::kUnauthenticated);
    for (const std::string& name :
         {std::string("ada\0x", 5), std::string("ada\n"), std::string("\xff"), Bytes(257, 'a')}) {
        EXPECT_EQ(code_of(name, "right"), Code::kUnauthenticated);
    }

    EXPECT_EQ(directory_.find_count, 0);
}

TEST_F(DirectoryLogins, ALocalUserHidesEverySpellingOfItsName) {
    const CallerHandle open = *log_in("ada", "right");
    policy_.users["Ada"].is_disabled = true;

    EXPECT_EQ(judge(open).code(), Code::kUnauthenticated);
    for (const char* const name : {"ada", "Ada", "ADA", "ADA "}) {
        EXPECT_EQ(code_of(name, "right"), Code::kUnauthenticated) << name;
    }
    EXPECT_EQ(directory_.bind_count, 1);
}

TEST_F(DirectoryLogins, NoPasswordIsSentForAUserWithoutARole) {
    directory_.ada.groups = {"cn=other"};

    EXPECT_EQ(log_in("ada", "right").status().message(), wrong_credentials().message());
    EXPECT_EQ(directory_.bind_count, 0);
}

TEST_F(DirectoryLogins, APasswordIsCheckedOncePerCacheTime) {
    ASSERT_EQ(code_of("ada", "right"), Code::kOk);
    directory_.password = "new";

    pass(seconds(59));
    EXPECT_EQ(code_of("ada", "right"), Code::kOk);
    pass(seconds(1));
    EXPECT_EQ(code_of("ada", "right"), Code::kUnauthenticated);
    EXPECT_EQ(directory_.bind_count, 2);
}

TEST_F(DirectoryLogins, AWrongPasswordIsSentLessAndLessOftenUntilThePasswordChanges) {
    for (int i = 0; i < 60; ++i) {
        EXPECT_EQ(code_of(i % 2 == 0 ? "ada" : "ADA", "next"), Code::kUnauthenticated);
        pass(seconds(10));
    }
    EXPECT_EQ(directory_.bind_count, 4);  // after 0, 1, 3 and 7 minutes

    directory_.password = "next";
    directory_.ada.password_stamp = "later";
    pass(seconds(60));
    EXPECT_EQ(code_of("ada", "next"), Code::kOk);
}

TEST_F(DirectoryLogins, APasswordThatWasRefusedDuringALockoutWorksAfterIt) {
    directory_.password = "none while it is locked";
    directory_.ada.lockout_stamp = "locked";
    for (int minute = 0; minute < 8; ++minute) {
        EXPECT_EQ(code_of("ada", "right"), Code::kUnauthenticated);
        pass(seconds(60));
    }

    directory_.password = "right";
    directory_.ada.lockout_stamp = "";

    EXPECT_EQ(code_of("ada", "right"), Code::kOk);
}

TEST_F(DirectoryLogins, AWrongPasswordStartsNoChecks) {
    EXPECT_EQ(code_of("ada", "wrong"), Code::kUnauthenticated);

    pass(seconds(200));

    EXPECT_EQ(directory_.find_count, 1);
}

TEST_F(DirectoryLogins, AWrongPasswordDoesNotExtendTheTokenOfADisabledUser) {
    const std::string token = token_of(*log_in("ada", "right"));
    pass(seconds(365));
    EXPECT_EQ(code_of("ada", "wrong"), Code::kUnauthenticated);

    directory_.ada.problem = "disabled";
    pass(seconds(61));

    EXPECT_EQ(code_of("", token), Code::kUnauthenticated);
}

TEST_F(DirectoryLogins, AUserIsNotForgottenDuringASlowFirstLogin) {
    directory_.bind_time = seconds(70);
    std::map<Code, std::size_t> counts;

    world_.block_on(host_, prove_during_a_check(&counts));

    EXPECT_EQ(counts[Code::kOk], 1U);
    EXPECT_TRUE(publish()->ldap_users->contains("ldap:ada"));
}

TEST_F(DirectoryLogins, SeveralUsersAreCheckedAtOnce) {
    for (int number = 0; number < 80; ++number) {
        logins_.ldap()->note_used({"ldap:" + std::to_string(number)});
    }
    const MonotonicTime begun = host_.env().clock.now();

    world_.block_on(host_, logins_.ldap()->check_users());

    EXPECT_EQ(directory_.find_count, 80);
    EXPECT_LT(host_.env().clock.now() - begun, std::chrono::milliseconds(20));
}

TEST_F(DirectoryLogins, EqualLoginsShareOneRequestAndDifferentOnesAreBounded) {
    std::map<Code, std::size_t> counts;
    world_.block_on(host_, prove_together(std::vector<Bytes>(300, "right"), &counts));
    EXPECT_EQ(counts[Code::kOk], 300U);
    EXPECT_EQ(directory_.bind_count, 1);

    std::vector<Bytes> guesses;
    while (guesses.size() < LdapLogins::kWaitingOfHostMax + 5) {
        guesses.push_back(std::to_string(guesses.size()));
    }
    world_.block_on(host_, prove_together(guesses, &counts));
    EXPECT_EQ(counts[Code::kOverloaded], 5U);
}

TEST_F(DirectoryLogins, AnOutageIsUnavailableAndIsNotRememberedAsAWrongPassword) {
    directory_.is_down = true;
    const Status refusal = log_in("ada", "right").status();
    EXPECT_EQ(refusal.code(), Code::kUnavailable);
    EXPECT_THAT(refusal.message(), ::testing::Not(::testing::HasSubstr("dc1")));

    directory_.is_down = false;
    directory_.fails_binds = true;
    EXPECT_EQ(code_of("ada", "right"), Code::kUnavailable);

    directory_.fails_binds = false;
    EXPECT_EQ(code_of("ada", "right"), Code::kOk);
}

TEST_F(DirectoryLogins, KnownLoginsLastForTheGracePeriodAndResumeAfterTheOutage) {
    const CallerHandle open = *log_in("ada", "right");
    const std::string token = token_of(open);
    directory_.is_down = true;

    pass(seconds(355));
    const int asked = directory_.find_count;
    EXPECT_TRUE(judge(open).ok());
    EXPECT_EQ(code_of("ada", "right"), Code::kOk);
    EXPECT_EQ(code_of("", token), Code::kOk);
    EXPECT_EQ(directory_.find_count, asked);
    EXPECT_EQ(code_of("ada", "other"), Code::kUnavailable);

    pass(seconds(5));
    EXPECT_EQ(judge(open).code(), Code::kUnavailable);
    EXPECT_EQ(code_of("ada", "right"), Code::kUnavailable);
    EXPECT_EQ(code_of("", token), Code::kUnavailable);

    directory_.is_down = false;
    pass(seconds(1));
    EXPECT_TRUE(judge(open).ok());
}

TEST_F(DirectoryLogins, EachLossOfAccessEndsConnectionsAndTokens) {
    const LdapAccount before = directory_.ada;
    std::vector<LdapAccount> changes(5, before);
    changes[0].groups.clear();
    changes[1] = {.problem = "disabled"};
    changes[2].password_stamp = "later";
    changes[3].id = "a new account";
    changes[4].names = {"renamed"};
    for (const LdapAccount& changed : changes) {
        directory_.ada = before;
        pass(seconds(61));
        const CallerHandle open = *log_in("ada", "right");
        const std::string token = token_of(open);

        directory_.ada = changed;
        pass(seconds(61));

        EXPECT_EQ(judge(open).code(), Code::kUnauthenticated);
        EXPECT_EQ(code_of("", token), Code::kUnauthenticated);
    }
}

TEST_F(DirectoryLogins, AnIdleConnectionIsCheckedAndGetsTheNewRoles) {
    const CallerHandle open = *log_in("ada", "right");
    pass(seconds(1000));

    directory_.ada.groups = {"cn=ops"};
    pass(seconds(61));

    ASSERT_TRUE(judge(open).ok());
    EXPECT_TRUE(open->permissions->has(Verb::kSecure));
}

TEST_F(DirectoryLogins, AnUnusedUserIsForgottenAndATokenLooksItUpAgain) {
    const std::string token = token_of(*log_in("ada", "right"));

    pass(seconds(365));
    EXPECT_TRUE(keeper_.rules().ldap_users->empty());

    EXPECT_EQ(code_of("", token), Code::kOk);
    EXPECT_EQ(directory_.bind_count, 1);
}

TEST_F(DirectoryLogins, AStoredCredentialIsUnavailableUntilItsUserIsLookedUp) {
    const auto webhook = std::make_shared<Caller>();
    webhook->credential = (*log_in("ada", "right"))->credential;
    pass(seconds(365));

    EXPECT_EQ(judge(webhook).code(), Code::kUnavailable);
    pass(seconds(1));
    EXPECT_TRUE(judge(webhook).ok());
}

TEST_F(DirectoryLogins, NoChangedTokenHolds) {
    const std::string token = token_of(*log_in("ada", "right"));

    // The last letter has bits that mean nothing.
    for (std::size_t i = 0; i + 1 < token.size(); ++i) {
        std::string changed = token;
        changed[i] = changed[i] == 'A' ? 'B' : 'A';
        EXPECT_FALSE(prove_login_token(policy_, changed).ok()) << i;
    }
}

}  // namespace
}  // namespace kvstore::security

// Users with command rules or `nopass`, which hold over the Redis protocol only.
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include <gtest/gtest.h>

#include "security/gatekeeper.h"
#include "security/logins.h"
#include "security/policy_file.h"
#include "security/stage_changes.h"
#include "sim/world.h"

namespace kvstore::security {
namespace {

class RedisUsers : public ::testing::Test {
protected:
    RedisUsers() {
        EXPECT_TRUE(enable(policy_, Bytes(32, 's'), {.salt = "salt", .hash = "first"}).ok());
        policy_.version = 1;
    }

    void add_monitoring_user() {
        User& user = policy_.users["ada"];
        user.has_command_rules = true;
        user.selectors = {{.commands = verbs_of(Verb::kSecure, Verb::kSubscribe),
                           .patterns = {},
                           .channels = {"news"},
                           .command_rules = "-@all +monitor +subscribe"}};
    }
    std::shared_ptr<const Rules> show() {
        auto rules = std::make_shared<Rules>();
        rules->serial = keeper_.rules().serial + 1;
        rules->policy = std::make_shared<Policy>(policy_);
        rules->stage = Stage::kRequired;
        rules->confirmed_until = MonotonicTime::max();
        rules->allows_plain = true;
        keeper_.show(rules);
        return rules;
    }
    static Arrival arrival_of_ada(std::string_view protocol) {
        return {.origin = {.protocol = protocol},
                .credentials = Credentials{.user = "ada", .secret = ""}};
    }
    Result<Credential> prove(std::string_view protocol) {
        return world_.block_on(host_, logins_.prove(show(), arrival_of_ada(protocol)));
    }
    bool admits(std::string_view protocol, Credential::Kind kind) {
        show();
        Caller caller{.origin = {.protocol = protocol},
                      .credential = {.kind = kind, .name = "ada"}};
        return keeper_.find_permissions(&caller) != nullptr;
    }

    sim::World world_{1};
    sim::Host& host_ = world_.add_host("n1");
    Gatekeeper keeper_{host_.env().clock};
    Logins logins_{host_.env(), {}};
    Policy policy_;
};

TEST_F(RedisUsers, CommandRulesShutOutOtherProtocols) {
    add_monitoring_user();

    EXPECT_TRUE(admits(kRedisProtocol, Credential::Kind::kCertificate));
    EXPECT_FALSE(admits("http", Credential::Kind::kCertificate));
    EXPECT_FALSE(admits("grpc", Credential::Kind::kCertificate));
}

TEST_F(RedisUsers, AUserWithCommandRulesHasNoRolesAndIsNoAdministrator) {
    add_monitoring_user();
    ASSERT_TRUE(check_policy(policy_).ok());
    Policy with_role = policy_;

    with_role.users["ada"].roles = {{.role = "reader"}};
    policy_.users.erase("admin");

    EXPECT_EQ(check_policy(with_role).code(), Code::kInvalidArgument);
    EXPECT_EQ(check_policy(policy_).code(), Code::kConflict);
}

TEST_F(RedisUsers, AnyPasswordIsTakenOverTheRedisProtocolOnly) {
    policy_.users["ada"].takes_any_password = true;

    const Result<Credential> credential = prove(kRedisProtocol);

    ASSERT_TRUE(credential.ok());
    EXPECT_NE(keeper_.find_permissions(
                  keeper_.remember(arrival_of_ada(kRedisProtocol), *credential).get()),
              nullptr);
    EXPECT_EQ(keeper_.recall(arrival_of_ada("http")), nullptr);
    EXPECT_EQ(prove("http").status().code(), Code::kUnauthenticated);
    EXPECT_FALSE(admits("http", credential->kind));
}

TEST_F(RedisUsers, ALoginWithAnyPasswordEndsWithNopass) {
    policy_.users["ada"].takes_any_password = false;

    EXPECT_FALSE(prove(kRedisProtocol).ok());
    EXPECT_FALSE(admits(kRedisProtocol, Credential::Kind::kAnyPassword));
}

TEST_F(RedisUsers, TheDefaultUserCannotBeEnabledWithNopass) {
    User& user = policy_.users["default"];
    user.takes_any_password = true;
    EXPECT_EQ(check_policy(policy_).code(), Code::kInvalidArgument);
    user.is_disabled = true;
    EXPECT_TRUE(check_policy(policy_).ok());
}

TEST_F(RedisUsers, TheNewFieldsAreStoredAndNeedVersion3) {
    EXPECT_FALSE(policy_.has_command_rules());
    policy_.users["bob"].takes_any_password = true;
    EXPECT_TRUE(policy_.has_command_rules());
    add_monitoring_user();
    policy_.users["eve"].selectors.emplace_back().command_rules = "-@all +ping";

    EXPECT_EQ(decode_policy_file(encode_policy_file(policy_)).value(), policy_);
}

}  // namespace
}  // namespace kvstore::security

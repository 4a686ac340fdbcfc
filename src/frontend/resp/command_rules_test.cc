// ACL rules for single commands and categories: how they are read, and that every path keeps them.
#include "redis/command_rules.h"

#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "base/text/ascii.h"
#include "frontend/resp/commands/acl_rules.h"
#include "frontend/resp/commands/family.h"
#include "frontend/resp/testing/waiting_fixture.h"
#include "redis/command_table.h"

namespace kvstore::resp {
namespace {

using testing::HasSubstr;
using testing::Not;
using testing::StartsWith;

Status apply_rule_text(security::User& user, std::string_view text, Level level = kNewestLevel) {
    std::vector<ByteView> rules;
    while (!text.empty()) {
        rules.push_back(take_until(text, ' '));
    }
    return apply_acl_rules(user, rules, {}, level);
}

security::User user_with_rules(std::string_view text) {
    security::User user;
    const Status applied = apply_rule_text(user, text);
    EXPECT_TRUE(applied.ok()) << applied.to_string();
    return user;
}

std::string shown_commands(const security::User& user) {
    return acl_commands_text(user, user.selectors.front());
}

// Whether a user with these rules may run a request.
bool rules_permit(std::string_view rules, std::string_view request) {
    std::vector<ByteView> words;
    while (!request.empty()) {
        words.push_back(take_until(request, ' '));
    }
    const security::Permissions permissions =
        security::Policy().permissions_of(user_with_rules(rules));
    return redis::choose_selector(
               permissions.selectors(), *command_table().find(words.front()), words)
               .selector != nullptr;
}

TEST(AclRules, ThoseThatVerbsExpressKeepTheirTextAndHoldInEveryProtocol) {
    for (const auto& [rules, shown] : std::vector<std::pair<std::string, std::string>>{
             {"+ping +@connection", "-@all"},
             {"~* +@write +@read +multi", "-@all +@read +@write"},
             {"~* +@all -@admin +INFO", "-@all +@read +@write +info"},
             {"~a* +@all -@dangerous", "-@all -@dangerous +@read +@write"},
             {"+@admin -info", "-@all"},
             {"+get -keys allcommands", "+@all"}}) {
        const security::User user = user_with_rules(rules);
        security::User older;
        ASSERT_TRUE(apply_rule_text(older, rules, Level(2)).ok());

        EXPECT_FALSE(user.has_command_rules) << rules;
        EXPECT_EQ(shown_commands(user), shown);
        EXPECT_EQ(older.selectors.front().command_rules, "") << "version 2 cannot store them";
        ASSERT_TRUE(apply_rule_text(older, "on").ok());
        EXPECT_EQ(older.selectors.front().commands, user.selectors.front().commands) << rules;
    }
}

TEST(AclRules, ARuleReplacesEarlierOnesForItsTarget) {
    EXPECT_EQ(shown_commands(user_with_rules("+@hash -@geo +GET -hset -get")),
              "-@all +@hash -@geo -hset -get");
    EXPECT_EQ(shown_commands(user_with_rules("+@all -config|set -keys -config +config|get")),
              "+@all -keys -config +config|get");
}

TEST(AclRules, LaterRulesBuildOnThoseThatHadNoEffect) {
    security::User user = user_with_rules("+ping");

    ASSERT_TRUE(apply_rule_text(user, "+monitor").ok());

    EXPECT_EQ(shown_commands(user), "-@all +ping +monitor");
}

TEST(AclRules, AStoredRuleAgainstDangerousCommandsHoldsWhenAllKeysAreAdded) {
    security::User user;
    ASSERT_TRUE(apply_rule_text(user, "~a* +@all -@dangerous", Level(2)).ok());

    ASSERT_TRUE(apply_rule_text(user, "~*").ok());

    EXPECT_TRUE(user.has_command_rules);
    EXPECT_EQ(shown_commands(user), "-@all +@read +@write -@dangerous");
}

TEST(AclRules, OnlyResetEndsCommandRules) {
    security::User user = user_with_rules("~* &* +@all -@dangerous");

    for (const char* const rules : {"resetkeys ~a*", "-@all", "+@all"}) {
        ASSERT_TRUE(apply_rule_text(user, rules).ok());
        EXPECT_TRUE(user.has_command_rules) << rules;
    }
    ASSERT_TRUE(apply_rule_text(user, "reset +@read").ok());
    EXPECT_FALSE(user.has_command_rules);
}

TEST(AclRules, UnknownNamesAndRulesThatCannotHoldAreRefused) {
    for (const ByteView rule : std::vector<ByteView>{"+",
                                                     "+gte",
                                                     "+@hashes",
                                                     "+config|gte",
                                                     "+select|0",
                                                     "+config|",
                                                     "+cluster|a +acl",
                                                     ByteView("+get\0", 5),
                                                     "-auth",
                                                     "-hello"}) {
        security::User user;
        EXPECT_EQ(apply_acl_rules(user, {&rule, 1}, {}).code(), Code::kInvalidArgument) << rule;
    }
    EXPECT_FALSE(rules_permit("~* +cluster +cluster|slots +acl|load", "ACL LIST"));
}

TEST(AclRules, NopassAndPasswordsReplaceEachOther) {
    const std::string hash = "#" + std::string(64, 'a');

    EXPECT_TRUE(user_with_rules(hash + " nopass").takes_any_password);
    EXPECT_TRUE(user_with_rules(hash + " nopass").passwords.empty());
    for (const std::string& later : std::vector<std::string>{hash, "resetpass", "reset"}) {
        EXPECT_FALSE(user_with_rules("nopass " + later).takes_any_password) << later;
    }
}

TEST(AclRules, CategoriesFollowFromTheRows) {
    EXPECT_TRUE(rules_permit("~* +@hash -hset", "HGET k f"));
    EXPECT_FALSE(rules_permit("~* +@hash -hset", "HSET k f v"));
    EXPECT_TRUE(rules_permit("~* +@read -keys", "MEMORY USAGE k"));
    EXPECT_FALSE(rules_permit("~* +@read -keys", "MEMORY STATS"));
    EXPECT_FALSE(rules_permit("~* +@all -@write -keys", "FUNCTION FLUSH"));
    EXPECT_TRUE(rules_permit("~* +@all -@dangerous", "CLIENT SETNAME a"));
    for (const char* const request :
         {"FLUSHALL", "KEYS *", "CLIENT LIST", "ACL SETUSER a", "CONFIG GET a"}) {
        EXPECT_FALSE(rules_permit("~* +@all -@dangerous", request)) << request;
    }
}

TEST(AclRules, OtherCategoriesAddNoAdministration) {
    for (const char* const request : {"ACL SETUSER a", "CLIENT KILL a", "FUNCTION FLUSH"}) {
        EXPECT_FALSE(rules_permit("~* +@slow +@connection +@write +@scripting", request))
            << request;
        EXPECT_TRUE(rules_permit("+@admin -monitor", request)) << request;
    }
}

class RespCommandRules : public WaitingFixture {
protected:
    // Gives `bob` these rules. `ada` may do everything.
    void set_rules(std::string_view rules) {
        auto policy = std::make_shared<security::Policy>();
        policy->users["ada"].roles = {{.role = "admin"}};
        policy->users["bob"] = user_with_rules(rules);
        use_policy(std::move(policy));
    }
    static std::string refusal_of(const std::string& command) {
        return "-NOPERM User bob has no permissions to run the '" + command + "' command\r\n";
    }
    std::string eval(const std::string& script) { return bob_->call_words({"EVAL", script, "0"}); }

    std::unique_ptr<TestClient> ada_ = connect_as("ada");
    std::unique_ptr<TestClient> bob_ = connect_as("bob");
};

TEST_F(RespCommandRules, OnlyAllowedCommandsRunAndRefusalsAreAudited) {
    set_rules("~a* +set +incr +config|get");

    EXPECT_EQ(bob_->call("SET a 1"), "+OK\r\n");
    EXPECT_EQ(bob_->call("INCR a"), ":2\r\n");
    EXPECT_THAT(bob_->call("CONFIG GET timeout"), StartsWith("*2"));
    EXPECT_THAT(bob_->call("CONFIG NONE"), StartsWith("-ERR unknown subcommand"));
    EXPECT_THAT(bob_->call("GET"), StartsWith("-ERR wrong number"));
    EXPECT_TRUE(take_refusals().empty());
    EXPECT_EQ(bob_->call("GET a"), refusal_of("get"));
    EXPECT_EQ(bob_->call("PING"), refusal_of("ping"));
    EXPECT_EQ(bob_->call("CONFIG SET timeout 1"), refusal_of("config|set"));
    EXPECT_THAT(bob_->call("SET b 1"), HasSubstr("lacks the permission 'write'"));
    const std::vector<security::AuditEvent> refusals = take_refusals();
    ASSERT_EQ(refusals.size(), 4U);
    EXPECT_EQ(refusals[0].key, "b");
    EXPECT_EQ(refusals[1].action, "config|set");
}

// A pipelined write runs in a program or not, depending on the commands that are in flight.
TEST_F(RespCommandRules, AWriteThatReturnsAValueNamesTheSamePermissionInAProgram) {
    set_rules("~a* +@all");

    for (const std::string request : {"GETDEL b", "GETSET b 1", "SET b 1 GET", "GETEX b PERSIST"}) {
        EXPECT_THAT(bob_->call(request), HasSubstr("lacks the permission 'write'")) << request;
        bob_->call("EVAL \"return redis.call(unpack(ARGV))\" 0 " + request);
        EXPECT_THAT(take_refusals(),
                    testing::AllOf(Not(testing::IsEmpty()),
                                   Each(testing::Field(&security::AuditEvent::action, "write"))))
            << request;
    }
}

TEST_F(RespCommandRules, OneSelectorMustAllowTheCommandAndAllItsKeys) {
    set_rules("~a* +get +mget +copy +flushdb +dbsize +set (~* +strlen +append) (%W~w* +set)");

    for (const char* const request : {"GET b",
                                      "MGET a b",
                                      "COPY b a",
                                      "COPY a b",
                                      "SET b 1",
                                      "SET w 1 GET",
                                      "FLUSHDB",
                                      "DBSIZE"}) {
        EXPECT_THAT(bob_->call(request), StartsWith("-NOPERM")) << request;
    }
    EXPECT_EQ(bob_->call("APPEND b 1"), ":1\r\n");
    EXPECT_EQ(bob_->call("SET w 1"), "+OK\r\n");
}

TEST_F(RespCommandRules, PipelinesAreCheckedCommandByCommand) {
    set_rules("~* +set +strlen +sadd");

    EXPECT_EQ(bob_->ask("SET a 1\r\nSETNX b 1\r\nSET c 1\r\n"),
              "+OK\r\n" + refusal_of("setnx") + "+OK\r\n");
    EXPECT_EQ(bob_->ask("STRLEN a\r\nGET a\r\nGET c\r\n"),
              ":1\r\n" + refusal_of("get") + refusal_of("get"));
    EXPECT_EQ(bob_->ask("SADD s 1\r\nHSET h f v\r\n"), ":1\r\n" + refusal_of("hset"));
}

TEST_F(RespCommandRules, ATransactionIsCheckedWhenQueuedAndAgainAtExec) {
    set_rules("~* +@transaction +set +append");
    EXPECT_EQ(bob_->ask("MULTI\r\nGET a\r\n"), "+OK\r\n" + refusal_of("get"));
    EXPECT_THAT(bob_->call("EXEC"), StartsWith("-EXECABORT"));
    ASSERT_EQ(bob_->ask("MULTI\r\nSET a 1\r\n"), "+OK\r\n+QUEUED\r\n");

    set_rules("~* +@transaction -discard +append");

    EXPECT_EQ(bob_->call("EXEC"), refusal_of("set"));
    EXPECT_EQ(bob_->call("DISCARD"), refusal_of("discard"));
    EXPECT_EQ(ada_->call("EXISTS a"), ":0\r\n");
}

TEST_F(RespCommandRules, ScriptsAndFunctionsCannotCallRefusedCommands) {
    set_rules("~* +@all -get");
    ASSERT_EQ(ada_->call_words({"FUNCTION",
                                "LOAD",
                                "#!lua name=l\nredis.register_function('f', function() return "
                                "redis.call('GET', 'a') end)"}),
              "$1\r\nl\r\n");

    EXPECT_EQ(eval("return redis.call('SET', 'a', 1)"), "+OK\r\n");
    EXPECT_THAT(eval("return redis.call('GET', 'a')"), HasSubstr("can't run this command"));
    EXPECT_EQ(take_refusals().at(0).action, "get");
    EXPECT_THAT(bob_->call("FCALL f 0"), HasSubstr("can't run this command"));
    EXPECT_EQ(eval("return redis.acl_check_cmd('GET', 'a')"), "$-1\r\n");
    EXPECT_EQ(eval("return redis.acl_check_cmd('DEL', 'a')"), ":1\r\n");
}

TEST_F(RespCommandRules, AProgramGetsOnlyTheKeysOfItsSelector) {
    set_rules("~a* +sort_ro +get +eval (~* +strlen)");
    ada_->ask("RPUSH a 1\r\nSET a1 own\r\nSET b1 secret\r\n");

    EXPECT_EQ(bob_->call("SORT_RO a GET a*"), "*1\r\n$3\r\nown\r\n");
    EXPECT_THAT(bob_->call("SORT_RO a GET b*"), StartsWith("-NOPERM"));
    EXPECT_EQ(eval("return redis.call('STRLEN', 'b1')"), ":6\r\n");
    EXPECT_THAT(eval("redis.call('STRLEN', 'b1') return redis.call('GET', 'b1')"),
                HasSubstr("can't access"));
}

TEST_F(RespCommandRules, ABlockedCommandEndsWhenItIsNoLongerAllowed) {
    set_rules("~* +@list");
    ASSERT_EQ(bob_->call("BLPOP a 0"), "");

    set_rules("~* +@list -@blocking");

    EXPECT_EQ(bob_->take(), refusal_of("blpop"));
}

TEST_F(RespCommandRules, ChannelsBelongToTheirSelector) {
    set_rules("&in +subscribe +eval (&out +publish)");

    EXPECT_EQ(bob_->call("PUBLISH out x"), ":0\r\n");
    EXPECT_THAT(bob_->call("PUBLISH in x"), StartsWith("-NOPERM"));
    bob_->call("SUBSCRIBE in out");
    ada_->ask("PUBLISH in first\r\nPUBLISH out second\r\n");
    EXPECT_THAT(bob_->take(), testing::AllOf(HasSubstr("first"), Not(HasSubstr("second"))));
}

TEST_F(RespCommandRules, AChannelOfOnePublishCommandIsNotThatOfAnother) {
    set_rules("~a* &a +publish +eval (&b +spublish)");

    EXPECT_THAT(bob_->call("PUBLISH b x"), StartsWith("-NOPERM"));
    EXPECT_THAT(eval("return redis.call('PUBLISH', 'b', 'x')"), HasSubstr("can't publish"));
    EXPECT_EQ(eval("return redis.call('SPUBLISH', 'b', 'x')"), ":0\r\n");
}

TEST_F(RespCommandRules, ASubscriberIsClosedWhenItMayNoLongerSubscribe) {
    set_rules("~* &* +@pubsub +get");
    bob_->call("SUBSCRIBE __keyspace@0__:a");

    set_rules("~* &* +get");

    EXPECT_EQ(bob_->take(), refusal_of("subscribe"));
    EXPECT_TRUE(bob_->is_closed());
}

TEST_F(RespCommandRules, EachKindOfSubscriptionNeedsItsOwnCommand) {
    set_rules("~* &* +@all -keys");
    bob_->call("PSUBSCRIBE c*");
    set_rules("~* &* +@all -subscribe");
    ASSERT_FALSE(bob_->is_closed());

    set_rules("~* &* +@all -psubscribe");

    EXPECT_EQ(bob_->take(), refusal_of("psubscribe"));
    EXPECT_TRUE(bob_->is_closed());
}

TEST_F(RespCommandRules, MonitorAllowsNothingElseAndEndsWithItsRule) {
    set_rules("+monitor");
    EXPECT_EQ(bob_->call("ACL SETUSER bob +@all"), refusal_of("acl|setuser"));
    EXPECT_EQ(bob_->call("ACL GETUSER ada"), refusal_of("acl|getuser"));
    ASSERT_EQ(bob_->call("MONITOR"), "+OK\r\n");

    set_rules("+acl|log");
    ada_->call("SET a secret");

    EXPECT_EQ(bob_->take(), "-NOPERM this connection may no longer run MONITOR\r\n");
}

TEST_F(RespCommandRules, AclCatListsSubcommands) {
    EXPECT_THAT(call("ACL CAT"), StartsWith("*21\r\n"));
    EXPECT_THAT(call("ACL CAT Dangerous"), HasSubstr("\nconfig|set\r"));
    EXPECT_THAT(call("ACL CAT none"), StartsWith("-ERR Unknown category"));
}

TEST_F(RespCommandRules, RequirepassIsRefusedWithAdvice) {
    EXPECT_THAT(call("CONFIG SET requirepass x"), HasSubstr("resp.password_file"));
}

}  // namespace
}  // namespace kvstore::resp

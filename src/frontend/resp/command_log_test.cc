// MONITOR and SLOWLOG on one core. test_cores.py has several.
#include <chrono>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "frontend/resp/internal/hub.h"
#include "frontend/resp/testing/waiting_fixture.h"

namespace kvstore::resp {
namespace {

using testing::AllOf;
using testing::ElementsAre;
using testing::EndsWith;
using testing::HasSubstr;
using testing::IsEmpty;
using testing::MatchesRegex;
using testing::Not;
using testing::StartsWith;

class RespMonitor : public WaitingFixture {
protected:
    RespMonitor() { EXPECT_EQ(monitor_->call("MONITOR"), "+OK\r\n"); }

    // The lines since the last call, each without its time and client.
    std::vector<std::string> shown() {
        const std::string text = monitor_->take();
        std::vector<std::string> commands;
        for (std::size_t at = text.find("] "); at != std::string::npos; at = text.find("] ", at)) {
            const std::size_t end = text.find("\r\n", at);
            commands.push_back(text.substr(at + 2, end - at - 2));
            at = end;
        }
        return commands;
    }

    std::unique_ptr<TestClient> monitor_ = connect();
};

TEST_F(RespMonitor, ShowsTheTimeTheDatabaseTheClientAndEscapedArguments) {
    call("SELECT 3");
    monitor_->take();

    client_->call_words({"set", "a \"b\\", std::string("\r\n\t\0\xff", 5)});

    EXPECT_THAT(monitor_->take(),
                AllOf(MatchesRegex("\\+[0-9]+\\.[0-9]{6} \\[3 [^ ]+:[0-9]+\\] .*"),
                      EndsWith(R"(] "set" "a \"b\\" "\r\n\t\x00\xff")"
                               "\r\n")));
}

TEST_F(RespMonitor, ShowsEachCommandOfAPipelineOnceAndInOrder) {
    // The first four would be two runs, and DBSIZE has to wait for the writes.
    connect()->ask("GET a\r\nGET b\r\nSET a 1\r\nSET b 2\r\nDBSIZE\r\nMULTI\r\nINCR a\r\nEXEC\r\n");

    EXPECT_THAT(shown(),
                ElementsAre(R"("GET" "a")",
                            R"("GET" "b")",
                            R"("SET" "a" "1")",
                            R"("SET" "b" "2")",
                            R"("DBSIZE")",
                            R"("MULTI")",
                            R"("INCR" "a")",
                            R"("EXEC")"));
}

// The loop makes the first attempt stop as slow.
TEST_F(RespMonitor, ShowsTheCallsOfAScriptOnceHoweverOftenItRuns) {
    client_->call_words(
        {"EVAL",
         "redis.call('SET', 'a', 1) for i = 1, 3e6 do end return redis.call('GET', 'a')",
         "0"});

    EXPECT_THAT(monitor_->take(),
                MatchesRegex("[^\n]*\"EVAL\"[^\n]*\n"
                             "\\+[0-9.]+ \\[0 lua\\] \"SET\" \"a\" \"1\"\r\n"
                             "\\+[0-9.]+ \\[0 lua\\] \"GET\" \"a\"\r\n"));
}

TEST_F(RespMonitor, ShowsOnlyTheFirstCallsOfALongScript) {
    client_->call_words(
        {"EVAL", "for i = 1, 100 do redis.call('SET', 'a', ('v'):rep(4000)) end", "0"});

    const std::vector<std::string> commands = shown();
    ASSERT_EQ(commands.size(), 18U);
    EXPECT_EQ(commands.back(), R"x("... (more calls)")x");
}

TEST_F(RespMonitor, HidesPasswordsAlsoInMistypedCommands) {
    client_->ask(
        "AUTH secret\r\nHELLO 2 AUTH ada secret\r\nACL SETUSER ada >secret\r\n"
        "CONFIG SET requirepass secret\r\nAUHT secret\r\nACL SETUSR ada >secret\r\n");

    EXPECT_THAT(shown(),
                ElementsAre(R"x("AUTH" "(redacted)")x",
                            AllOf(StartsWith(R"("HELLO")"), Not(HasSubstr("secret"))),
                            R"x("ACL" "SETUSER" "(redacted)" "(redacted)")x",
                            R"x("CONFIG" "SET" "(redacted)" "(redacted)")x"));
}

TEST_F(RespMonitor, HidesTheCommandWhoseKeysAClientAsksFor) {
    call("COMMAND GETKEYS MIGRATE host 6379 a 0 10 AUTH secret");
    call("COMMAND GETKEYSANDFLAGS AUTH ada secret");

    EXPECT_THAT(shown(), ElementsAre(Not(HasSubstr("secret")), Not(HasSubstr("secret"))));
}

TEST_F(RespMonitor, EndsWithResetAndThenLetsSessionsLeaveTheirMode) {
    EXPECT_THAT(call("CLIENT LIST"), HasSubstr(" flags=O "));
    monitor_->take();

    EXPECT_EQ(monitor_->call("RESET"), "+RESET\r\n");
    call("GET a");

    EXPECT_THAT(monitor_->take(), IsEmpty());
    EXPECT_FALSE(dynamic_cast<Session&>(*handler_).hub().is_observed());
}

TEST_F(RespMonitor, IsNotClosedAsIdle) {
    call("CONFIG SET timeout 1");

    world_.run_for(std::chrono::seconds(5));

    EXPECT_TRUE(client_->is_closed());
    EXPECT_FALSE(monitor_->is_closed());
}

TEST_F(RespMonitor, IsDisconnectedWhenItStopsReading) {
    client_->call_words({"CONFIG", "SET", "client-output-buffer-limit", "pubsub 64kb 0 0"});
    monitor_->stop_reading();
    const std::string value(4000, '\0');

    for (int i = 0; i < 400 && info("connected_clients") == "2"; ++i) {
        client_->call_words({"ECHO", value});
    }

    EXPECT_EQ(info("connected_clients"), "1");
}

TEST_F(RespMonitor, IsDisconnectedInsteadOfMissingCommands) {
    Monitors& monitors = dynamic_cast<Session&>(*handler_).hub().monitors();

    monitors.show(machine_.env().cores, Bytes(33U << 20U, 'x'));
    call("PING");

    EXPECT_THAT(monitor_->take(), StartsWith("-ERR MONITOR has missed commands"));
    EXPECT_TRUE(monitor_->is_closed());
}

TEST_F(RespMonitor, NeedsThePermissionSecureAsLongAsItRuns) {
    const std::unique_ptr<TestClient> ada = connect_as("ada");
    const std::unique_ptr<TestClient> bob = connect_as("bob");
    grant_bob(security::verbs_of(security::Verb::kSecure));
    EXPECT_THAT(ada->call("MONITOR"), StartsWith("-NOPERM"));
    EXPECT_THAT(bob->call("MONITOR"), StartsWith("+OK\r\n"));
    ada->call("GET a");
    EXPECT_THAT(bob->take(), HasSubstr(R"("GET" "a")"));

    grant_bob(security::verbs_of(security::Verb::kObserve, security::Verb::kOperate));
    ada->call("GET b");

    EXPECT_THAT(bob->take(), AllOf(StartsWith("-NOPERM"), Not(HasSubstr("GET"))));
    EXPECT_TRUE(bob->is_closed());
    EXPECT_TRUE(monitor_->is_closed()) << "it has not logged in";
}

// ---- SLOWLOG ----

using RespSlowLog = WaitingFixture;

TEST_F(RespSlowLog, HasTheCommandsOfFiftyMillisecondsUntilItGetsAThreshold) {
    call("SET fast 1");
    EXPECT_EQ(call("BLPOP none 0.07"), "*-1\r\n");
    machine_.disk_faults().stall_chance = 1'000'000;
    machine_.disk_faults().stall = std::chrono::milliseconds(60);
    std::string reply = call("SET slow secret");
    ASSERT_TRUE(world_.run_until([&] { return !(reply += client_->take()).empty(); },
                                 std::chrono::seconds(1)));

    EXPECT_EQ(call("SLOWLOG LEN"), ":1\r\n");
    EXPECT_THAT(call("SLOWLOG GET"), HasSubstr(TestClient::encode({"set", "slow"})));
    EXPECT_FALSE(dynamic_cast<Session&>(*handler_).hub().is_observed());
}

// The simulated clock advances only while a command waits.
TEST_F(RespSlowLog, CountsTheWaitForTheDiskButNotThatOfABlockedClient) {
    call("CLIENT SETNAME ada");
    call("CONFIG SET slowlog-log-slower-than 1");

    client_->ask("GET a\r\nSET a 1\r\n");
    call("BLPOP none 0.01");

    EXPECT_THAT(call("SLOWLOG GET"),
                AllOf(MatchesRegex("\\*1\r\n\\*6\r\n:0\r\n:[0-9]+\r\n:[1-9][0-9]*\r\n.*"),
                      HasSubstr(TestClient::encode({"SET", "a", "1"})),
                      EndsWith("$3\r\nada\r\n")));
}

TEST_F(RespSlowLog, KeepsTheNewestEntriesUntilItIsReset) {
    call("CONFIG SET slowlog-log-slower-than 0 slowlog-max-len 2");
    client_->ask("GET a\r\nGET b\r\nGET c\r\n");

    EXPECT_THAT(call("SLOWLOG GET -1"), MatchesRegex("\\*2\r\n.*\nc\r\n.*\nb\r\n.*"));
    EXPECT_THAT(call("SLOWLOG GET 1"), StartsWith("*1\r\n"));
    EXPECT_EQ(call("SLOWLOG LEN"), ":2\r\n");
    call("CONFIG SET slowlog-log-slower-than -1");
    EXPECT_EQ(client_->ask("SLOWLOG RESET\r\nSLOWLOG LEN\r\n"), "+OK\r\n:0\r\n");
}

TEST_F(RespSlowLog, ShortensLongCommandsAndHidesPasswords) {
    call("CONFIG SET slowlog-log-slower-than 0");
    std::vector<std::string> words(40, std::string(130, 'k'));
    words.front() = "MGET";

    client_->call_words(words);
    call("AUTH secret");

    EXPECT_THAT(call("SLOWLOG GET"),
                AllOf(HasSubstr("*32\r\n$4\r\nMGET\r\n"),
                      HasSubstr("k... (2 more bytes)\r\n"),
                      HasSubstr("\n... (9 more arguments)\r\n"),
                      Not(HasSubstr("secret"))));
}

TEST_F(RespSlowLog, BoundsItsMemoryWhateverItsLengthIs) {
    SlowLog& log = dynamic_cast<Session&>(*handler_).hub().slow_log();
    call("CONFIG SET slowlog-log-slower-than 0 slowlog-max-len 1000000");

    for (int i = 0; i < 2000; ++i) {
        SlowCommand command;
        command.arguments = {Bytes(4096, 'x')};
        log.end(std::move(command));
    }

    EXPECT_LE(log.entries().size(), 1024U);
}

TEST_F(RespSlowLog, ShowsArgumentsOnlyWithThePermissionSecure) {
    call("CONFIG SET slowlog-log-slower-than 0");
    call("SET hidden 1");
    const std::unique_ptr<TestClient> bob = connect_as("bob");

    grant_bob(security::verbs_of(security::Verb::kObserve));
    EXPECT_THAT(bob->call("SLOWLOG GET"), HasSubstr(TestClient::encode({"SET", "(redacted)"})));
    grant_bob(security::verbs_of(security::Verb::kObserve, security::Verb::kSecure));
    EXPECT_THAT(bob->call("SLOWLOG GET"), HasSubstr(TestClient::encode({"SET", "hidden", "1"})));
}

TEST_F(RespSlowLog, RejectsBadCounts) {
    EXPECT_THAT(call("SLOWLOG GET -2"), StartsWith("-ERR count should be"));
    EXPECT_THAT(call("SLOWLOG GET x"), StartsWith("-ERR count should be"));
    EXPECT_THAT(call("CONFIG SET slowlog-max-len -1"), HasSubstr("must be between 0 and"));
}

}  // namespace
}  // namespace kvstore::resp

// A database whose keyspace has several shards.
#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "base/random.h"
#include "frontend/resp/testing/pipelines.h"
#include "frontend/resp/testing/resp_fixture.h"

namespace kvstore::resp {
namespace {

// Database 1, split at "m".
class RespDivided : public RespFixture {
protected:
    explicit RespDivided(Level level = kNewestLevel)
        : RespFixture(storage::Durability::kAlways, level) {
        kv::KeyspaceOptions options;
        options.engine = replication::EngineKind::kMemory;
        std::vector<Bytes> split_at{"m"};
        const auto made = world_.block_on(
            machine_, kv_->catalog().create({}, "redis/1", options, std::move(split_at)));
        EXPECT_TRUE(made.ok()) << made.status().to_string();
        EXPECT_EQ(call("SELECT 1"), "+OK\r\n");
    }

    // Of the second shard.
    std::uint64_t revision() {
        return kv_->keyspaces().find("redis/1")->shard_of("z")->group().revision().value();
    }
    std::unique_ptr<TestClient> connect_to_database() {
        std::unique_ptr<TestClient> client = connect();
        client->call("SELECT 1");
        return client;
    }
};

TEST_F(RespDivided, AnswersCommandsOfOneKeyInTheirOrder) {
    EXPECT_EQ(client_->ask("SET a 1\r\nSET z 2\r\nINCR a\r\nINCR z\r\nGET a\r\nGET z\r\n"),
              "+OK\r\n+OK\r\n:2\r\n:3\r\n$1\r\n2\r\n$1\r\n3\r\n");
}

TEST_F(RespDivided, ReadsOverShards) {
    client_->ask("SET a 1\r\nSET z 2\r\nSET n 3\r\n");

    EXPECT_EQ(call("MGET z none a"), "*3\r\n$1\r\n2\r\n$-1\r\n$1\r\n1\r\n");
    EXPECT_EQ(call("EXISTS a z n none"), ":3\r\n");
    EXPECT_EQ(call("KEYS *"), "*3\r\n$1\r\na\r\n$1\r\nn\r\n$1\r\nz\r\n");
    EXPECT_EQ(call("DBSIZE"), ":3\r\n");
    EXPECT_EQ(client_->ask("SET b 1\r\nDBSIZE\r\n"), "+OK\r\n:4\r\n");
    EXPECT_NE(call("INFO keyspace").find("db1:keys=4,"), std::string::npos);
}

TEST_F(RespDivided, ReadsNothingThatIsWrittenBehindIt) {
    EXPECT_EQ(client_->ask("SET a old\r\nSET z 1\r\nGET a\r\nSET a new\r\nGET a\r\n"),
              "+OK\r\n+OK\r\n$3\r\nold\r\n+OK\r\n$3\r\nnew\r\n");
    EXPECT_EQ(client_->ask("SET a 1\r\nSET z 1\r\nMGET a z\r\nSET z 2\r\nSET a 2\r\n"),
              "+OK\r\n+OK\r\n*2\r\n$1\r\n1\r\n$1\r\n1\r\n+OK\r\n+OK\r\n");
}

// A field of "h" expires every 10 ms, so its read becomes a program, which may end at once.
TEST_F(RespDivided, AnswersEveryMixOfReadsThatWaitAndReadsThatDoNot) {
    const std::vector<std::pair<std::string, std::string>> commands{
        {"SET w 1", "+OK"},
        {"SET b 1", "+OK"},
        {"MGET a z", "1 2"},
        {"HSCAN h 0 MATCH none COUNT 999", "0"},
        {"PING", "+PONG"},
        {"GET z", "2"},
        {"PUBLISH news 1", ":0"}};
    call("MSET a 1 z 2");
    Random random(1);
    for (int round = 0; round < 500; ++round) {
        client_->call_words(
            {"EVAL",
             "for i = 1, 50 do redis.call('hsetex', 'h', 'px', i * 10, 'fields', 1, i, 1) end",
             "1",
             "h"});
        auto [requests, expected] = commands.front();
        for (int i = 0; i < 8; ++i) {
            const auto& [request, reply] = commands[random.below(commands.size())];
            requests += ";" + request;
            expected += " " + reply;
        }

        ASSERT_EQ(summary_of(client_->ask(pipeline_of(requests))), expected) << requests;
    }
}

TEST_F(RespDivided, WalksInATransactionOverWhatStoodThen) {
    EXPECT_EQ(client_->ask("SET z 1\r\nMULTI\r\nDBSIZE\r\nSET a 1\r\nKEYS *\r\nEXEC\r\nSET "
                           "b 1\r\nDBSIZE\r\n"),
              "+OK\r\n+OK\r\n+QUEUED\r\n+QUEUED\r\n+QUEUED\r\n*3\r\n:1\r\n+OK\r\n*2\r\n$1\r\n"
              "a\r\n$1\r\nz\r\n+OK\r\n:3\r\n");
}

TEST_F(RespDivided, RunsTransactionsWithinAShard) {
    EXPECT_EQ(client_->ask("MULTI\r\nDBSIZE\r\nSET z 1\r\nGET z\r\nEXEC\r\n"),
              "+OK\r\n+QUEUED\r\n+QUEUED\r\n+QUEUED\r\n*3\r\n:0\r\n+OK\r\n$1\r\n1\r\n");
    EXPECT_EQ(client_->ask("WATCH z\r\nMULTI\r\nINCR z\r\nEXEC\r\n"),
              "+OK\r\n+OK\r\n+QUEUED\r\n*1\r\n:2\r\n");
}

TEST_F(RespDivided, ChangesKeysOfSeveralShardsInOneCommand) {
    EXPECT_EQ(call("MSET a 1 z 2"), "+OK\r\n");
    EXPECT_EQ(call("MSETNX b 3 z 3"), ":0\r\n");
    EXPECT_EQ(call("MSETNX b 3 y 4"), ":1\r\n");
    EXPECT_EQ(call("DEL b y none"), ":2\r\n");
    EXPECT_EQ(call("RENAMENX a z"), ":0\r\n");
    EXPECT_EQ(call("RENAME b z"), "-ERR no such key\r\n");
    call("EXPIRE a 100");
    EXPECT_EQ(call("RENAME a z"), "+OK\r\n");
    EXPECT_EQ(call("COPY z c"), ":1\r\n");

    EXPECT_EQ(call("MGET a z c"), "*3\r\n$-1\r\n$1\r\n1\r\n$1\r\n1\r\n");
    EXPECT_EQ(call("TTL c"), ":100\r\n");
    EXPECT_EQ(call("DBSIZE"), ":2\r\n");
}

TEST_F(RespDivided, KeepsTheOrderAroundACommandOverShards) {
    EXPECT_EQ(client_->ask("SET z 0\r\nMSET a 1 z 1\r\nGET z\r\nINCR z\r\nINCR a\r\nDEL a z\r\n"),
              "+OK\r\n+OK\r\n$1\r\n1\r\n:2\r\n:2\r\n:2\r\n");
}

TEST_F(RespDivided, RunsATransactionOverShards) {
    EXPECT_THAT(
        client_->ask(
            "SET z 1\r\nMULTI\r\nINCR a\r\nINCR z\r\nPING\r\nMGET z a\r\nEXEC\r\nINCR z\r\n"),
        testing::EndsWith("*4\r\n:1\r\n:2\r\n+PONG\r\n*2\r\n$1\r\n2\r\n$1\r\n1\r\n:3\r\n"));
}

TEST_F(RespDivided, WatchesAKeyOfAnotherShard) {
    const auto other = connect();
    const std::string transaction = "MULTI\r\nINCR a\r\nEXEC\r\n";
    call("WATCH z");
    EXPECT_THAT(client_->ask(transaction), testing::EndsWith("*1\r\n:1\r\n"));

    call("WATCH z");
    other->ask("SELECT 1\r\nSET z 1\r\n");

    EXPECT_THAT(client_->ask(transaction), testing::EndsWith("*-1\r\n"));
    EXPECT_EQ(call("GET a"), "$1\r\n1\r\n");
}

TEST_F(RespDivided, RefusesATransactionThatEmptiesIt) {
    call("MSET a 1 z 1");

    EXPECT_THAT(client_->ask("MULTI\r\nFLUSHDB\r\nEXEC\r\n"), testing::HasSubstr("-ERR "));
    EXPECT_EQ(call("DBSIZE"), ":2\r\n");
}

std::string script_on_both(const std::string& text) {
    return TestClient::encode({"EVAL", text, "2", "a", "z"});
}

TEST_F(RespDivided, PipelinedMovesShareTransactionsInTheirOrder) {
    std::string moves;
    std::string expected;
    for (int element = 10; element < 40; ++element) {
        call("RPUSH a " + std::to_string(element));
        moves += "LMOVE a z LEFT RIGHT\r\n";
        expected += "$2\r\n" + std::to_string(element) + "\r\n";
    }
    const std::uint64_t before = revision();

    EXPECT_EQ(client_->ask(moves + "LLEN z\r\n"), expected + ":30\r\n");

    EXPECT_LE(revision() - before, 2U);
    EXPECT_EQ(call("LRANGE z 0 -1"), "*30\r\n" + expected);
}

TEST_F(RespDivided, ClientsOfTheSameKeysShareTransactions) {
    call("RPUSH a e e e e e e e e e e");
    std::vector<std::unique_ptr<TestClient>> clients(10);
    for (auto& client : clients) {
        client = connect_to_database();
    }
    const std::uint64_t before = revision();

    for (const auto& client : clients) {
        client->send("LMOVE a z LEFT RIGHT\r\n");
    }

    for (const auto& client : clients) {
        EXPECT_EQ(client->ask(""), "$1\r\ne\r\n");
    }
    EXPECT_LE(revision() - before, 4U);
    EXPECT_EQ(call("LLEN z"), ":10\r\n");
}

TEST_F(RespDivided, PipelinedProgramsOnOtherKeysKeepTheirOrder) {
    // Only the connection links them, since the key that both use is not declared.
    const std::string push = "return redis.call('rpush', 'log', 1)";
    std::string scripts;
    for (const char* suffix : {"1", "2", "3", "4"}) {
        scripts += TestClient::encode(
            {"EVAL", push, "2", std::string("a") + suffix, std::string("z") + suffix});
    }

    EXPECT_EQ(client_->ask(scripts + "RPUSH log 1\r\n" + scripts),
              ":1\r\n:2\r\n:3\r\n:4\r\n:5\r\n:6\r\n:7\r\n:8\r\n:9\r\n");
}

TEST_F(RespDivided, EachScriptOnStringsMakesItsOwnRevision) {
    const std::string script = script_on_both("redis.call('incr', 'a') redis.call('incr', 'z')");
    const std::uint64_t before = revision();

    client_->ask(script + script + script + script);

    EXPECT_EQ(revision() - before, 4U);
    EXPECT_EQ(call("MGET a z"), "*2\r\n$1\r\n4\r\n$1\r\n4\r\n");
}

TEST_F(RespDivided, ALongScriptDoesNotDelayTheProgramsBeforeIt) {
    const std::string push = "redis.call('rpush', 'a', 1) return redis.call('rpush', 'z', 1)";
    const std::string quick = script_on_both(push);
    const std::string slow = script_on_both("for i = 1, 3000000 do end " + push);
    const std::uint64_t before = revision();

    EXPECT_EQ(client_->ask(quick + quick + slow), ":1\r\n:2\r\n:3\r\n");

    EXPECT_EQ(revision() - before, 3U);
    EXPECT_EQ(call("LLEN a"), ":3\r\n");
}

TEST_F(RespDivided, AnErrorInASharedTransactionConcernsOneProgram) {
    call("RPUSH a 1 2 3");
    call("SET y text");

    EXPECT_THAT(client_->ask("LMOVE a z LEFT RIGHT\r\nLMOVE a z LEFT RIGHT\r\n"
                             "LMOVE a y LEFT RIGHT\r\nLMOVE a z LEFT RIGHT\r\n"),
                testing::MatchesRegex(".1\r\n1\r\n.1\r\n2\r\n-WRONGTYPE[^\r]*\r\n.1\r\n3\r\n"));
}

TEST_F(RespDivided, AFailedWatchDoesNotAbortTheOtherTransactionsOfItsBatch) {
    wait_for_shard_levels();
    const auto lucky = connect_to_database();
    const auto unlucky = connect_to_database();
    lucky->call("WATCH b");
    unlucky->call("WATCH c");
    client_->ask("SET c 1\r\nDEL c\r\nRPUSH a 1\r\n");
    const std::string transaction = "MULTI\r\nRPUSH a 1\r\nRPUSH z 1\r\n";
    lucky->ask(transaction);
    unlucky->ask(transaction);
    const std::string move = script_on_both("redis.call('set', 'y', 1) redis.call('set', 'd', 1)");

    client_->send(move + move + move + move);  // so that both wait
    lucky->send("EXEC\r\n");
    unlucky->send("EXEC\r\n");

    EXPECT_EQ(lucky->ask(""), "*2\r\n:2\r\n:1\r\n");
    EXPECT_EQ(unlucky->ask(""), "*-1\r\n");
}

class RespDividedAtFirstLevel : public RespDivided {
protected:
    RespDividedAtFirstLevel() : RespDivided(kFirstLevel) {}
};

TEST_F(RespDividedAtFirstLevel, RefusesWhatWouldChangeSeveralShards) {
    for (const char* line : {"MSET a 1 z 1", "DEL a z", "RENAME a z", "COPY a z"}) {
        EXPECT_THAT(call(line), testing::StartsWith("-ERR ")) << line;
    }
    client_->ask("MULTI\r\nSET a 1\r\nSET z 5\r\n");
    EXPECT_THAT(call("EXEC"), testing::StartsWith("-ERR "));
    EXPECT_EQ(call("DBSIZE"), ":0\r\n");
    EXPECT_EQ(call("MSET a 1 b 1"), "+OK\r\n");
    EXPECT_EQ(call("EXISTS a z"), ":1\r\n");
}

TEST_F(RespDivided, IsEmptiedAsAWhole) {
    client_->ask("SET a 1\r\nSET z 2\r\n");
    EXPECT_EQ(call("FLUSHDB"), "+OK\r\n");
    EXPECT_EQ(call("DBSIZE"), ":0\r\n");

    client_->ask("SET a 1\r\nSET z 2\r\n");
    EXPECT_EQ(call("FLUSHALL"), "+OK\r\n");
    EXPECT_EQ(call("DBSIZE"), ":0\r\n");
}

}  // namespace
}  // namespace kvstore::resp

// Commands that reach beyond their arguments: MOVE and COPY to another database, and SORT.
#include <chrono>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "frontend/resp/testing/resp_fixture.h"

namespace kvstore::resp {
namespace {

// Database 1 is split at "m", and has no history.
class RespOtherKeys : public NewestRespFixture {
protected:
    RespOtherKeys() {
        kv::KeyspaceOptions options;
        options.engine = replication::EngineKind::kMemory;
        options.history = Duration::zero();
        std::vector<Bytes> split_at{"m"};
        const auto made = world_.block_on(
            machine_, kv_->catalog().create({}, "redis/1", options, std::move(split_at)));
        EXPECT_TRUE(made.ok()) << made.status().to_string();
        wait_for_shard_levels();
        other_ = connect();
        other_->call("SELECT 1");
    }

    // Its pages take several steps to copy.
    static void push_large(TestClient& client, const std::string& key) {
        std::vector<std::string> words{"RPUSH", key};
        words.resize(302, std::string(4000, 'e'));
        ASSERT_EQ(client.call_words(words), ":300\r\n");
    }

    std::unique_ptr<TestClient> other_;  // in database 1
};

TEST_F(RespOtherKeys, MoveCarriesPagesAndDeadlinesInBothDirections) {
    push_large(*client_, "list");
    call("HSETEX h EXAT 4102444800 FIELDS 1 a 1\r\nEXPIREAT list 4102444800");

    EXPECT_EQ(call("MOVE list 1\r\nMOVE h 1\r\nDBSIZE"), ":1\r\n:1\r\n:0\r\n");
    EXPECT_EQ(other_->call("MOVE list 0\r\nMOVE h 0\r\nDBSIZE"), ":1\r\n:1\r\n:0\r\n");

    EXPECT_EQ(
        call("LREM list 0 absent\r\nLLEN list\r\nEXPIRETIME list\r\nHEXPIRETIME h FIELDS 1 a"),
        ":0\r\n:300\r\n:4102444800\r\n*1\r\n:4102444800\r\n");
}

TEST_F(RespOtherKeys, OnlyCopyWithReplaceOverwritesTheTarget) {
    push_large(*client_, "k");
    other_->call("SET k text");

    EXPECT_EQ(call("MOVE k 1\r\nCOPY k k DB 1\r\nMOVE absent 1"), ":0\r\n:0\r\n:0\r\n");
    EXPECT_EQ(other_->call("GET k"), "$4\r\ntext\r\n");
    EXPECT_EQ(call("COPY k k DB 1 REPLACE\r\nLLEN k"), ":1\r\n:300\r\n");
    EXPECT_EQ(other_->call("LREM k 0 absent\r\nLLEN k"), ":0\r\n:300\r\n");
}

// A push that comes after the move makes a new list in the source.
TEST_F(RespOtherKeys, MoveLosesNoWriteThatRunsBesideIt) {
    const std::unique_ptr<TestClient> writer = connect();
    const auto length = [](TestClient& client, const std::string& key) {
        return std::stoi(client.call("LLEN " + key).substr(1));
    };
    push_large(*client_, "large");
    call("RPUSH small a");

    for (const auto& [key, before] : {std::pair("large", 300), std::pair("small", 1)}) {
        client_->send(TestClient::encode({"MOVE", key, "1"}));
        writer->send(TestClient::encode({"RPUSH", key, "late"}));
        world_.run_for(std::chrono::seconds(1));

        EXPECT_EQ(client_->take(), ":1\r\n");
        EXPECT_EQ(length(*client_, key) + length(*other_, key), before + 1);
    }
}

TEST_F(RespOtherKeys, OfTwoMovesOfOneKeyOnlyOneSucceeds) {
    const std::unique_ptr<TestClient> rival = connect();
    call("SELECT 2\r\nSELECT 0\r\nSET k v");
    wait_for_shard_levels();

    client_->send("MOVE k 1\r\n");
    rival->send("MOVE k 2\r\n");
    world_.run_for(std::chrono::seconds(1));

    const std::string first = client_->take();
    const std::string second = rival->take();
    EXPECT_THAT(first + second, testing::AnyOf(":1\r\n:0\r\n", ":0\r\n:1\r\n"));
    EXPECT_EQ(other_->call("EXISTS k"), first);
    EXPECT_EQ(call("EXISTS k\r\nSELECT 2\r\nEXISTS k"), ":0\r\n+OK\r\n" + second);
}

TEST_F(RespOtherKeys, ACopyThatOverfillsACacheLeavesNoPagesThere) {
    std::vector<std::string> words{"RPUSH", "large"};
    words.resize(1002, std::string(4000, 'e'));
    ASSERT_EQ(client_->call_words(words), ":1000\r\n");
    ASSERT_EQ(other_->call_words(words), ":1000\r\n");
    kv::KeyspaceChange change;
    change.cache_bytes_max = 2U << 20U;
    ASSERT_TRUE(world_.block_on(machine_, kv_->catalog().change({}, "redis/1", change)).ok());
    world_.run_for(std::chrono::seconds(1));

    for (const auto& [client, command] : {std::pair(client_.get(), "COPY large z DB 1\r\n"),
                                          std::pair(other_.get(), "RENAME large z\r\n")}) {
        client->send(command);
        world_.run_for(std::chrono::seconds(3));

        EXPECT_THAT(client->take(), testing::StartsWith("-OOM")) << command;
        EXPECT_EQ(other_->call("SET z v\r\nDEL z"), "+OK\r\n:1\r\n") << command;
    }
}

TEST_F(RespOtherKeys, MoveSendsItsEventInEachDatabase) {
    call("SELECT 2\r\nSELECT 0\r\nSET k v\r\nCONFIG SET notify-keyspace-events Kg");
    const std::unique_ptr<TestClient> subscriber = connect();
    world_.run_for(std::chrono::seconds(2));
    subscriber->call("SUBSCRIBE __keyspace@0__:k __keyspace@2__:k");

    call("MOVE k 2");
    world_.run_for(std::chrono::seconds(1));

    const std::string from = TestClient::encode({"message", "__keyspace@0__:k", "move_from"});
    const std::string to = TestClient::encode({"message", "__keyspace@2__:k", "move_to"});
    EXPECT_THAT(subscriber->take(), testing::AnyOf(from + to, to + from));
}

TEST_F(RespOtherKeys, MoveIsRefusedInATransaction) {
    EXPECT_THAT(call("SET k v\r\nMULTI\r\nMOVE k 1\r\nEXEC"), testing::HasSubstr("on its own"));
    EXPECT_EQ(call("EXISTS k"), ":1\r\n");
}

TEST_F(RespOtherKeys, SortSeesEarlierWritesToPatternKeysInAnotherShard) {
    other_->call("RPUSH ids 1 2");

    EXPECT_EQ(other_->call("SET w1 9\r\nHSET x2 f b\r\nSORT_RO ids BY w* GET # GET x*->f"),
              "+OK\r\n:1\r\n*4\r\n$1\r\n2\r\n$1\r\nb\r\n$1\r\n1\r\n$-1\r\n");
}

TEST_F(RespOtherKeys, TheTargetOfStoreIsAKeyOfTheCommand) {
    EXPECT_EQ(call("COMMAND GETKEYS SORT a BY store STORE old STORE b"),
              TestClient::encode({"a", "b"}));
    EXPECT_EQ(call("COMMAND GETKEYS GEORADIUS a 0 0 1 m STOREDIST b"),
              TestClient::encode({"a", "b"}));
    EXPECT_EQ(call("COMMAND GETKEYS GEORADIUSBYMEMBER a store 1 m"), TestClient::encode({"a"}));
}

}  // namespace
}  // namespace kvstore::resp

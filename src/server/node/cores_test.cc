// Connections on several cores, as their clients see them. The shard of database 0 is on the main core.
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "frontend/resp/planted_bugs.h"
#include "server/testing/node_on_cores.h"

namespace kvstore::server {
namespace {

using testing::bulk;
using testing::Client;
using ::testing::ContainsRegex;
using ::testing::HasSubstr;
using testing::NodeOnCores;
using ::testing::StartsWith;

// ---- order ----

constexpr std::string_view kReadsBetweenWrites = "SET a 1;GET a;SET a 2;MGET a a;SET a 3";
constexpr std::string_view kTheirReplies =
    "+OK\r\n$1\r\n1\r\n+OK\r\n*2\r\n$1\r\n2\r\n$1\r\n2\r\n+OK\r\n";

TEST_F(NodeOnCores, AReadSeesTheWritesBeforeItAndNoneBehindItWithoutHoldingThemUp) {
    must_start();
    std::string commands;
    std::string replies;
    for (int i = 0; i < 20; ++i) {
        commands += lines(kReadsBetweenWrites);
        replies += kTheirReplies;
    }
    const double records = metric("kvstore_wal_records_total");

    EXPECT_EQ(client()->ask(commands), replies);

    // The network delivers the pipeline in a few pieces.
    EXPECT_LT(metric("kvstore_wal_records_total"), records + 10);
}

TEST_F(NodeOnCores, AReadBetweenWritesSeesAKeyThatALaterWriteRenewsInTime) {
    must_start();
    const Client connection = client();
    connection->send(lines("SET k v PX 100"));
    world_.run_for(std::chrono::milliseconds(50));
    ASSERT_EQ(connection->take(), "+OK\r\n");
    machine_.disk_faults().slowness = 1000;

    connection->send(lines("SET a 1;GET k;PERSIST k"));
    world_.run_for(std::chrono::milliseconds(60));
    ASSERT_EQ(connection->take(), "");
    world_.run_for(std::chrono::seconds(5));

    EXPECT_EQ(connection->take(), "+OK\r\n$1\r\nv\r\n:1\r\n");
}

TEST_F(NodeOnCores, OrderAlsoHoldsWithoutALog) {
    config_.host.wal.durability = storage::Durability::kMemory;
    must_start();

    EXPECT_EQ(ask(client(), kReadsBetweenWrites), kTheirReplies);
}

#ifdef KVSTORE_PLANTED_BUGS
TEST_F(NodeOnCores, AReadOfTheNewestIsCaught) {
    must_start();
    const ScopedPlantedBug planted(bugs::kCoreReadsTheNewest);

    EXPECT_NE(ask(client(), kReadsBetweenWrites), kTheirReplies);
}
#endif

TEST_F(NodeOnCores, DbsizeCountsAtItsPlaceInATransaction) {
    must_start();

    EXPECT_THAT(ask(client(), "MULTI;DBSIZE;SET a 1;DBSIZE;SET b 1;EXEC;DBSIZE"),
                ::testing::EndsWith("*4\r\n:0\r\n+OK\r\n:1\r\n+OK\r\n:2\r\n"));
}

TEST_F(NodeOnCores, APipelineOfManyShortKeysDoesNotOverloadItself) {
    config_.host.proposal_bytes_max = 1U << 20U;
    must_start();
    std::string command = "DEL";
    for (int i = 0; i < 100; ++i) {
        command += " k";
    }
    std::string commands;
    std::string replies;
    for (int i = 0; i < 500; ++i) {
        commands += lines(command);
        replies += ":0\r\n";
    }
    const Client other_core = client();
    machine_.stall(env::kHomeCore, std::chrono::milliseconds(50));

    other_core->send(commands);
    world_.run_for(std::chrono::seconds(2));

    EXPECT_EQ(other_core->take(), replies);
}

// ---- a core that stands still ----

TEST_F(NodeOnCores, KeysAreReadWhileTheHomeCoreStandsStill) {
    must_start();
    const Client reader = client();
    const Client writer = client();
    ask(writer, "SET a 1;SET b 2 EX 100;SET gone 3 PX 300");

    machine_.stall(env::kHomeCore, std::chrono::seconds(1));

    EXPECT_EQ(ask(reader, "GET a;GET b;TTL b;GET c"), "$1\r\n1\r\n$1\r\n2\r\n:100\r\n$-1\r\n");
    EXPECT_EQ(ask(writer, "SET a 2"), "");
    EXPECT_EQ(ask(reader, "MGET a b"), "*2\r\n" + bulk("1") + bulk("2"));
    world_.run_for(std::chrono::milliseconds(300));  // only its own core reports a key as expired
    EXPECT_EQ(ask(reader, "MGET a gone;GET a"), "") << "the second must not overtake the first";
    world_.run_for(std::chrono::seconds(1));
    EXPECT_EQ(writer->take(), "+OK\r\n");
    const std::string replies = reader->take();
    EXPECT_THAT(replies, StartsWith("*2\r\n"));
    EXPECT_NE(replies, "*2\r\n" + bulk("2") + "$-1\r\n" + bulk("1"));
}

TEST_F(NodeOnCores, OthersServeWhileOneStandsStill) {
    must_start();
    const Client stuck = client();
    const Client free = client();
    ask(stuck, "PING");

    machine_.stall(env::CoreId(1), std::chrono::seconds(1));

    EXPECT_EQ(ask(stuck, "SET a 1"), "");
    EXPECT_EQ(ask(free, "SET b 1;GET b"), "+OK\r\n$1\r\n1\r\n");
    world_.run_for(std::chrono::seconds(1));
    EXPECT_EQ(stuck->take(), "+OK\r\n");
}

TEST_F(NodeOnCores, AKeyRunsOutOnEveryCore) {
    must_start();
    const Client other_core = client();

    EXPECT_THAT(ask(other_core, "SET a 1 PX 150;PTTL a"), ContainsRegex(":1(4.|50)"));
    EXPECT_EQ(ask(other_core, "GET a"), bulk("1"));
    EXPECT_EQ(ask(other_core, "GET a"), "$-1\r\n");
}

// ---- commands for all cores ----

TEST_F(NodeOnCores, ClientListKillAndInfoReachEveryCore) {
    must_start();
    std::vector<Client> all;
    for (const std::string name : {"a", "b", "c", "d"}) {
        ask(all.emplace_back(client()), "CLIENT SETNAME " + name + ";GET missing");
    }

    EXPECT_THAT(ask(all[0], "CLIENT LIST"), ContainsRegex("name=a.*name=b.*name=c.*name=d"));
    const std::string info = ask(all[1], "INFO");
    EXPECT_THAT(info, HasSubstr("connected_clients:4\r\n"));
    EXPECT_THAT(info, HasSubstr("total_commands_processed:9\r\n"));
    EXPECT_THAT(info, HasSubstr("keyspace_misses:4\r\n"));
    EXPECT_THAT(ask(all[0], "CONFIG RESETSTAT;INFO stats"), HasSubstr("keyspace_misses:0\r\n"));
    EXPECT_EQ(ask(all[0], "CLIENT KILL TYPE normal"), ":3\r\n");
    EXPECT_FALSE(all[0]->is_closed());
    EXPECT_TRUE(all[1]->is_closed() && all[2]->is_closed() && all[3]->is_closed());
}

TEST_F(NodeOnCores, PauseIsAnsweredWhenEveryCoreHasPaused) {
    must_start();
    const Client pauser = client();
    const Client writer = client();
    machine_.stall(env::CoreId(2), std::chrono::milliseconds(150));

    EXPECT_EQ(ask(pauser, "CLIENT PAUSE 10000 WRITE"), "");
    world_.run_for(std::chrono::milliseconds(100));

    EXPECT_EQ(pauser->take(), "+OK\r\n");
    EXPECT_EQ(ask(writer, "GET a;SET a 1"), "$-1\r\n");
    EXPECT_EQ(ask(pauser, "CLIENT UNPAUSE"), "+OK\r\n");
    EXPECT_EQ(writer->take(), "+OK\r\n");
}

TEST_F(NodeOnCores, ACursorGoesOnThroughAnotherCore) {
    must_start();
    const std::string page = ask(client(), "MSET a 1 b 2;SCAN 0 COUNT 1");
    const std::size_t begin = page.find("\r\n", page.find('$')) + 2;
    const std::string cursor = page.substr(begin, page.find("\r\n", begin) - begin);

    EXPECT_EQ(ask(client(), "SCAN " + cursor), "*2\r\n" + bulk("0") + "*1\r\n" + bulk("b"));
}

TEST_F(NodeOnCores, SettingsAndLimitsAreOfTheNode) {
    must_start();
    const Client first = client();
    const Client second = client();

    EXPECT_EQ(ask(first, "CONFIG SET maxclients 2 maxmemory 1"), "+OK\r\n");

    EXPECT_THAT(ask(second, "CONFIG GET maxclients"), ::testing::EndsWith(bulk("2")));
    EXPECT_THAT(ask(second, "SET a 1"), StartsWith("-OOM"));
    for (int core = 0; core < 3; ++core) {
        EXPECT_THAT(ask(client(), "PING"), HasSubstr("max number of clients"));
    }
}

TEST_F(NodeOnCores, HttpConnectionsAreCountedTogether) {
    config_.connections_max = 2;
    must_start();
    const Client first = web_client();
    const Client second = web_client();

    EXPECT_THAT(first->ask("GET /metrics HTTP/1.1\r\n\r\n"),
                HasSubstr("kvstore_http_connections_open 2\n"));
    EXPECT_THAT(web_client()->ask("GET /livez HTTP/1.1\r\n\r\n"), StartsWith("HTTP/1.1 503"));
}

TEST_F(NodeOnCores, TheLargestHolderOfAnyCoreGivesWay) {
    config_.client_bytes_max = 16U << 20U;
    must_start();
    const Client largest = client();
    const Client large = client();
    const auto begin_set = [](std::size_t sent) {
        return "*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$12000000\r\n" + std::string(sent, 'x');
    };
    largest->send(begin_set(11'000'000));
    world_.run_for(std::chrono::seconds(1));
    ASSERT_FALSE(largest->is_closed());

    large->send(begin_set(8'000'000));
    world_.run_for(std::chrono::seconds(1));

    EXPECT_TRUE(largest->is_closed());
    EXPECT_FALSE(large->is_closed());
    EXPECT_EQ(metric("kvstore_client_memory_evictions_total"), 1);
}

TEST_F(NodeOnCores, ADatabaseIsDroppedOnEveryCoreBeforeTheAnswer) {
    must_start();
    const Client redis_client = client();
    const Client web = web_client();
    ASSERT_EQ(ask(redis_client, "SELECT 3;SET a 1;GET a"), "+OK\r\n+OK\r\n" + bulk("1"));
    machine_.stall(env::CoreId(1), std::chrono::milliseconds(500));

    EXPECT_EQ(web->ask("DELETE /v1/keyspaces/redis%2F3 HTTP/1.1\r\n\r\n"), "");
    world_.run_for(std::chrono::milliseconds(500));

    EXPECT_THAT(web->take(), StartsWith("HTTP/1.1 204"));
    EXPECT_THAT(ask(redis_client, "GET a"), HasSubstr("was dropped"));
    EXPECT_EQ(ask(redis_client, "SELECT 3;GET a"), "+OK\r\n$-1\r\n");
}

// ---- moves ----

TEST_F(NodeOnCores, AMovedSessionKeepsAllThatItsClientHasSet) {
    config_.connection_placement = config::Placement::kShuffle;
    must_start();
    const Client moved = client();
    ask(moved, "SELECT 2;HELLO 3 SETNAME ada;CLIENT CONSISTENCY bounded 2s;SET a 1");
    const std::string questions =
        "CLIENT ID;CLIENT GETNAME;CLIENT CONSISTENCY;CLIENT SESSION;MGET a b";
    const std::string before = ask(moved, questions);

    for (int i = 0; i < 10; ++i) {
        ASSERT_EQ(ask(moved, questions), before);
    }

    EXPECT_THAT(before, ::testing::EndsWith("*2\r\n" + bulk("1") + "_\r\n"));
    EXPECT_GE(metric("kvstore_core_connections_moved_total"), 3);
    EXPECT_THAT(ask(moved, "INFO clients"), HasSubstr("connected_clients:1\r\n"));
}

TEST_F(NodeOnCores, ASessionStaysInATransactionAWaitAndHalfARequest) {
    config_.connection_placement = config::Placement::kShuffle;
    must_start();
    const Client stays = client();
    const auto say_slowly = [&](std::string_view bytes) {
        stays->send(bytes);
        world_.run_for(std::chrono::milliseconds(400));
    };
    stays->send("WATCH a\r\n");
    world_.run_for(std::chrono::milliseconds(1));

    for (const char* bytes : {"MULTI\r\n", "SET a 1\r\n", "EXEC\r\nWAIT 1 500\r\nGET", " a"}) {
        say_slowly(bytes);
    }

    EXPECT_EQ(metric("kvstore_core_connections_moved_total"), 0);
    EXPECT_EQ(stays->ask("\r\n"), "+OK\r\n+OK\r\n+QUEUED\r\n*1\r\n+OK\r\n:0\r\n" + bulk("1"));
}

TEST_F(NodeOnCores, AnHttpConnectionMovesBetweenRequests) {
    config_.connection_placement = config::Placement::kShuffle;
    must_start();
    const Client web = web_client();

    for (int i = 1; i <= 10; ++i) {
        ASSERT_THAT(web->ask("POST /v1/keys/n/increment HTTP/1.1\r\n\r\n"),
                    HasSubstr(":" + std::to_string(i) + ","));
    }

    EXPECT_GE(metric("kvstore_core_connections_moved_total"), 3);
    EXPECT_EQ(metric("kvstore_http_connections_open"), 1);
}

// ---- start and stop ----

async::Task<void> stop_into(Node* node, std::optional<Status>* stopped) {
    *stopped = co_await node->stop();
}

TEST_F(NodeOnCores, AStopAnswersWhatAnyCoreHasTakenAndAnyNumberOfCoresOpensTheData) {
    int sum = 0;
    for (const std::uint32_t cores : {1U, 2U, 8U, 1U}) {
        use_cores(cores);
        must_start();
        const Client counter = client();
        ASSERT_EQ(ask(counter, "INCRBY n 0"), ":" + std::to_string(sum) + "\r\n");
        counter->send(lines("INCR n"));
        world_.run_until([&] { return metric("kvstore_resp_commands_total") == 2; },
                         std::chrono::seconds(1));

        ASSERT_TRUE(stop().ok());

        world_.run_for(std::chrono::milliseconds(10));
        ASSERT_EQ(counter->take(), ":" + std::to_string(++sum) + "\r\n");
    }
}

// The timers of background work, such as the recording of metrics, then fire between any two steps.
TEST_F(NodeOnCores, ACoreMayStandStillAtAnyStepOfAStop) {
    bool has_stalled = true;
    for (std::uint64_t posts = 0; has_stalled; ++posts) {
        must_start();
        ASSERT_EQ(ask(client(), "SET a 1"), "+OK\r\n");
        const std::uint64_t stall_at = machine_.core_posts() + posts;
        std::optional<Status> stopped;
        machine_.spawn(stop_into(node_.get(), &stopped));
        world_.run_until([&] { return stopped || machine_.core_posts() >= stall_at; });
        has_stalled = !stopped;

        machine_.stall(env::CoreId(2), std::chrono::seconds(2));

        ASSERT_TRUE(world_.run_until([&] { return stopped.has_value(); }));
        node_.reset();
        ASSERT_TRUE(stopped.value_or(Status()).ok()) << "after " << posts << " posts";
    }
}

TEST_F(NodeOnCores, ShutdownOnAnotherCoreIsAskedOfTheHomeCore) {
    must_start();

    ask(client(), "SHUTDOWN");

    EXPECT_EQ(shutdowns_asked_, 1);
}

}  // namespace
}  // namespace kvstore::server

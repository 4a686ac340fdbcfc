// Blocked clients on one core. The differential test compares the replies with those of Redis.
#include <chrono>
#include <memory>
#include <string>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "frontend/resp/internal/blocking/waiter.h"
#include "frontend/resp/planted_bugs.h"
#include "frontend/resp/testing/waiting_fixture.h"

namespace kvstore::resp {
namespace {

using std::chrono::microseconds;
using std::chrono::milliseconds;
using std::chrono::seconds;
using testing::HasSubstr;
using testing::StartsWith;

class RespBlocking : public WaitingFixture {
protected:
    std::unique_ptr<TestClient> blocked(const std::string& command, int database = 0) {
        std::unique_ptr<TestClient> client = connect();
        EXPECT_EQ(client->call("SELECT " + std::to_string(database) + "\r\n" + command), "+OK\r\n");
        return client;
    }
    static std::string popped(const std::string& key, const std::string& element) {
        return TestClient::encode({key, element});
    }

    // Pushes at many moments around the timeout. Returns: how many elements were lost or doubled.
    int count_wrong_pops_near_the_timeout() {
        const std::unique_ptr<TestClient> waiter = connect();
        int wrong = 0;
        for (Duration delay = milliseconds(30); delay < milliseconds(52);
             delay += microseconds(500)) {
            waiter->send("BLPOP k 0.05\r\n");
            world_.run_for(delay);
            call("RPUSH k v");
            const bool is_delivered = waiter->take() == popped("k", "v");
            wrong += is_delivered == (call("DEL k") == ":1\r\n") ? 1 : 0;
        }
        return wrong;
    }
};

TEST_F(RespBlocking, EachCommandWaitsForItsElement) {
    const auto list = blocked("BRPOP other a 0");
    const auto lists = blocked("BLMPOP 0 2 other b LEFT COUNT 5");
    const auto move = blocked("BLMOVE c moved LEFT RIGHT 0");
    const auto sorted = blocked("BZPOPMAX d 0");
    const auto sorted_many = blocked("BZMPOP 0 1 e MIN");
    EXPECT_EQ(info("blocked_clients"), "5");

    call("RPUSH a 1 2\r\nRPUSH b 1 2\r\nRPUSH c 1\r\nZADD d 1 x 2 y\r\nZADD e 1 x");

    EXPECT_EQ(list->take(), popped("a", "2"));
    EXPECT_EQ(lists->take(), "*2\r\n$1\r\nb\r\n" + TestClient::encode({"1", "2"}));
    EXPECT_EQ(move->take(), "$1\r\n1\r\n");
    EXPECT_EQ(sorted->take(), TestClient::encode({"d", "y", "2"}));
    EXPECT_EQ(sorted_many->take(), "*2\r\n$1\r\ne\r\n*1\r\n" + TestClient::encode({"x", "1"}));
    EXPECT_EQ(info("blocked_clients"), "0");
    EXPECT_THAT(call("INFO commandstats"), HasSubstr("cmdstat_brpop:calls=1,"));
}

TEST_F(RespBlocking, ManyClientsAreServedInOrderAndShareCommits) {
    std::vector<std::unique_ptr<TestClient>> waiters;
    std::vector<std::string> push{"RPUSH", "k"};
    for (int i = 0; i < 100; ++i) {
        waiters.push_back(blocked("BLPOP k 0"));
        push.push_back(std::to_string(i));
    }
    push.pop_back();
    const std::uint64_t records = host_->wal_statistics().record_count;

    client_->call_words(push);

    for (std::size_t i = 0; i < waiters.size(); ++i) {
        EXPECT_EQ(waiters[i]->take(), i < 99 ? popped("k", std::to_string(i)) : "");
    }
    EXPECT_LT(host_->wal_statistics().record_count - records, 10U);
}

TEST_F(RespBlocking, ManyClientsOfASortedSetShareCommitsAlsoWithoutHistory) {
    make_database_1(/*history=*/Duration::zero());
    std::vector<std::unique_ptr<TestClient>> waiters;
    std::vector<std::string> add{"ZADD", "k"};
    for (int i = 0; i < 100; ++i) {
        waiters.push_back(blocked("BZPOPMIN k 0", 1));
        add.insert(add.end(), 2, std::to_string(i));
    }
    const std::uint64_t records = host_->wal_statistics().record_count;

    client_->call_words(add);
    world_.run_for(seconds(1));

    for (std::size_t i = 0; i < waiters.size(); ++i) {
        const std::string number = std::to_string(i);
        EXPECT_EQ(waiters[i]->take(), TestClient::encode({"k", number, number}));
    }
    EXPECT_LT(host_->wal_statistics().record_count - records, 10U);
}

TEST_F(RespBlocking, AClientThatTakesAnotherKeyOrFailsWakesTheNext) {
    call("SET text x");
    const auto both = blocked("BLPOP a b 0");
    const auto failing = blocked("BRPOPLPUSH b text 0");
    const auto last = blocked("BLPOP b 0");

    call("MULTI\r\nRPUSH b 1\r\nRPUSH a 2\r\nEXEC");

    EXPECT_EQ(both->take(), popped("a", "2"));
    EXPECT_THAT(failing->take(), StartsWith("-WRONGTYPE"));
    EXPECT_EQ(last->take(), popped("b", "1"));
}

TEST_F(RespBlocking, ATimeoutGivesNullButNeverHidesAnElementThatWasThere) {
    EXPECT_EQ(call("BLMOVE a b LEFT LEFT 0.01"), "*-1\r\n");
    EXPECT_EQ(call("RPUSH a v\r\nBLPOP a 0.0001"), ":1\r\n" + popped("a", "v"));
    EXPECT_EQ(call("BLPOP a -1"), "-ERR timeout is negative\r\n");
    EXPECT_EQ(call("BLPOP a 1e19"), "-ERR timeout is out of range\r\n");
    EXPECT_EQ(call("BLPOP a 1e15"), "");
}

TEST_F(RespBlocking, AnElementThatArrivesWithTheTimeoutIsDeliveredOrStays) {
    EXPECT_EQ(count_wrong_pops_near_the_timeout(), 0);
}

#if defined(KVSTORE_PLANTED_BUGS)
TEST_F(RespBlocking, AReplyThatIsDroppedAtTheTimeoutIsCaught) {
    const ScopedPlantedBug planted(bugs::kBlockedPopDropsLateReply);

    EXPECT_GT(count_wrong_pops_near_the_timeout(), 0);
}
#endif

TEST_F(RespBlocking, NothingIsPoppedForAClientThatHasGone) {
    blocked("BLPOP k 0\r\nSET behind 1")->close();
    // More input than a waiting connection normally buffers.
    const auto flooding = blocked("BLPOP k 0");
    flooding->ask(TestClient::encode({"SET", "behind", std::string(2U << 20U, 'x')}));
    flooding->close();

    EXPECT_EQ(info("blocked_clients"), "0");
    call("RPUSH k v");
    EXPECT_EQ(call("LLEN k\r\nEXISTS behind"), ":1\r\n:0\r\n");
}

TEST_F(RespBlocking, AnAttemptThatWasNotSentYetIsWithdrawn) {
    make_database_1(seconds(60));
    call("RPUSH a v");
    for (const std::string keys : {"a", "a z"}) {
        const auto leaving = connect();
        leaving->call("SELECT 1");
        // The server gets the command and the end of the connection in one turn.
        served_->pause_input();
        leaving->send("BLPOP " + keys + " 0\r\n");
        leaving->close();
        served_->resume_input();
        world_.run_for(milliseconds(100));

        EXPECT_EQ(call("LLEN a"), ":1\r\n") << keys;
    }
}

TEST_F(RespBlocking, CommandsOfAPipelineWaitForIt) {
    const auto waiter = connect();
    EXPECT_EQ(waiter->call("RPUSH a 1\r\nBLPOP a 0\r\nBLPOP a 0\r\nSET b 1\r\nPING"),
              ":1\r\n" + popped("a", "1"));
    EXPECT_EQ(call("EXISTS b"), ":0\r\n");

    call("RPUSH a 2");

    EXPECT_EQ(waiter->take(), popped("a", "2") + "+OK\r\n+PONG\r\n");
}

TEST_F(RespBlocking, ItDoesNotWaitInATransactionOrAScript) {
    EXPECT_EQ(call("MULTI\r\nBLPOP a 0\r\nBLMOVE a b LEFT LEFT 0\r\nEXEC"),
              "+OK\r\n+QUEUED\r\n+QUEUED\r\n*2\r\n*-1\r\n$-1\r\n");
    EXPECT_EQ(client_->call_words({"EVAL", "return redis.call('bzpopmin', 'a', 0)", "0"}),
              "$-1\r\n");
}

TEST_F(RespBlocking, OnlyAnElementOfItsTypeEndsTheWait) {
    const auto waiter = blocked("BLPOP a b 0");
    const auto sorted = blocked("BZPOPMIN b 0");

    call("SET a x PX 10");
    call("FLUSHDB\r\nSADD a x\r\nRPUSH c 1 2");
    world_.run_for(seconds(3));
    EXPECT_EQ(waiter->take(), "");
    call("COPY c b");
    EXPECT_EQ(waiter->take(), popped("b", "1"));
    call("ZADD z 1 m\r\nRENAME z b");
    EXPECT_EQ(sorted->take(), TestClient::encode({"b", "m", "1"}));
}

TEST_F(RespBlocking, KeysMayBeOnSeveralShards) {
    make_database_1(seconds(60));
    const auto move = blocked("BLMOVE a z LEFT LEFT 0", 1);
    const auto pop = blocked("BLPOP b z 0", 1);

    call("RPUSH a v");

    EXPECT_EQ(move->take(), "$1\r\nv\r\n");
    EXPECT_EQ(pop->take(), popped("z", "v"));
}

TEST_F(RespBlocking, WaitingOnSeveralShardsLogsNothing) {
    constexpr std::size_t kClients = 40;
    make_database_1(seconds(60));
    const std::uint64_t records = host_->wal_statistics().record_count;

    std::vector<std::unique_ptr<TestClient>> clients(kClients);
    for (auto& client : clients) {
        client = blocked("BLPOP a z 0", 1);
    }

    EXPECT_EQ(info("blocked_clients"), std::to_string(kClients));
    EXPECT_LT(host_->wal_statistics().record_count - records, kClients / 2);
}

TEST_F(RespBlocking, AKeyspaceWithoutHistoryIsPolled) {
    make_database_1(Duration::zero());
    const auto first = blocked("BLPOP a 0", 1);
    const auto second = blocked("BLPOP a 0", 1);
    const auto other_shard = blocked("BZPOPMIN z 0", 1);
    world_.run_for(seconds(15));

    call("RPUSH a 1 2\r\nZADD z 1 m");

    EXPECT_EQ(first->take() + second->take(), popped("a", "1") + popped("a", "2"));
    EXPECT_EQ(other_shard->take(), TestClient::encode({"z", "m", "1"}));
}

TEST_F(RespBlocking, AnIdleWaiterHasNoPopUnderWayAndIsWokenByTheChange) {
    const auto waiter = blocked("BLPOP k 0");
    const Session& session = dynamic_cast<Session&>(*handler_);

    EXPECT_FALSE(world_.run_until([&] { return session.waiter()->is_trying(); }, seconds(30)));
    client_->send("RPUSH k v\r\n");
    EXPECT_TRUE(world_.run_until([&] { return session.waiter() == nullptr; }, milliseconds(30)));
}

TEST_F(RespBlocking, DroppingTheKeyspaceEndsTheWaitWithAnError) {
    make_database_1(seconds(60));
    const auto first = blocked("BLPOP a 0", 1);
    const auto second = blocked("BLPOP a 0", 1);

    drop_database_1();
    world_.run_for(seconds(2));

    EXPECT_THAT(first->take(), HasSubstr("was dropped"));
    EXPECT_THAT(second->take(), HasSubstr("was dropped"));
}

TEST_F(RespBlocking, ClientUnblockEndsTheWait) {
    const auto waiter = blocked("BLPOP k 0\r\nBLPOP k 0");
    const std::string id = std::to_string(dynamic_cast<Session&>(*handler_).id());
    EXPECT_THAT(call("CLIENT LIST ID " + id), HasSubstr("flags=b "));

    EXPECT_EQ(call("CLIENT UNBLOCK " + id), ":1\r\n");
    EXPECT_EQ(call("CLIENT UNBLOCK " + id + " ERROR"), ":1\r\n");
    EXPECT_EQ(call("CLIENT UNBLOCK " + id), ":0\r\n");

    EXPECT_EQ(waiter->take(), "*-1\r\n-UNBLOCKED client unblocked via CLIENT UNBLOCK\r\n");
    EXPECT_THAT(call("INFO commandstats"),
                testing::ContainsRegex("cmdstat_blpop:calls=2,[^\r]*failed_calls=1"));
}

TEST_F(RespBlocking, ClientPauseHoldsThePopBack) {
    const auto waiter = blocked("BLPOP k 0");

    call("RPUSH k v\r\nCLIENT PAUSE 1000 WRITE");
    EXPECT_EQ(waiter->take(), "");
    world_.run_for(seconds(1));
    EXPECT_EQ(waiter->take(), popped("k", "v"));
}

TEST_F(RespBlocking, WaitingIsNotIdle) {
    const auto waiter = blocked("BLPOP k 5");

    call("CONFIG SET timeout 2");
    world_.run_for(seconds(6));

    EXPECT_EQ(waiter->call("PING"), "*-1\r\n+PONG\r\n");
}

TEST_F(RespBlocking, ARevokedPermissionEndsTheWait) {
    const auto bob = connect_as("bob");
    grant_bob(security::verbs_of(security::Verb::kRead, security::Verb::kWrite));
    EXPECT_EQ(bob->call("BLPOP k 0"), "");

    grant_bob(security::verbs_of(security::Verb::kRead));

    EXPECT_THAT(bob->take(), StartsWith("-NOPERM"));
}

TEST_F(RespBlocking, ARequestIdIsRefused) {
    EXPECT_THAT(call("CLIENT REQUEST one\r\nBLPOP k 0"), HasSubstr("cannot deduplicate"));
}

TEST_F(RespBlocking, AServerThatStopsClosesTheConnectionAtOnce) {
    const auto waiter = blocked("BLPOP k 0");
    const MonotonicTime began = machine_.env().clock.now();

    stop();
    EXPECT_LT(machine_.env().clock.now() - began, seconds(3));
    options_ = Options();
    start();

    EXPECT_TRUE(waiter->is_closed());
    EXPECT_EQ(waiter->take(), "");
}

}  // namespace
}  // namespace kvstore::resp

// Redis pipelines on three whole nodes: the reads that a connection has received share one barrier,
// and none of them is stale.
#include <algorithm>
#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "base/coding.h"
#include "frontend/resp/planted_bugs.h"
#include "kv/planted_bugs.h"
#include "mvcc/ledger/ledger.h"
#include "mvcc/planted_bugs.h"
#include "replication/planted_bugs.h"
#include "replication/replica/awaited_proposal.h"
#include "simulation/testing/redis_cluster_fixture.h"

namespace kvstore::simulation {
namespace {

using ::testing::Contains;
using ::testing::Each;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::Not;
using ::testing::StartsWith;

// The oldest keys are read through a follower, while new keys fill the cache several times. Then
// the leader is cut off, and the load goes on.
TEST_F(RedisCluster, ACacheKeepsItsLimitAndItsHotKeysOverALeaderChange) {
    constexpr std::uint64_t kLimit = 20'000;  // about 100 keys
    const std::string value(110, 'v');
    kv::KeyspaceChange change;
    change.cache_bytes_max = kLimit;
    change.cache_policy = mvcc::CachePolicy::kAllKeysLru;
    Member& first = leader();
    ASSERT_TRUE(world()
                    .block_on(*first.host, first.node->kv().catalog().change({}, "default", change))
                    .ok());
    world().run_for(seconds(1));
    ask(*connect(first), "SET b old;SET c old;", 2);
    std::size_t written = 0;
    const auto run_load = [&](Member& through) {
        const auto client = connect(through);
        for (int round = 0; round < 15; ++round) {
            EXPECT_THAT(ask(*client, "GET a;MGET b c;", 3), Each("old"));
            world().run_for(milliseconds(200));
            std::string writes;
            for (int i = 0; i < 20; ++i) {
                writes += "SET k" + std::to_string(++written) + " " + value + ";";
            }
            EXPECT_THAT(ask(*client, writes, 20), Each("+OK"));
        }
        world().run_for(seconds(1));
        kv::Kv& kv = through.node->kv();
        const std::uint64_t bytes =
            kv::cache_totals(*kv.keyspaces().default_keyspace(), kv.host().statistics()).bytes;
        EXPECT_LE(bytes, kLimit);
        EXPECT_GT(bytes, kLimit * 9 / 10);
    };

    run_load(follower());
    cut_off(first);
    // Balancing may move the new leader, and each leader starts without knowing any reads.
    world().run_for(seconds(10));
    const Member& second = leader(&first);
    for (const auto& member : fleet().members()) {
        if (member.get() != &first && member.get() != &second) {
            run_load(*member);
        }
    }
}

// Database 0 has a limit of 20,000 bytes, and evicts nothing.
class RedisQuota : public RedisCluster {
protected:
    static constexpr std::uint64_t kLimit = 20'000;

    RedisQuota() {
        kv::KeyspaceChange change;
        change.cache_bytes_max = kLimit;
        Member& member = leader();
        auto changing = member.node->kv().catalog().change({}, "default", change);
        EXPECT_TRUE(world().block_on(*member.host, std::move(changing)).ok());
        world().run_for(seconds(1));
    }

    // Repeats the commands, with a number in the place of each '#'.
    static std::string numbered(std::string_view commands, int count) {
        std::string all;
        for (int i = 0; i < count; ++i) {
            for (const char letter : commands) {
                all += letter == '#' ? std::to_string(i) : std::string(1, letter);
            }
        }
        return all;
    }
    std::uint64_t used_bytes() {
        world().run_for(seconds(1));
        kv::Kv& kv = leader().node->kv();
        return kv::cache_totals(*kv.keyspaces().default_keyspace(), kv.host().statistics()).bytes;
    }

    const std::string value_ = std::string(110, 'v');
};

TEST_F(RedisQuota, APipelinePassesTheLimitByOneWriteAtMost) {
    const RedisTexts writes{"SET k# " + value_,
                            "SET k# " + value_ + " EX 1000",
                            "MSET k# " + value_,
                            "APPEND k " + value_,
                            "SETRANGE k# 110 v",
                            "INCR k#",
                            "COPY a k#",
                            "HSET k# f " + value_,
                            "RPUSH k " + value_};
    for (const Member* const member : {&leader(), &follower()}) {
        for (const std::string& write : writes) {
            SCOPED_TRACE(write.substr(0, 16));
            const auto client = connect(*member);
            ask(*client, "FLUSHDB;", 1);
            ask(*client, "SET a old;", 1);
            world().run_for(seconds(1));

            const RedisTexts replies = ask(*client, numbered(write + ";", 500), 500);

            const auto is_done = [](const std::string& reply) {
                return !reply.starts_with('-');
            };
            const auto refused = std::ranges::find_if_not(replies, is_done);
            EXPECT_THAT(RedisTexts(refused, replies.end()), Each(StartsWith("-OOM ")));
            const std::uint64_t used = used_bytes();
            EXPECT_GT(used, kLimit);
            EXPECT_LT(used, kLimit + 400);
        }
    }
}

TEST_F(RedisQuota, WritesThatAddNothingShareACommitRightBelowTheLimit) {
    const auto client = connect(leader());
    ask(*client, "SET k " + value_ + ";", 1);
    const std::string filler(kLimit - used_bytes() - 100, 'v');
    ask(*client, "SET f " + filler + ";", 1);
    for (const auto& member : fleet().members()) {
        delay(*member, leader(), milliseconds(20));
    }
    const MonotonicTime began = world().now();

    EXPECT_THAT(ask(*client, numbered("SET k " + value_ + ";", 500), 500), Each("+OK"));

    EXPECT_LT(world().now() - began, milliseconds(200));
}

TEST_F(RedisCluster, APipelineOfReadsWaitsForOneBarrier) {
    constexpr Duration kRoundTrip = milliseconds(40);
    for (const auto& from : fleet().members()) {
        for (const auto& to : fleet().members()) {
            delay(*from, *to, kRoundTrip / 2);
        }
    }
    for (const Member* const member : {&leader(), &follower()}) {
        const auto client = connect(*member);
        const MonotonicTime began = world().now();

        const RedisTexts replies = ask(*client, redis_times(100, "GET a;MGET a a;"), 300);

        EXPECT_EQ(replies, RedisTexts(300, "old"));
        EXPECT_GE(world().now() - began, kRoundTrip);
        EXPECT_LT(world().now() - began, 2 * kRoundTrip);
    }
}

TEST_F(RedisCluster, WithoutAMajorityAMultiOfReadsFailsAsSoonAsARead) {
    ask(*connect(leader()), "HSET h f v;", 1);
    for (const bool is_leader : {true, false}) {
        for (const std::string read : {"GET a;",
                                       "HGET h f;",
                                       "GET a;HGET h f;",
                                       "PING;GET a;TIME;",
                                       "EVAL_RO return(1) 1 a;"}) {
            SCOPED_TRACE(read + (is_leader ? " on the leader" : " on a follower"));
            const Member& lonely = is_leader ? leader() : follower();
            const auto client = connect(lonely);
            const auto count = static_cast<std::size_t>(std::ranges::count(read, ';'));
            ask(*client, "MULTI;" + read, count + 1);
            cut_off(lonely);
            const MonotonicTime began = world().now();

            const RedisTexts replies = ask(*client, "EXEC;", 1);

            EXPECT_LT(world().now() - began, milliseconds(3500)) << replies.at(0);
            EXPECT_THAT(replies, ElementsAre(StartsWith("-")));
            EXPECT_THAT(replies, Each(Not(HasSubstr("unknown"))));
            world().heal_all();
            world().run_for(seconds(20));
        }
    }
}

TEST_F(RedisCluster, AConnectionGoesOnWhileItsFailedMultisOfReadsAreUnderWay) {
    const Member& lonely = follower();
    const auto client = connect(lonely);
    cut_off(lonely);
    const MonotonicTime began = world().now();

    RedisTexts replies = ask(*client, redis_times(2, "MULTI;GET a;EXEC;MULTI;HGET h f;EXEC;"), 12);

    EXPECT_LT(world().now() - began, milliseconds(3500));
    std::erase_if(replies, [](const std::string& reply) { return reply.starts_with('+'); });
    EXPECT_THAT(replies,
                ElementsAre(StartsWith("-"), StartsWith("-"), StartsWith("-"), StartsWith("-")));
    world().heal_all();
    EXPECT_THAT(ask(*client, "HSET h f v;GET a;", 2), ElementsAre(":1", "old"));
    world().run_for(seconds(20));
    EXPECT_EQ(client->received(), "");
}

TEST_F(RedisCluster, APipelineOfMessagesWaitsForOneRoundTrip) {
    constexpr Duration kRoundTrip = milliseconds(40);
    Member& near = fleet().at(0);
    Member& far = fleet().at(1);
    delay(near, far, kRoundTrip / 2);
    delay(far, near, kRoundTrip / 2);
    const auto publisher = connect(near);
    const auto subscriber = connect(far);
    ask(*subscriber, "SUBSCRIBE c;", 3);
    const MonotonicTime began = world().now();

    const RedisTexts replies = ask(*publisher, redis_times(300, "PUBLISH c m;"), 300);

    EXPECT_EQ(replies, RedisTexts(300, ":1"));
    EXPECT_LT(world().now() - began, 2 * kRoundTrip);
    EXPECT_EQ(wait_for_replies(*subscriber, 900).size(), 900U);
}

TEST_F(RedisCluster, PublishWaitsOnceAndBrieflyForAPausedNode) {
    const auto publisher = connect(fleet().at(0));
    world().pause(*fleet().at(1).host);
    const MonotonicTime began = world().now();

    for (int i = 0; i < 5; ++i) {
        EXPECT_THAT(ask(*publisher, "PUBLISH c m;", 1), ElementsAre(":0"));
    }

    EXPECT_GE(world().now() - began, milliseconds(100));
    EXPECT_LT(world().now() - began, milliseconds(150));
    world().resume(*fleet().at(1).host);
}

TEST_F(RedisCluster, AReadThatArrivesDuringABarrierSeesAWriteThatWasAcknowledgedMeanwhile) {
    EXPECT_EQ(read_behind_a_barrier_and_a_write(), "new");
}

#ifdef KVSTORE_PLANTED_BUGS
TEST_F(RedisCluster, ABarrierThatServesALaterReadIsCaught) {
    const ScopedPlantedBug planted(bugs::kRespReusesReadBarrier);

    EXPECT_EQ(read_behind_a_barrier_and_a_write(), "old");
}

TEST_F(RedisCluster, ABarrierThatOutlastsAnotherReadIsCaught) {
    const ScopedPlantedBug planted(bugs::kKvRoundOutlastsExpiry);

    EXPECT_THAT(read_while_a_key_expires(), ElementsAre("v", "$-1", "v"));
}
#endif

TEST_F(RedisCluster, AKeyThatAPipelineHasSeenExpiredDoesNotComeBack) {
    EXPECT_THAT(read_while_a_key_expires(), ElementsAre("$-1", "$-1", "$-1"));
}

// The clocks differ by too little for any node to be corrected.
TEST_F(RedisCluster, NoReplicaReturnsAKeyOrFieldThatAnotherHasReportedAsExpired) {
    const std::string large(10'000, 'x');
    const std::array<std::pair<std::string, std::string>, 4> cases{{
        {"SET k v PX 100;", "GET k;"},
        {"HSET k f v;PEXPIRE k 100;", "HGET k f;"},
        {"HSET k large " + large + " f v;PEXPIRE k 100;", "HGET k f;"},
        {"HSET k other v f v;HPEXPIRE k 100 FIELDS 1 f;", "HGET k f;"},
    }};
    for (const int skew_ms : {15, -15}) {
        follower().host->set_wall_clock_skew(milliseconds(skew_ms));
        world().run_for(seconds(15));
        const std::array clients{connect(leader()), connect(follower())};
        for (const auto& [write, read] : cases) {
            ask(*clients[0], "DEL k;" + write, 1 + parts_ending_with(write, ";").size());
            RedisTexts replies;
            for (const MonotonicTime end = world().now() + milliseconds(150);
                 world().now() < end;) {
                replies.push_back(ask(*clients.at(replies.size() % 2), read, 1).front());
            }

            replies.erase(std::unique(replies.begin(), replies.end()), replies.end());
            EXPECT_THAT(replies, ElementsAre("v", "$-1")) << write.substr(0, 20) << skew_ms;
        }
    }
}

// The follower gets its confirmation after the old deadline, and the renewal later still.
TEST_F(RedisCluster, AKeyOrFieldThatIsRenewedDuringAReadDoesNotExpire) {
    const auto reader = connect(follower());
    const auto writer = connect(leader());
    ask(*writer, "SET k v PX 150;HSET h f v;HPEXPIRE h 150 FIELDS 1 f;", 3);
    ASSERT_THAT(ask(*reader, "HGET h f;", 1), ElementsAre("v"));
    delay(leader(), follower(), milliseconds(200));

    reader->send(redis_arrays("HGET h f;HLEN h;HGETALL h;GET k;"));
    world().run_for(milliseconds(50));
    ASSERT_THAT(ask(*writer, "PERSIST k;HPERSIST h FIELDS 1 f;", 2), ElementsAre(":1", ":1"));

    world().run_for(seconds(2));
    EXPECT_THAT(redis_replies(reader->take()), ElementsAre("v", ":1", "f", "v", "v"));
}

// Each reply shows the state from before the write, and so must count from a moment before it.
TEST_F(RedisCluster, ARemainingTimeCountsFromAMomentAtWhichItsRecordWasCurrent) {
    const auto writer = connect(leader());
    const auto reader = connect(follower());
    const auto transaction = connect(follower());
    ask(*writer, "SET k v PX 5000;HSET h f v;HPEXPIRE h 5000 FIELDS 1 f;", 3);
    world().run_for(milliseconds(20));
    const int left = std::stoi(ask(*reader, "PTTL k;", 1).front().substr(1));
    delay(leader(), follower(), milliseconds(200));

    reader->send(redis_arrays("PTTL k;HPTTL h FIELDS 1 f;"));
    transaction->send(redis_arrays("MULTI;PTTL k;EXEC;"));
    world().run_for(milliseconds(50));
    ASSERT_THAT(ask(*writer, "PERSIST k;HPERSIST h FIELDS 1 f;", 2), ElementsAre(":1", ":1"));

    RedisTexts replies = wait_for_replies(*reader, 2);
    replies.push_back(wait_for_replies(*transaction, 3).back());
    for (const std::string& reply : replies) {
        EXPECT_NEAR(std::stoi(reply.substr(1)), left, 50);
    }
}

TEST_F(RedisCluster, ARemainingTimeDoesNotExceedTheOneThatWasSetDuringTheRead) {
    const auto writer = connect(leader());
    const auto reader = connect(follower());
    delay(follower(), leader(), milliseconds(200));

    reader->send(redis_arrays("PTTL k;"));
    world().run_for(milliseconds(100));
    ask(*writer, "SET k v PX 5000;", 1);

    const int left = std::stoi(wait_for_replies(*reader, 1).front().substr(1));
    EXPECT_THAT(left, ::testing::AllOf(::testing::Le(5000), ::testing::Ge(4950)));
}

// Five nodes, of which one has no replica of database 0, and a slow link to one that has.
class RedisWithoutAReplica : public RedisCluster {
protected:
    RedisWithoutAReplica() : RedisCluster(5) {
        Member* slow = nullptr;
        for (const auto& member : fleet().members()) {
            if (!member->node->kv().keyspaces().default_keyspace()->group().has_replica()) {
                stranger_ = member.get();
            } else if (!leads(*member)) {
                slow = member.get();
            }
        }
        for (const auto& member : fleet().members()) {
            delay(*member, *stranger_, milliseconds(5));
        }
        delay(*stranger_, *slow, milliseconds(30));
        // The large field gives the hash pages.
        ask(*connect(leader()),
            "HSET h large " + std::string(10'000, 'x') + " n 0;SET n 0;RPUSH l n;",
            3);
    }

    Member* stranger_ = nullptr;
};

TEST_F(RedisWithoutAReplica, PipelinedReadsOfAShardNeverGoBackInTime) {
    constexpr std::size_t kRounds = 40;
    constexpr std::size_t kSteps = 12;
    const auto writer = connect(leader());
    const auto reader = connect(*stranger_);
    const std::array<std::string_view, 5> reads{
        "HGET h n;", "HGET h n;", "GET n;", "MGET n n;", "SORT_RO l BY nosort GET *;"};
    Random random(7);
    int newest = 0;
    for (std::size_t round = 0; round < kRounds; ++round) {
        std::size_t reply_count = 0;
        for (std::size_t step = 0; step < 10 * kSteps; ++step) {
            if (step < kSteps) {
                const std::size_t choice = random.next() % (2 + (round % 4));
                reader->send(redis_arrays(reads.at(choice)));
                reply_count += choice == 3 ? 2 : 1;
            }
            writer->send(redis_arrays("MULTI;INCR n;HINCRBY h n 1;EXEC;"));
            world().run_for(milliseconds(2));
        }

        for (const std::string& reply : wait_for_replies(*reader, reply_count)) {
            ASSERT_GE(std::stoi(reply), newest) << "in round " << round;
            newest = std::stoi(reply);
        }
    }
    EXPECT_GT(newest, 1000);
}

TEST_F(RedisWithoutAReplica, ReadsBehindAWriteOrOfSeveralShardsNeverGoBackInTime) {
    kv::Kv& kv = stranger_->node->kv();
    auto creation = kv.catalog().create({}, "redis/1", kv.options().defaults, {"p"});
    ASSERT_TRUE(world().block_on(*stranger_->host, std::move(creation)).ok());
    world().run_for(seconds(10));
    const auto writer = connect(leader());
    ask(*writer, "SELECT 1;ZADD a 0 0 0 " + std::string(10'000, 'x') + ";ZADD z 0 0;SET n 0;", 4);
    // Each shows the counter. ZINTER also returns the member 0.
    const std::array<std::string_view, 4> reads{
        "ZSCORE a 0;", "GET n;", "MGET n n;", "ZINTER 2 a z WITHSCORES;"};
    Random random(7);
    int newest = 0;
    for (std::size_t round = 0; round < 60; ++round) {
        const auto reader = connect(fleet().at(round % fleet().size()));
        ask(*reader, "SELECT 1;", 1);
        std::string pipeline = round % 2 == 0 ? "SET b 1;" : "PING;";
        std::size_t reply_count = 1;
        for (std::size_t step = 0; step < 6; ++step) {
            const std::size_t choice = random.next() % reads.size();
            pipeline += reads.at(choice);
            reply_count += choice >= 2 ? 2 : 1;
        }
        reader->send(redis_arrays(pipeline));
        for (std::size_t step = 0; step < 50; ++step) {
            writer->send(redis_arrays("MULTI;INCR n;ZINCRBY a 1 0;EXEC;"));
            world().run_for(milliseconds(2));
        }

        for (const std::string& reply : wait_for_replies(*reader, reply_count)) {
            if (reply != "0" && !reply.starts_with('+')) {
                ASSERT_GE(std::stoi(reply), newest) << pipeline << " in round " << round;
                newest = std::stoi(reply);
            }
        }
    }
    EXPECT_GT(newest, 1000);
}

TEST_F(RedisWithoutAReplica, ReadsOfStringsAndPagedHashesShareTheirRoundTrips) {
    const auto reader = connect(*stranger_);
    const MonotonicTime began = world().now();

    EXPECT_THAT(ask(*reader, redis_times(100, "HGET h n;GET n;"), 200), Each("0"));
    EXPECT_LT(world().now() - began, milliseconds(150));
}

TEST_F(RedisCluster, WithoutAMajorityThePipelineDoesNotWaitForEachShardInTurn) {
    Member& lonely = fleet().at(0);
    kv::Kv& kv = lonely.node->kv();
    std::vector<Bytes> split_at{"b", "c", "d", "e"};
    auto creation = kv.catalog().create({}, "redis/1", kv.options().defaults, std::move(split_at));
    ASSERT_TRUE(world().block_on(*lonely.host, std::move(creation)).ok());
    const auto client = connect(lonely);
    const std::string reads = "GET a;PING;GET b;PING;GET c;PING;GET d;PING;GET e;PING;";
    ASSERT_THAT(ask(*client, "SELECT 1;" + reads, 11), Each(Not(StartsWith("-"))));
    cut_off(lonely);
    const MonotonicTime began = world().now();

    const RedisTexts replies = ask(*client, reads, 10);

    EXPECT_EQ(std::ranges::count(replies, "+PONG"), 5);
    EXPECT_LT(world().now() - began, seconds(7));  // two timeouts
}

TEST_F(RedisCluster, AFollowerShowsAConnectionItsOwnWritesAndNoLaterOnes) {
    const auto client = connect(follower());
    std::string before = "old";
    for (int round = 1; round <= 10; ++round) {
        const std::string set = std::to_string(10 * round);
        const std::string sum = std::to_string((10 * round) + 2);

        const RedisTexts replies =
            ask(*client,
                "GET a;SET a " + set + ";MGET a a;GET a;INCR a;INCR a;GET a;SELECT 0;GET a;",
                10);

        const std::string first_sum = ":" + std::to_string((10 * round) + 1);
        const RedisTexts expected{
            before, "+OK", set, set, set, first_sum, ":" + sum, sum, "+OK", sum};
        ASSERT_EQ(replies, expected);
        before = sum;
    }
}

TEST_F(RedisCluster, ReadsOfSeveralShardsSeeTheWritesOfAnotherNode) {
    Member& first = fleet().at(0);
    std::vector<Bytes> split_at{"g", "t"};
    kv::Kv& kv = first.node->kv();
    const auto made = world().block_on(
        *first.host,
        kv.catalog().create({}, "redis/1", kv.options().defaults, std::move(split_at)));
    ASSERT_TRUE(made.ok()) << made.status().to_string();
    std::vector<std::unique_ptr<RawClient>> clients;
    for (const auto& member : fleet().members()) {
        clients.push_back(connect(*member));
        ASSERT_THAT(ask(*clients.back(), "SELECT 1;", 1), ElementsAre("+OK"));
    }
    until([&] {
        return std::ranges::all_of((*made)->shards(), [](const kv::ShardHandle& shard) {
            return shard->group().facts().level == kNewestLevel;
        });
    });

    for (std::size_t round = 0; round < 9; ++round) {
        const std::string value = std::to_string(round);
        std::string writes;
        for (const char* key : {"a", "b", "m", "z"}) {
            writes.append("SET ").append(key).append(" ").append(value).append(";");
        }
        ASSERT_EQ(ask(*clients[round % 3], writes, 4), RedisTexts(4, "+OK"));

        // The last shard is first named beyond the requests that are parsed together.
        const std::string reads = redis_times(10, "GET a;GET m;") + "GET z;GET b;MGET a z;";
        ASSERT_EQ(ask(*clients[(round + 1) % 3], reads, 24), RedisTexts(24, value));
    }
}

// The parameter is whether the node leads.
class RedisWithoutAMajority : public RedisCluster, public ::testing::WithParamInterface<bool> {};

TEST_P(RedisWithoutAMajority, AllReadsThatHaveArrivedFailAfterOneTimeout) {
    constexpr Duration kReadTimeout = seconds(3);
    const Member& lonely = GetParam() ? leader() : follower();
    const auto client = connect(lonely);
    cut_off(lonely);
    const MonotonicTime began = world().now();

    const RedisTexts replies = ask(*client, redis_times(15, "GET a;MGET a b;EXISTS a;TTL b;"), 60);

    EXPECT_EQ(replies.size(), 60U);
    EXPECT_THAT(replies, Each(StartsWith("-ERR no majority")));
    EXPECT_GE(world().now() - began, kReadTimeout);
    EXPECT_LT(world().now() - began, kReadTimeout + seconds(1));
}

INSTANTIATE_TEST_SUITE_P(Leads, RedisWithoutAMajority, ::testing::Bool());

TEST_F(RedisCluster, ADeposedLeaderServesNoStaleValue) {
    Member& deposed = leader();
    const auto client = connect(deposed);
    ASSERT_THAT(ask(*client, "GET a;GET a;", 2), ElementsAre("old", "old"));
    cut_off(deposed);
    world().pause(*deposed.host);
    ASSERT_THAT(ask(*connect(leader(&deposed)), "SET a new;", 1), ElementsAre("+OK"));
    ASSERT_TRUE(leads(deposed));

    client->send(redis_arrays("GET a;GET a;MGET a a;"));
    world().run_for(milliseconds(10));
    world().resume(*deposed.host);

    EXPECT_THAT(wait_for_replies(*client, 3), Each(StartsWith("-ERR ")));
    world().heal_all();
    RedisTexts replies{"-ERR"};
    for (int tries = 0; tries < 10 && replies.front().starts_with("-ERR"); ++tries) {
        replies = ask(*client, "GET a;", 1);
        ASSERT_EQ(replies.size(), 1U);
    }
    EXPECT_THAT(replies, ElementsAre("new"));
}

// ---- programs ----

// Spaces separate arguments, so scripts use tabs.
constexpr std::string_view kScriptThatReadsA = "EVAL return(redis.call('GET','a')) 0;";

class RedisPrograms : public RedisCluster {
protected:
    // The follower's batch is committed, but the leader is gone before its reply arrives.
    // Returns: the reply to the increment, and the field afterwards.
    RedisTexts increment_with_a_lost_reply() {
        Member& old_leader = leader();
        Member& sender = follower();
        const auto client = connect(sender);
        delay(old_leader, sender, seconds(60));

        client->send(redis_arrays("HINCRBY h f 1;"));
        world().run_for(milliseconds(100));
        EXPECT_THAT(ask(*connect(old_leader), "HGET h f;", 1), ElementsAre("1"));
        cut_off(old_leader);

        return ask(*client, "HGET h f;", 2);
    }

    // Returns: the reply of a leader that cannot reach a majority.
    std::string read_by_script_without_a_majority() {
        const Member& lonely = leader();
        const auto client = connect(lonely);
        EXPECT_THAT(ask(*client, kScriptThatReadsA, 1), ElementsAre("old"));
        cut_off(lonely);
        const RedisTexts replies = ask(*client, kScriptThatReadsA, 1);
        return replies.empty() ? "" : replies.front();
    }

    // Each script runs while the SET before it is not applied yet.
    // Returns: how many scripts have read another value.
    std::size_t count_wrong_reads_of_pending_writes() {
        const auto client = connect(leader());
        ask(*client, kScriptThatReadsA, 1);  // starts the pending table
        std::size_t wrong = 0;
        for (int round = 0; round < 24; ++round) {
            const std::string value = std::to_string(round);
            const RedisTexts replies =
                ask(*client, "SET a " + value + ";" + std::string(kScriptThatReadsA), 2);
            wrong += replies != RedisTexts{"+OK", value} ? 1U : 0U;
            if (round % 5 == 0) {
                ask(*client, "SET b 1;", 1);  // kProgramMispredicts strikes every fourth entry
            }
        }
        return wrong;
    }

    void expect_that_all_nodes_serve() {
        for (const auto& member : fleet().members()) {
            EXPECT_THAT(ask(*connect(*member), "HSET s f v;DEL s;", 2), ElementsAre(":1", ":1"));
        }
    }
};

TEST_F(RedisPrograms, ABatchThatIsRetriedOnANewLeaderRunsOnce) {
    EXPECT_THAT(increment_with_a_lost_reply(), ElementsAre(":1", "1"));
}

// Each round cuts off the source's leader a little later in a MOVE, and then writes the source.
TEST_F(RedisPrograms, MoveLosesNothingWhenALeaderIsLostAtAnyStep) {
    ask(*connect(leader()), "SELECT 1;SET b 1;", 2);
    for (int round = 0; round < 10; ++round) {
        world().run_for(seconds(10));
        const std::string key = "moved" + std::to_string(round);
        const Member& old_leader = leader();
        const Member& sender = follower();
        const auto mover = connect(sender);
        const auto writer = connect(sender);
        ASSERT_THAT(ask(*writer, "SADD " + key + " first;", 1), ElementsAre(":1"));
        delay(old_leader, sender, milliseconds(20));

        mover->send(redis_arrays("MOVE " + key + " 1;"));
        world().run_for(milliseconds(10 * round));
        cut_off(old_leader);
        const RedisTexts late = ask(*writer, "SADD " + key + " late;", 1);
        wait_for_replies(*mover, 1);
        world().heal_all();
        world().run_for(seconds(10));

        const auto find = [&](const std::string& member) {
            std::string test = "SISMEMBER ";
            test.append(key).append(" ").append(member).append(";");
            return ask(*connect(sender), std::string(test).append("SELECT 1;").append(test), 3);
        };
        EXPECT_THAT(find("first"), Contains(":1")) << round;
        if (late == RedisTexts{":1"}) {
            EXPECT_THAT(find("late"), Contains(":1")) << round;
        }
    }
}

TEST_F(RedisPrograms, ABlockedClientOutlivesItsLeader) {
    Member& old_leader = leader();
    const auto client = connect(follower());
    client->send(redis_arrays("BLPOP jobs 0;"));
    world().run_for(seconds(2));

    cut_off(old_leader);
    EXPECT_THAT(ask(*connect(leader(&old_leader)), "RPUSH jobs one;", 1), ElementsAre(":1"));

    EXPECT_THAT(wait_for_replies(*client, 2), ElementsAre("jobs", "one"));
}

TEST_F(RedisPrograms, ABlockingPopWhoseLeaderIsLostBeforeItsReplyDeliversOneElement) {
    Member& old_leader = leader();
    Member& sender = follower();
    const auto client = connect(sender);
    const auto producer = connect(old_leader);
    ask(*producer, "RPUSH jobs one two;", 1);
    delay(old_leader, sender, seconds(60));

    client->send(redis_arrays("BLPOP jobs 0.01;"));
    world().run_for(milliseconds(100));
    EXPECT_THAT(ask(*producer, "LLEN jobs;", 1), ElementsAre(":1"));
    cut_off(old_leader);

    EXPECT_THAT(ask(*client, "LLEN jobs;", 3), ElementsAre("jobs", "one", ":1"));
}

TEST_F(RedisPrograms, LargeElementsReachTheirClientWhenTheLeaderIsLostBeforeItsReply) {
    const std::string job(400'000, 'j');
    Member& old_leader = leader();
    Member& sender = follower();
    const auto client = connect(sender);
    const auto producer = connect(old_leader);
    ask(*producer, "RPUSH jobs " + job + " " + job + ";", 1);
    delay(old_leader, sender, seconds(60));

    client->send(redis_arrays("LPOP jobs;LPOP jobs;"));
    world().run_for(milliseconds(100));
    EXPECT_THAT(ask(*producer, "LLEN jobs;", 1), Not(ElementsAre(":2")));
    cut_off(old_leader);

    EXPECT_TRUE(wait_for_replies(*client, 2) == RedisTexts(2, job));
}

TEST_F(RedisPrograms, PopsKeepTheirElementsWhenOtherClientsHaveFilledTheTableOfRequests) {
    const std::string job(2'000, 'j');
    Member& old_leader = leader();
    Member& sender = follower();
    const auto plain = connect(sender);
    const auto with_id = connect(sender);
    const auto other = connect(old_leader);
    ask(*other, "RPUSH jobs " + job + " " + job + ";SETRANGE large 120000 x;", 2);
    for (int i = 0; i < 290; ++i) {
        ask(*other, "CLIENT REQUEST " + std::to_string(i) + ";SET large x NX GET;", 2);
    }
    delay(old_leader, sender, seconds(60));

    plain->send(redis_arrays("LPOP jobs;"));
    world().run_for(milliseconds(50));
    with_id->send(redis_arrays("CLIENT REQUEST pop;LPOP jobs;"));
    world().run_for(milliseconds(50));
    EXPECT_THAT(ask(*other, "LLEN jobs;", 1), ElementsAre(":0"));
    cut_off(old_leader);

    EXPECT_THAT(wait_for_replies(*plain, 1), ElementsAre(job));
    EXPECT_THAT(wait_for_replies(*with_id, 2), ElementsAre("+OK", job));
}

TEST_F(RedisPrograms, ALargeReplyIsReleasedOnceItIsDelivered) {
    const auto client = connect(follower());
    ask(*client, "RPUSH jobs " + std::string(400'000, 'j') + ";", 1);
    ask(*client, "LPOP jobs;", 1);
    world().run_for(milliseconds(100));

    replication::Group& group = leader().node->kv().keyspaces().default_keyspace()->group();
    constexpr std::size_t kNearlyAllRoom = (48U << 20U) - 100'000;
    EXPECT_FALSE(group.ledger()->node_requests.empty());
    EXPECT_TRUE(group.ledger()->node_requests.check_room({}, kNearlyAllRoom, group.now_ms()).ok());
}

TEST_F(RedisPrograms, APopThatWaitsForALeaderTakesNothingAfterItsClientHasLeft) {
    Member& lonely = follower();
    const auto producer = connect(leader());
    ask(*producer, "RPUSH jobs one;", 1);
    cut_off(lonely);
    world().run_for(seconds(10));

    const auto client = connect(lonely);
    client->send(redis_arrays("BLPOP jobs 0;"));
    world().run_for(milliseconds(100));
    client->close();
    world().run_for(milliseconds(100));
    world().heal_all();
    world().run_for(seconds(20));

    EXPECT_THAT(ask(*connect(lonely), "LLEN jobs;", 1), ElementsAre(":1"));
}

TEST_F(RedisPrograms, AScriptThatOnlyReadsNeedsAMajority) {
    EXPECT_THAT(read_by_script_without_a_majority(), StartsWith("-"));
}

TEST_F(RedisPrograms, AScriptSeesWritesThatAreNotAppliedYet) {
    EXPECT_EQ(count_wrong_reads_of_pending_writes(), 0U);
}

TEST_F(RedisPrograms, AWatchedKeyAboveTheLimitLeavesTheShardUsable) {
    const auto client = connect(leader());
    ask(*client, "WATCH " + std::string(mvcc::kKeyBytesMax + 1, 'k') + ";", 1);

    ask(*client, "MULTI;HSET h f v;EXEC;", 3);

    expect_that_all_nodes_serve();
}

TEST_F(RedisPrograms, AProgramThatIsTooLargeFailsAlone) {
    const std::string_view pipeline =
        "RPUSH l e;EVAL for\ti=1,32\tdo\tredis.call('SETRANGE','k'..i,1000000,'x')end 0;RPUSH l e;";

    EXPECT_THAT(ask(*connect(leader()), pipeline, 3), ElementsAre(":1", StartsWith("-"), ":2"));
}

async::Task<Status> propose_in_default(kv::Kv* kv, const mvcc::Command* command) {
    replication::AwaitedProposal proposal(kv->env().scheduler);
    KVSTORE_CO_TRY_OK(kv->keyspaces().default_keyspace()->group().propose(*command, &proposal));
    co_return co_await proposal.done();
}

async::Task<Status> propose_batch(kv::Kv* kv, Bytes batch) {
    const mvcc::Command command{
        .operations = {{.kind = mvcc::OperationKind::kRun, .argument = batch}}};
    co_return co_await propose_in_default(kv, &command);
}

// The write begins to wait for the lock some time after its node has sent the program.
TEST_F(RedisPrograms, AProgramBehindAWriteThatGivesUpAtALockStillRuns) {
    const mvcc::Command lock{.operations = {{.kind = mvcc::OperationKind::kPut, .key = "a"}},
                             .control = mvcc::Control{.step = mvcc::Step::kPrepare,
                                                      .id = {.coordinator = 9, .number = 1},
                                                      .deciding = ShardId(99),
                                                      .timeout_ms = 60'000}};
    Member& first = leader();
    ASSERT_TRUE(world().block_on(*first.host, propose_in_default(&first.node->kv(), &lock)).ok());
    delay(follower(), first, milliseconds(150));

    EXPECT_THAT(ask(*connect(follower()), "SET a 1;RPUSH l e;", 2),
                ElementsAre(StartsWith("-TRYAGAIN"), ":1"));
}

TEST_F(RedisPrograms, ALeaderAnswersEveryDamagedBatch) {
    using std::string_view_literals::operator""sv;
    Bytes valid;
    put_length_prefixed(valid, "\0\0\4\4HSET\1h\1f\1v"sv);
    put_length_prefixed(valid, "\2\0\1\1w\0\3\4SADD\1m\1x\3\4EVAL\11return(1)\0010"sv);
    Member& member = leader();
    ASSERT_TRUE(world().block_on(*member.host, propose_batch(&member.node->kv(), valid)).ok());
    ASSERT_THAT(ask(*connect(member), "HGET h f;SCARD m;", 2), ElementsAre("v", ":1"));
    Random random(1);

    for (int round = 0; round < 300; ++round) {
        Bytes batch = valid;
        batch[random.below(batch.size())] = static_cast<char>(random.below(round % 2 ? 16 : 256));
        batch.resize(random.chance(1, 4) ? random.below(batch.size()) : batch.size());
        const Status ran = world().block_on(*member.host, propose_batch(&member.node->kv(), batch));
        EXPECT_TRUE(ran.ok() || ran.code() == Code::kInvalidArgument) << ran.to_string();
    }

    expect_that_all_nodes_serve();
}

#if defined(KVSTORE_PLANTED_BUGS)

TEST_F(RedisPrograms, ARetryUnderANewNumberIsCaught) {
    const ScopedPlantedBug planted(bugs::kProgramRetriesUnnumbered);

    EXPECT_THAT(increment_with_a_lost_reply(), ElementsAre(":2", "2"));
}

TEST_F(RedisPrograms, AnUnconfirmedReadIsCaught) {
    const ScopedPlantedBug planted(bugs::kProgramReadsUnconfirmed);

    EXPECT_EQ(read_by_script_without_a_majority(), "old");
}

TEST_F(RedisPrograms, AReadPastThePendingTableIsCaught) {
    const ScopedPlantedBug planted(bugs::kProgramIgnoresPending);

    EXPECT_GT(count_wrong_reads_of_pending_writes(), 0U);
}

TEST_F(RedisPrograms, AWrongPendingTableIsHarmless) {
    const ScopedPlantedBug planted(bugs::kProgramMispredicts);

    EXPECT_EQ(count_wrong_reads_of_pending_writes(), 0U);
}

#endif

}  // namespace
}  // namespace kvstore::simulation

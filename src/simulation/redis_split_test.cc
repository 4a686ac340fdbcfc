// Redis pipelines on whole nodes while a shard splits: each command is applied once, and in order.
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "frontend/resp/planted_bugs.h"
#include "kv/planted_bugs.h"
#include "simulation/testing/redis_cluster_fixture.h"

namespace kvstore::simulation {
namespace {

using ::testing::AnyOf;
using ::testing::Each;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::Not;
using ::testing::StartsWith;

// Database 1 may split, and its key "a" holds "0".
class RedisSplit : public RedisCluster {
protected:
    explicit RedisSplit(std::uint32_t node_count = 3) : RedisCluster(node_count) {
        kv::Kv& kv = fleet().at(0).node->kv();
        const kv::KeyspaceOptions options{.splits = true};
        EXPECT_TRUE(
            world()
                .block_on(*fleet().at(0).host, kv.catalog().create({}, "redis/1", options, {}))
                .ok());
        world().run_for(seconds(10));
        EXPECT_THAT(ask(*connect(fleet().at(0)), "SELECT 1;SET a 0;", 2), Each("+OK"));
        world().run_for(seconds(1));
    }

    static kv::KeyspaceHandle keyspace_of(Member& member) {
        return member.node->kv().keyspaces().find("redis/1");
    }
    static async::Task<void> split_in_the_middle(Member* member) {
        kv::Resharder& resharder = member->node->kv().catalog().resharder();
        static_cast<void>(
            co_await resharder.split_at(keyspace_of(*member), "m", async::Deadline::never()));
    }

    static async::Task<void> drop_keyspace(Member* member) {
        const Status dropped = co_await member->node->kv().catalog().drop({}, "redis/1");
        EXPECT_TRUE(dropped.ok()) << dropped.to_string();
    }

    struct Loss {
        bool is_of_reply = false;  // otherwise of the request
        Duration outage = seconds(2);
    };

    // A slow node makes a split wait for its drain. Meanwhile, `after` the split's mark, a follower
    // gets the command. It loses one direction of its link to the leader, and then all links for a
    // while. Returns: the connection, which waits for the reply.
    std::unique_ptr<RawClient> send_in_doubt(std::string_view command, Loss loss, Duration after) {
        Member& driver = leader_of_first_shard();
        Member& sender = fleet().at(driver.number.value() % fleet().size());
        const Member& slow = fleet().at(sender.number.value() % fleet().size());
        auto client = connect(sender);
        ask(*client, "SELECT 1;", 1);
        delay(slow, driver, milliseconds(100));
        driver.host->spawn(split_in_the_middle(&driver));
        until([&] { return keyspace_of(sender)->shards().front()->is_closing(); });
        world().run_for(after);
        const Member& from = loss.is_of_reply ? driver : sender;
        const Member& to = loss.is_of_reply ? sender : driver;
        delay(from, to, seconds(60));
        client->send(redis_arrays(command));
        world().run_for(milliseconds(300));
        cut_off(sender);
        world().run_for(loss.outage);
        delay(from, to, milliseconds(1));
        delay(slow, driver, milliseconds(1));
        world().heal_all();
        return client;
    }
    void merge_again() {
        world().run_for(seconds(10));
        Member& member = fleet().at(0);
        kv::Resharder& resharder = member.node->kv().catalog().resharder();
        if (keyspace_of(member)->shards().size() == 2) {
            auto merge = resharder.merge_at(keyspace_of(member), "m", async::Deadline::never());
            EXPECT_TRUE(world().block_on(*member.host, std::move(merge)).ok());
            world().run_for(seconds(10));
        }
    }
    Member& leader_of_first_shard() {
        const ShardId first = keyspace_of(fleet().at(0))->shards().front()->id();
        std::size_t at = 0;
        while (!fleet().at(at).node->kv().host().standing(first).is_leader) {
            ++at;
        }
        return fleet().at(at);
    }

    // Sends increments during a split, without waiting for replies. Returns: whether they kept order.
    bool increments_keep_their_order() {
        Member& member = fleet().at(0);
        const auto client = connect(member);
        ask(*client, "SELECT 1;", 1);
        member.host->spawn(split_in_the_middle(&member));
        RedisTexts expected;
        for (int after = 0; after < 200;
             after += keyspace_of(member)->shards().size() == 2 ? 1 : 0) {
            client->send(redis_arrays("INCR a;"));
            expected.push_back(":" + std::to_string(expected.size() + 1));
            world().run_for(std::chrono::microseconds(200));
        }
        return wait_for_replies(*client, expected.size()) == expected;
    }

    // A node is cut off before it learns of the close. A session then writes to a child.
    // Returns: whether that node shows the session the value from before.
    bool session_misses_its_write() {
        Member& driver = leader_of_first_shard();
        Member& late = fleet().at(driver.number.value() % fleet().size());
        driver.host->spawn(split_in_the_middle(&driver));
        until([&] { return keyspace_of(driver)->group().facts().is_superseded; });
        cut_off(late);
        until([&] { return keyspace_of(driver)->shards().size() == 2; });
        world().run_for(seconds(5));

        kv::CallContext context{.session = std::make_shared<kv::SessionToken>()};
        const mvcc::Command write{
            .operations = {{.kind = mvcc::OperationKind::kPut, .key = "a", .argument = "1"}}};
        EXPECT_TRUE(
            world()
                .block_on(*driver.host,
                          driver.node->kv().writes().execute(context, keyspace_of(driver), &write))
                .ok());
        context.consistency = kv::Consistency::kEventual;
        const auto read = world().block_on(
            *late.host, late.node->kv().reads().get(context, keyspace_of(late), "a", Revision()));
        return read.ok() && read->value_or(kv::OwnedRecord()).value != "1";
    }
};

TEST_F(RedisSplit, APipelineKeepsItsOrder) {
    EXPECT_TRUE(increments_keep_their_order());
}

// A field of "h" expires every 20 ms, so its reads and those behind them run as programs.
TEST_F(RedisSplit, PipelinedReadsNeverGoBackInTime) {
    for (int round = 0; round < 12; ++round) {
        Member& driver = leader_of_first_shard();
        Member& other = fleet().at(driver.number.value() % fleet().size());
        const auto writer = connect(driver);
        ask(*writer,
            "SELECT 1;INCR z;HSET h f 0;EVAL "
            "for\ti=1,200\tdo\tredis.call('hsetex',KEYS[1],'px',i*20,'fields',1,i,1)end 1 h;",
            4);
        delay(other, driver, milliseconds(1 + (round % 4)));
        const std::string reads =
            redis_times(20,
                        round % 2 == 0 ? "HSCAN h 0 MATCH none COUNT 999;GET z;GET z;"
                                       : "HSCAN h 0 MATCH none COUNT 999;MGET a z;");
        std::vector<std::unique_ptr<RawClient>> readers(40);
        std::ranges::generate(readers, [&] { return connect(other); });
        for (const auto& reader : readers) {
            ask(*reader, "SELECT 1;", 1);
        }
        driver.host->spawn(split_in_the_middle(&driver));
        until([&] { return keyspace_of(other)->shards().front()->is_closing(); });
        for (std::size_t step = 0; step < 2000; ++step) {
            writer->send(redis_arrays("INCR z;"));
            if (step % 5 == 0 && step / 5 < readers.size()) {
                readers[step / 5]->send(redis_arrays(reads));
            }
            world().run_for(std::chrono::microseconds(500));
        }

        for (const auto& reader : readers) {
            RedisTexts counters = wait_for_replies(*reader, 60);
            std::erase(counters, "0");
            ASSERT_THAT(counters, Each(Not(StartsWith("-")))) << round;
            const auto number = [](const std::string& text) {
                return std::stoi(text);
            };
            EXPECT_TRUE(std::ranges::is_sorted(counters, {}, number)) << round;
        }
        merge_again();
    }
}

TEST_F(RedisSplit, APopInDoubtIsAppliedOnceAndGetsItsReply) {
    // After five seconds, only the retry of the batch can tell what became of it.
    for (const Loss loss : {Loss{.is_of_reply = true}, Loss{}, Loss{.outage = seconds(11)}}) {
        for (int round = 0; round < 8; ++round) {
            const std::string key = round % 2 == 0 ? "low" : "upper";
            ask(*connect(fleet().at(0)), "SELECT 1;RPUSH " + key + " one two;", 2);
            const std::string pop = "LPOP " + key + ";";

            const auto client = send_in_doubt(pop, loss, milliseconds(50 * round));

            EXPECT_THAT(ask(*client, pop + pop, 3), ElementsAre("one", "two", "$-1")) << round;
            merge_again();
        }
    }
}

// A split does not wait for a node that is unreachable and has no replica.
class RedisSplitOnFourNodes : public RedisSplit {
protected:
    RedisSplitOnFourNodes() : RedisSplit(4) {}

    Member& stranger() {
        return **std::ranges::find_if(fleet().members(), [](const auto& member) {
            return !keyspace_of(*member)->shards().front()->group().has_replica();
        });
    }
    void split_without(Member& absent) {
        Member& driver = leader_of_first_shard();
        for (int tries = 0; tries < 50 && keyspace_of(driver)->shards().size() == 1; ++tries) {
            world().block_on(*driver.host, split_in_the_middle(&driver));
            world().run_for(milliseconds(100));
        }
        ASSERT_EQ(keyspace_of(driver)->shards().size(), 2U);
        ASSERT_FALSE(keyspace_of(absent)->has_closing_shard());
    }
    // The node without a replica is cut off, and gets `queued` shortly before the split. It gets
    // `later` as soon as it knows the children.
    RedisTexts ask_across_missed_split(const std::string& queued,
                                       const std::string& later,
                                       std::size_t reply_count) {
        Member& absent = stranger();
        const auto client = connect(absent);
        ask(*client, "SELECT 1;SET z 0;", 2);
        cut_off(absent);
        world().run_for(seconds(15));
        client->send(redis_arrays(queued));
        split_without(absent);
        EXPECT_THAT(client->received(), Not(HasSubstr("-")));
        world().heal_all();
        until([&] { return keyspace_of(absent)->shards().size() == 2; });
        return ask(*client, later, reply_count);
    }
    // The replies to `count` increments of each of two keys, in turn.
    static RedisTexts counted_in_turn(std::size_t count) {
        RedisTexts replies;
        for (std::size_t i = 1; i <= count; ++i) {
            replies.insert(replies.end(), 2, ":" + std::to_string(i));
        }
        return replies;
    }
};

TEST_F(RedisSplitOnFourNodes, AStagedReplyComesFromTheChildThatHasItsPages) {
    Member& driver = leader_of_first_shard();
    Member& absent = stranger();
    const auto client = connect(absent);
    ask(*client, "SELECT 1;HSET z f 0;", 2);
    const kv::ShardHandle parent = keyspace_of(driver)->shards().front();
    const Revision before = parent->group().revision();
    client->send(
        redis_arrays("EVAL redis.call('hincrby',KEYS[2],'f',1)return(string.rep('x',9e6)) 2 a z;"));
    until([&] { return parent->group().revision() > before; });
    delay(driver, absent, seconds(60));
    world().run_for(milliseconds(500));

    cut_off(absent);
    split_without(absent);
    delay(driver, absent, milliseconds(1));
    world().heal_all();

    const RedisTexts replies = wait_for_replies(*client, 1);
    ASSERT_EQ(replies.size(), 1U);
    EXPECT_EQ(replies[0].size(), 9'000'000U) << replies[0].substr(0, 200);
    EXPECT_THAT(ask(*client, "HGET z f;", 1), ElementsAre("1"));
}

TEST_F(RedisSplitOnFourNodes, PlainWritesThatMissedTheSplitGoToTheChildrenInOrder) {
    const std::string both = "INCR a;INCR z;";

    EXPECT_EQ(ask_across_missed_split(redis_times(20, both), both, 42), counted_in_turn(21));
}

TEST_F(RedisSplitOnFourNodes, ProgramsThatMissedTheSplitGoToTheChildrenInOrder) {
    const std::string both = "HINCRBY h f 1;HINCRBY y f 1;";

    EXPECT_EQ(ask_across_missed_split(redis_times(20, both), both, 42), counted_in_turn(21));
}

TEST_F(RedisSplitOnFourNodes, CommandsThatMissedTheSplitMaySpanBothChildren) {
    const RedisTexts replies = ask_across_missed_split(
        "MSET a 5 z 7;MULTI;INCR a;INCR z;EXEC;RPUSH l x y;LMOVE l y LEFT LEFT;GET a;"
        "EVAL return(redis.call('incr','z')) 0;MULTI;LPOP l;LPOP y;EXEC;",
        "INCR z;",
        16);

    EXPECT_EQ(replies,
              parts_ending_with(
                  "+OK +OK +QUEUED +QUEUED :6 :8 :2 x 6 :9 +OK +QUEUED +QUEUED y x :10 ", " "));
}

TEST_F(RedisSplitOnFourNodes, CommandsForARemovedParentGoToTheChildrenInOrder) {
    Member& absent = stranger();
    const auto client = connect(absent);
    ask(*client, "SELECT 1;SET z 0;", 2);
    cut_off(absent);
    world().run_for(seconds(15));
    const kv::KeyspaceHandle keyspace = keyspace_of(leader_of_first_shard());
    split_without(absent);
    ASSERT_TRUE(
        world().run_until([&] { return keyspace->closed_shards().empty(); }, seconds(1800)));
    world().run_for(seconds(10));

    client->send(redis_arrays("INCR a;INCR z;HINCRBY h f 2;HINCRBY y f 2;INCRBY a 2;INCRBY z 2;"));
    world().heal_all();

    EXPECT_EQ(wait_for_replies(*client, 6), counted_in_turn(3));
}

TEST_F(RedisSplitOnFourNodes, ACommandInDoubtIsNotCalledFailedOnceItsShardIsRemoved) {
    Member& driver = leader_of_first_shard();
    Member& absent = stranger();
    const kv::KeyspaceHandle keyspace = keyspace_of(driver);
    const auto program = connect(absent);
    const auto plain = connect(absent);
    ask(*program, "SELECT 1;HSET h f 0;", 2);
    ask(*plain, "SELECT 1;SET z 0;", 2);
    delay(driver, absent, seconds(3600));
    program->send(redis_arrays("HINCRBY h f 1;"));
    plain->send(redis_arrays("INCR z;"));
    world().run_for(milliseconds(100));
    world().pause(*absent.host);
    cut_off(absent);
    world().run_for(seconds(15));
    split_without(absent);
    ASSERT_TRUE(
        world().run_until([&] { return keyspace->closed_shards().empty(); }, seconds(1800)));
    world().run_for(seconds(10));

    // The retry still waits for a leader when the node learns that the shard is gone.
    world().resume(*absent.host);
    world().run_for(seconds(9));
    delay(driver, absent, milliseconds(1));
    world().heal_all();

    for (RawClient* const client : {program.get(), plain.get()}) {
        EXPECT_THAT(wait_for_replies(*client, 1),
                    ElementsAre(AnyOf(":1", HasSubstr("outcome unknown"))));
    }
    EXPECT_THAT(ask(*plain, "HGET h f;GET z;", 2), ElementsAre("1", "1"));
}

TEST_F(RedisSplitOnFourNodes, ABlockingPopThatMissedTheSplitWaitsInTheChild) {
    ask(*connect(fleet().at(0)), "SELECT 1;RPUSH y one;", 2);

    EXPECT_THAT(ask_across_missed_split("BLPOP y 0;", "", 2), ElementsAre("y", "one"));
}

TEST_F(RedisSplit, AnIncrementInDoubtIsAppliedOnceAndGetsItsReply) {
    for (const Loss loss : {Loss{.is_of_reply = true}, Loss{}}) {
        for (int round = 0; round < 8; ++round) {
            ask(*connect(fleet().at(0)), "SELECT 1;SET a 0;", 2);

            const auto client = send_in_doubt("INCR a;", loss, milliseconds(50 * round));

            EXPECT_THAT(ask(*client, "GET a;", 2), ElementsAre(":1", "1")) << round;
            merge_again();
        }
    }
}

TEST_F(RedisSplit, WritesDuringADropAreNotToldOfASplit) {
    Member& member = fleet().at(0);
    world().block_on(*member.host, split_in_the_middle(&member));
    world().run_for(seconds(10));
    const auto client = connect(member);
    ask(*client, "SELECT 1;", 1);
    Member& slow = fleet().at(1);
    delay(slow, member, milliseconds(20));
    delay(slow, fleet().at(2), milliseconds(20));
    const kv::KeyspaceHandle keyspace = keyspace_of(member);
    slow.host->spawn(drop_keyspace(&slow));

    std::string received;
    for (int round = 0; round < 1000 && !keyspace->is_dropped(); ++round) {
        client->send(redis_arrays(round % 2 == 0 ? "INCR a;" : "HINCRBY h f 1;"));
        world().run_for(milliseconds(1));
        received += client->take();
    }
    world().run_for(seconds(1));
    received += client->take();

    EXPECT_THAT(received, HasSubstr("was dropped"));
    EXPECT_THAT(received, Not(HasSubstr("split")));
}

TEST_F(RedisSplit, WithoutAMajorityAMultiOfReadsAcrossShardsFailsAsSoonAsARead) {
    Member& lonely = fleet().at(0);
    world().block_on(*lonely.host, split_in_the_middle(&lonely));
    for (const std::string reads : {"GET a;GET z;", "HGET h f;HGET y f;"}) {
        world().run_for(seconds(20));
        const auto client = connect(lonely);
        ask(*client, "SELECT 1;MULTI;" + reads, 4);
        cut_off(lonely);
        const MonotonicTime began = world().now();

        EXPECT_THAT(ask(*client, "EXEC;", 1), ElementsAre(StartsWith("-")));

        EXPECT_LT(world().now() - began, milliseconds(3500)) << reads;
        world().heal_all();
    }
}

TEST_F(RedisSplit, AMultiOfReadsThatHasFailedDoesNotDelayTheNextScript) {
    Member& lonely = fleet().at(0);
    world().block_on(*lonely.host, split_in_the_middle(&lonely));
    world().run_for(seconds(20));
    const auto client = connect(lonely);
    ask(*client, "SELECT 1;MULTI;HGET h f;HGET y f;", 4);
    cut_off(lonely);
    ASSERT_THAT(ask(*client, "EXEC;", 1), ElementsAre(StartsWith("-")));
    const MonotonicTime began = world().now();

    EXPECT_THAT(ask(*client, "EVAL_RO return(1) 2 h y;", 1), ElementsAre(StartsWith("-")));

    EXPECT_LT(world().now() - began, seconds(20));
}

TEST_F(RedisSplit, ANodeWithAnOldMapDoesNotHideASessionsWrite) {
    EXPECT_FALSE(session_misses_its_write());
}

#if defined(KVSTORE_PLANTED_BUGS)

TEST_F(RedisSplit, AWriteThatOvertakesARetryIsCaught) {
    const ScopedPlantedBug planted(bugs::kSplitReordersPipeline);

    EXPECT_FALSE(increments_keep_their_order());
}

TEST_F(RedisSplit, IgnoringASessionsNewerShardsIsCaught) {
    const ScopedPlantedBug planted(bugs::kSplitIgnoresSession);

    EXPECT_TRUE(session_misses_its_write());
}

#endif

}  // namespace
}  // namespace kvstore::simulation

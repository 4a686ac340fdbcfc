// The level of a cluster: who may take part at it, and how it rises.
#include <chrono>
#include <optional>
#include <string>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "cluster/internal/admission.h"
#include "cluster/testing/member_world.h"

namespace kvstore::cluster {
namespace {

using std::chrono::seconds;
using ::testing::AllOf;
using testing::facts_of;
using ::testing::HasSubstr;
using testing::MemberWorld;
using testing::node_record;
using ::testing::Not;
using testing::rows_of;

NodeFacts facts_with(std::uint64_t number, Level newest) {
    NodeFacts facts = facts_of(number);
    facts.protocol_version = newest.value();
    return facts;
}

// ---- the rules, on rows ----

std::shared_ptr<const ClusterView> view_at(Level level) {
    metadata::SystemRows rows = rows_of(5, {node_record(1), node_record(2)}, {});
    ClusterRecord cluster = testing::cluster_record(3);
    cluster.format_version = level.value();
    for (auto& [key, value] : rows.rows) {
        value = key == kClusterKey ? encode_cluster(cluster) : value;
    }
    return ClusterView::build(std::move(rows)).value();
}

TEST(ClusterLevel, IsTheFirstUntilARecordSaysMore) {
    EXPECT_EQ(ClusterView::build({}).value()->level(), kFirstLevel);
    EXPECT_EQ(view_at(kNewestLevel)->level(), kNewestLevel);
}

TEST(ClusterLevel, KeepsOlderProgramsOutAndNewerOnesIn) {
    Callback<Liveness(NodeId)> liveness = [](NodeId) {
        return Liveness::kAlive;
    };
    const auto join = [&](Level cluster, Level newest) {
        return internal::judge_newcomer(*view_at(cluster), facts_with(3, newest), liveness)
            .status();
    };
    const auto announce = [&](Level cluster, Level newest) {
        return internal::judge_announcement(*view_at(cluster), NodeId(2), facts_with(2, newest))
            .status();
    };

    for (const Status& refused :
         {join(kNewestLevel, kFirstLevel), announce(kNewestLevel, kFirstLevel)}) {
        EXPECT_EQ(refused.code(), Code::kInvalidArgument) << "for good, and no removal";
        EXPECT_THAT(std::string(refused.message()),
                    AllOf(HasSubstr("too old"), HasSubstr("start the node with the version")));
    }
    EXPECT_TRUE(join(kNewestLevel, kNewestLevel).ok());
    EXPECT_TRUE(join(kFirstLevel, kFirstLevel).ok());
    EXPECT_TRUE(announce(kFirstLevel, kNewestLevel).ok());
}

TEST(ClusterLevel, ANodeThatGoesBackToAnOlderProgramRestsOnTheLevel) {
    metadata::SystemRows rows = rows_of(5, {node_record(1)}, {});
    NodeRecord newer = node_record(1);
    newer.protocol_version = kNewestLevel.value();
    for (auto& [key, value] : rows.rows) {
        value = key == node_key(NodeId(1)) ? encode_node(newer) : value;
    }
    const auto view = ClusterView::build(std::move(rows)).value();

    const auto back = internal::judge_announcement(*view, NodeId(1), facts_with(1, kFirstLevel));

    ASSERT_TRUE(back.ok());
    ASSERT_EQ(back->transaction.changes().size(), 2U);
    EXPECT_EQ(decode_node(*back->transaction.changes()[0].value)->protocol_version, 1U);
    EXPECT_EQ(back->transaction.changes()[1].key, kClusterKey);
    EXPECT_EQ(back->transaction.changes()[1].expected, back->transaction.changes()[1].value);
}

// ---- on hosts ----

// Three nodes that run programs of the first level.
class ClusterUpgrade : public ::testing::Test {
protected:
    ClusterUpgrade() {
        world_.bootstrap(1);
        world_.add_node();
        world_.add_node();
        KVSTORE_ASSERT(world_.settles(3, 3, seconds(60)));
    }
    void run_newer(std::uint64_t number) {
        world_.program = kNewestLevel;
        world_.crash(number);
        world_.restart(number);
        const bool is_told = world_.world.run_until(
            [&] {
                return world_.truth.metadata().find_node(world_.id(number))->protocol_version ==
                       kNewestLevel.value();
            },
            seconds(20));
        EXPECT_TRUE(is_told) << "a node tells at each start what it understands";
    }
    Result<Upgrade> end(std::uint64_t at = 1) {
        return world_.world.block_on(world_.host(at),
                                     world_.node(at).administration.end_upgrade(seconds(5)));
    }
    Upgrade look(std::uint64_t at = 1) {
        return world_.world.block_on(world_.host(at), world_.node(at).administration.upgrade())
            .value();
    }
    [[nodiscard]] Level level() const {
        return Level(world_.truth.metadata().cluster->format_version);
    }

    MemberWorld world_{1};
};

TEST_F(ClusterUpgrade, IsEndedOnceSomeReplicaOfEachShardHasRisen) {
    for (std::uint64_t number = 1; number <= 3; ++number) {
        run_newer(number);
        world_.truth.levels[world_.id(number)] = {{kSystemShardId, kFirstLevel},
                                                  {ShardId(999), kFirstLevel}};  // dropped
    }

    const std::size_t count = world_.truth.metadata().shards.size();

    EXPECT_EQ(end()->shards_below, count);
    world_.truth.levels[world_.id(3)].front().level = kNewestLevel;
    EXPECT_EQ(look().shards_below, count - 1);
    world_.truth.levels[world_.id(1)] = world_.truth.levels[world_.id(2)] = {};
    world_.truth.levels[world_.id(3)] = {};
    EXPECT_EQ(look().shards_below, count) << "no replica answers";
    world_.truth.levels.erase(world_.id(2));

    EXPECT_TRUE(look().is_ended());
}

TEST_F(ClusterUpgrade, EndsOnlyWhenEveryMemberRunsTheNewVersion) {
    run_newer(1);
    run_newer(2);

    const Status refused = end().status();

    EXPECT_EQ(refused.code(), Code::kConflict);
    EXPECT_THAT(std::string(refused.message()),
                AllOf(HasSubstr("n3 (node 3) runs a program that is too old"),
                      Not(HasSubstr("n1")),
                      Not(HasSubstr("n2"))));
    EXPECT_EQ(level(), kFirstLevel);
    EXPECT_EQ(world_.node(1).marked, kFirstLevel) << "the way back is open";
    EXPECT_EQ(look().next, kNewestLevel);

    run_newer(3);
    EXPECT_TRUE(look().hindrances.empty());
    const auto ended = end(2);

    ASSERT_TRUE(ended.ok()) << ended.status().to_string();
    EXPECT_TRUE(ended->is_ended());
    EXPECT_EQ(level(), kNewestLevel);
    for (const std::uint64_t number : {1U, 2U, 3U}) {
        EXPECT_EQ(world_.node(number).marked, kNewestLevel) << number;
    }
    EXPECT_TRUE(end().ok()) << "asked again, it is so";
}

TEST_F(ClusterUpgrade, DoesNotDenyAnEndThatItCannotReadBack) {
    for (const std::uint64_t number : {1U, 2U, 3U}) {
        run_newer(number);
    }
    world_.truth.on_step = [this] {
        world_.truth.faults.read_fails = level() == kNewestLevel ? 1 : 0;
    };

    const Status told = end().status();

    ASSERT_EQ(level(), kNewestLevel);
    EXPECT_EQ(told.effect(), Effect::kUnknown) << told.to_string();
}

TEST_F(ClusterUpgrade, WaitsForAMemberThatDoesNotAnswer) {
    for (const std::uint64_t number : {1U, 2U, 3U}) {
        run_newer(number);
    }
    world_.crash(3);

    const Status refused = end().status();

    EXPECT_EQ(refused.code(), Code::kConflict);
    EXPECT_THAT(std::string(refused.message()), HasSubstr("n3 (node 3) does not respond"));
    EXPECT_EQ(level(), kFirstLevel);
}

// Where a name is kept for it (`kvstore node add`), taking it in changes no other record.
TEST_F(ClusterUpgrade, BeginsAgainWhenAnOlderProgramIsTakenInMeanwhile) {
    for (const std::uint64_t number : {1U, 2U, 3U}) {
        run_newer(number);
    }
    NodeRecord expected;
    expected.id = NodeId(4);
    expected.name = "n4";
    expected.state = NodeState::kExpected;
    ClusterRecord cluster = *world_.truth.metadata().cluster;
    cluster.next_node_id = NodeId(5);
    world_.truth.put(Bytes(kClusterKey), encode_cluster(cluster));
    world_.truth.put(node_key(expected.id), encode_node(expected));
    std::optional<Status> ended;
    world_.host(1).spawn([](ClusterAdministration* administration,
                            std::optional<Status>* outcome) -> async::Task<void> {
        const auto upgrade = co_await administration->end_upgrade(seconds(5));
        *outcome = upgrade.status();
    }(&world_.node(1).administration, &ended));
    ASSERT_TRUE(
        world_.world.run_until([&] { return world_.node(1).marked == kNewestLevel; }, seconds(10)));
    ASSERT_EQ(level(), kFirstLevel);

    Callback<Liveness(NodeId)> liveness = [](NodeId) {
        return Liveness::kAlive;
    };
    const auto taken = internal::judge_newcomer(
        *ClusterView::build(world_.truth.rows()).value(), facts_with(4, kFirstLevel), liveness);
    ASSERT_TRUE(taken.ok()) << taken.status().to_string();
    ASSERT_TRUE(world_.truth.write(taken->transaction.changes()).ok());
    ASSERT_TRUE(world_.world.run_until([&] { return ended.has_value(); }, seconds(60)));

    EXPECT_EQ(ended->code(), Code::kConflict) << "n4 understands no more than the first level";
    EXPECT_EQ(level(), kFirstLevel);
}

TEST_F(ClusterUpgrade, KeepsOlderNewcomersOutAfterwards) {
    for (const std::uint64_t number : {1U, 2U, 3U}) {
        run_newer(number);
    }
    ASSERT_TRUE(end().ok());
    world_.program = kFirstLevel;

    const Status refused = world_.try_join(world_.add_host(), {1, 2, 3}).status();

    EXPECT_EQ(refused.code(), Code::kInvalidArgument);
    EXPECT_THAT(std::string(refused.message()), HasSubstr("too old"));
}

}  // namespace
}  // namespace kvstore::cluster

#include "admin/monitor/cluster_health.h"

#include <string>
#include <vector>

#include <gmock/gmock.h>

#include <boost/json.hpp>

#include "admin/monitor/events.h"
#include "admin/monitor/health_bodies.h"

namespace kvstore::admin {
namespace {

using ::testing::ElementsAre;

// Nodes in three zones. Shard i has its replicas on three consecutive nodes, and the first leads.
class ClusterHealthTest : public ::testing::Test {
protected:
    void build(std::uint64_t node_count, std::uint64_t shard_count) {
        for (std::uint64_t number = 1; number <= node_count; ++number) {
            MemberHealth& member = members_.emplace_back();
            member.record.id = NodeId(static_cast<NodeId::value_type>(number));
            member.record.name = "n" + std::to_string(number);
            member.record.zone = "zone-" + std::to_string(number % 3);
            member.record.state = cluster::NodeState::kActive;
            member.report = NodeHealth{.version = "1", .disk_bytes = 1ULL << 40U};
            view_.metadata.nodes.push_back(member.record);
        }
        const auto bound = [shard_count](std::uint64_t at) {
            return at % shard_count == 0 ? Bytes() : "key" + std::to_string(100'000 + at);
        };
        for (std::uint64_t at = 0; at < shard_count; ++at) {
            cluster::ShardRecord& record = view_.metadata.shards.emplace_back();
            record.id = ShardId(at + 2);
            record.keyspace = "shop";
            record.range_start = bound(at);
            record.range_end = bound(at + 1);
            for (std::uint64_t replica = 0; replica < 3; ++replica) {
                MemberHealth& member = members_[(at + replica) % node_count];
                record.voters.push_back(member.record.id);
                member.report->replicas.push_back({.shard = record.id,
                                                   .leader = record.voters.front(),
                                                   .bytes = 512U << 20U,
                                                   .reads_per_second = 1000});
            }
        }
        view_.map = *cluster::ShardMap::build(MapVersion(1), view_.metadata.shards);
    }

    void kill(std::size_t number) {
        members_.at(number - 1).liveness = cluster::Liveness::kDead;
        members_.at(number - 1).report.reset();
    }

    std::shared_ptr<const cluster::ClusterView> view() const {
        return std::make_shared<const cluster::ClusterView>(view_);
    }
    ClusterHealth assess() const { return assess_cluster(view(), members_, NodeId(1)); }
    std::string conditions() const {
        const auto map = shard_map_body(assess(), ShardMeasure::kNone);
        return std::string(map.at("keyspaces").at(0).at("conditions").as_string());
    }

    cluster::ClusterView view_;
    std::vector<MemberHealth> members_;
};

TEST_F(ClusterHealthTest, SaysWhatTheClusterCanLose) {
    build(6, 6);
    EXPECT_EQ(assess().summary, "Healthy. 6 nodes in 3 zones; can lose any one zone.");

    members_[1].record.zone = members_[0].record.zone;
    EXPECT_EQ(assess().summary, "Healthy. 6 nodes in 3 zones; can lose any one node.");

    members_[1].report->damaged = {ShardId(2)};
    EXPECT_THAT(assess().summary, ::testing::EndsWith("a node failure can stop shards."));
}

TEST_F(ClusterHealthTest, DoesNotTrustALeaderThatIsDownOrHasNoMajority) {
    build(6, 6);

    kill(3);
    EXPECT_EQ(conditions(), "ddn...");
    EXPECT_EQ(assess().summary, "Degraded. n3 does not respond. Every shard still has a majority.");

    kill(2);
    EXPECT_EQ(conditions(), "uun..d");
    EXPECT_EQ(assess().shards[0].state.leader, NodeId());
    EXPECT_EQ(assess().summary,
              "Unavailable: 2 of 6 shards without a majority. n2 and n3 do not respond.");
}

TEST_F(ClusterHealthTest, TakesANodeThatCannotBeAskedForUp) {
    build(6, 6);
    for (std::size_t at = 1; at < 6; ++at) {
        members_[at].report.reset();
    }

    EXPECT_EQ(conditions(), ".???..");
    EXPECT_EQ(health_body(assess()).at("health"), "healthy");
}

TEST_F(ClusterHealthTest, HidesBoundsThatTheCallerMayNotSee) {
    build(3, 3);

    const std::string text = serialize(shard_list_body(
        assess(), {}, [](const std::string&, ByteView key) { return key == "key100001"; }));

    EXPECT_THAT(text, ::testing::HasSubstr("key100001"));
    EXPECT_THAT(text, ::testing::Not(::testing::HasSubstr("key100002")));
}

TEST_F(ClusterHealthTest, DescribesAHundredNodesAndTenThousandShardsInUnder100Kilobytes) {
    build(100, 10'000);
    const ClusterHealth health = assess();
    const auto may_see = [](const std::string&, ByteView) {
        return true;
    };

    const std::size_t bytes = serialize(health_body(health)).size() +
                              serialize(shard_map_body(health, ShardMeasure::kLoad)).size() +
                              serialize(shard_list_body(health, {.limit = 25}, may_see)).size();

    EXPECT_LT(bytes, 100'000);
}

std::vector<std::string> texts_of(const std::vector<ClusterEvent>& events) {
    std::vector<std::string> texts;
    texts.reserve(events.size());
    for (const ClusterEvent& event : events) {
        texts.push_back(event.text);
    }
    return texts;
}

TEST_F(ClusterHealthTest, FindsEventsAndSumsUpMany) {
    build(3, 9);
    ObservedCluster before{.view = view(), .keyspaces = {"old"}};
    view_.metadata.nodes[1].state = cluster::NodeState::kDraining;
    ObservedCluster after{.view = view(), .unreachable = {NodeId(3)}};
    for (std::uint64_t shard = 2; shard < 10; ++shard) {
        before.leaders[ShardId(shard)] = NodeId(3);
        after.leaders[ShardId(shard)] = NodeId(shard == 2 ? 2 : 1);
    }

    EXPECT_THAT(texts_of(find_events(before, after, NodeId(1))),
                ElementsAre("n2 is now draining",
                            "n3 stopped responding",
                            "7 more shards are led by n1",
                            "keyspace old was dropped"));
    EXPECT_THAT(texts_of(find_events(before, after, NodeId(2))),
                ::testing::Contains("shard 2 (shop) is led by n2 instead of n3"));
}

TEST(ClusterEvents, ThatSeveralNodesSawAppearOnceButRepetitionsStay) {
    const auto at = [](std::uint64_t ms, const char* text) {
        return ClusterEvent{.at_ms = ms, .kind = "node", .text = text};
    };

    const auto merged = merge_events({{at(1000, "down"), at(3000, "up"), at(5000, "down")},
                                      {at(1100, "down"), at(3100, "up"), at(5100, "down")}},
                                     10);

    EXPECT_THAT(texts_of(merged), ElementsAre("down", "up", "down"));
    EXPECT_EQ(merged.at(0).at_ms, 5000);
}

}  // namespace
}  // namespace kvstore::admin

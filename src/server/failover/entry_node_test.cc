#include "server/failover/entry_node.h"

#include <map>
#include <string>

#include <gtest/gtest.h>

#include "base/upgrade/feature.h"
#include "server/failover/peer_contacts.h"

namespace kvstore::server {
namespace {

// Seven members, of which the first three have the system shard.
class EntryNode : public ::testing::Test {
protected:
    EntryNode() {
        set_level(features::kSentinel.level);
        for (std::uint64_t id = 1; id <= 7; ++id) {
            set_state(id, cluster::NodeState::kActive);
        }
        cluster::ShardRecord system;
        system.id = cluster::kSystemShardId;
        system.epoch = cluster::kFounded;
        system.keyspace = "system";
        system.voters = {NodeId(1), NodeId(2), NodeId(3)};
        rows_[cluster::shard_key(system.id)] = cluster::encode_shard(system);
    }

    void set_level(Level level) {
        cluster::ClusterRecord record;
        record.cluster_id = 1;
        record.format_version = level.value();
        rows_[Bytes(cluster::kClusterKey)] = cluster::encode_cluster(record);
    }
    void set_state(std::uint64_t id, cluster::NodeState state) {
        cluster::NodeRecord node;
        node.id = NodeId(id);
        node.name = "n" + std::to_string(id);
        node.store = id;
        node.peer_address = node.name + ":7070";
        node.resp_address = node.name + ":6379";
        node.state = state;
        rows_[cluster::node_key(node.id)] = cluster::encode_node(node);
    }
    [[nodiscard]] std::shared_ptr<const cluster::ClusterView> view() const {
        return cluster::ClusterView::build(
                   {.version = MapVersion(1), .rows = {rows_.begin(), rows_.end()}})
            .value();
    }
    // Lets a node make its writes. Returns: their number.
    std::size_t step(std::uint64_t id, std::set<NodeId> lost = {}, bool has_port = true) {
        return step_with({.self = NodeId(id), .lost = std::move(lost)}, has_port);
    }
    std::size_t step_with(const Contacts& contacts, bool has_port = true) {
        const env::Address address{.host = "n" + std::to_string(contacts.self.value()),
                                   .port = 26379};
        const auto changes =
            plan_sentinel_rows(*view(), contacts, has_port ? std::optional(address) : std::nullopt)
                .changes();
        for (const metadata::Change& change : changes) {
            EXPECT_EQ(change.expected, view()->rows.find(change.key));
            change.value ? void(rows_[change.key] = *change.value) : void(rows_.erase(change.key));
        }
        return changes.size();
    }
    [[nodiscard]] resp::SentinelView shown() const {
        return sentinel_view_of(*view(), {.self = NodeId(1)}, {.host = "n1", .port = 6379});
    }
    [[nodiscard]] std::string entry() const {
        return shown().entry.value_or(resp::SentinelView::Node()).address.host;
    }
    [[nodiscard]] bool is_majority(std::initializer_list<std::uint64_t> ids) const {
        Contacts contacts{.self = NodeId(*ids.begin())};
        for (const std::uint64_t id : ids) {
            contacts.reached.emplace(id);
        }
        return reaches_majority(*view(), contacts);
    }

    std::map<Bytes, Bytes> rows_;
};

TEST_F(EntryNode, StaysUntilItIsLostAndDoesNotReturn) {
    step(2);
    step(1);
    EXPECT_EQ(step(1, {NodeId(3)}), 0U);
    EXPECT_EQ(entry(), "n2");

    step(1, {NodeId(2)});

    EXPECT_EQ(step(2), 0U);
    EXPECT_EQ(entry(), "n1");
}

TEST_F(EntryNode, MovesOnWhenItLosesItsPortOrLeavesTheCluster) {
    step(2);
    step(2, {}, /*has_port=*/false);
    step(3);
    EXPECT_EQ(entry(), "n3");

    set_state(3, cluster::NodeState::kRemoved);
    step(1);

    EXPECT_EQ(entry(), "n1");
    EXPECT_TRUE(shown().others.empty());
    EXPECT_FALSE(rows_.contains("sentinel/node/3"));
}

TEST_F(EntryNode, MovesOnceToANodeWithFewerBrokenLinks) {
    const Contacts first{.self = NodeId(1), .broken = {NodeId(2)}};
    const Contacts second{.self = NodeId(2), .broken = {NodeId(1)}};
    step(1);
    step_with(second);
    EXPECT_EQ(entry(), "n1") << "both have one";

    step(3);
    step_with(first);

    EXPECT_EQ(step_with(second) + step(3) + step(4) + step(4), 1U) << "only the address of n4";
    EXPECT_EQ(entry(), "n3");
}

TEST_F(EntryNode, IsNotDisplacedByANodeThatReturnsFromAPartition) {
    PeerContacts peers(NodeId(3));
    MonotonicTime now;
    const auto run = [&](Duration span, bool reaches_second) {
        for (const MonotonicTime end = now + span; now < end;
             now += std::chrono::milliseconds(100)) {
            peers.update(
                now,
                {{.id = NodeId(1), .is_alive = false},
                 {.id = NodeId(2), .is_connected = reaches_second, .is_alive = reaches_second}},
                *view());
        }
    };
    step(1);
    run(std::chrono::seconds(1), /*reaches_second=*/true);
    run(std::chrono::seconds(12), /*reaches_second=*/false);
    EXPECT_FALSE(peers.has_heard_majority(std::chrono::seconds(5), *view()));

    run(std::chrono::seconds(4), /*reaches_second=*/true);
    step_with(peers.contacts());
    EXPECT_EQ(entry(), "n1");

    run(std::chrono::seconds(2), /*reaches_second=*/true);
    step_with(peers.contacts());
    EXPECT_EQ(entry(), "n3") << "it is still lost";
}

TEST_F(EntryNode, IsHandedToAReachableNodeWithAPort) {
    for (const std::uint64_t id : {1U, 3U, 4U}) {
        step(id);
    }
    const std::set<NodeId> reached{NodeId(1), NodeId(2), NodeId(4)};

    const auto changes = plan_hand_over(*view(), {.self = NodeId(1), .reached = reached}).changes();

    ASSERT_EQ(changes.size(), 1U);
    EXPECT_EQ(changes.front().value, "4");
    EXPECT_TRUE(plan_hand_over(*view(), {.self = NodeId(4), .reached = reached}).changes().empty());
}

TEST_F(EntryNode, IsNotChosenBeforeTheUpgradeIsFinalized) {
    set_level(Level(3));

    EXPECT_EQ(step(1), 0U);
    EXPECT_NE(shown().why_no_entry.find("kvstore cluster upgrade"), std::string::npos);
}

TEST_F(EntryNode, AMajorityOfTheMembersOrOfTheSystemShardIsEnough) {
    EXPECT_TRUE(is_majority({4, 5, 6, 7}));
    EXPECT_TRUE(is_majority({1, 2}));
    EXPECT_FALSE(is_majority({1, 4, 5}));
}

}  // namespace
}  // namespace kvstore::server

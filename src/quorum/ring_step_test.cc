#include "quorum/ring_step.h"

#include <algorithm>
#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include <gtest/gtest.h>

#include "base/random.h"
#include "quorum/planted_bugs.h"

namespace kvstore::quorum {
namespace {

// Nodes that follow the ring, copy and confirm as slices do, each at its own pace.
class SteppedCluster {
public:
    SteppedCluster(std::uint64_t seed, std::size_t count) : random(seed) {
        std::vector<Seat> seats;
        while (seats.size() < count) {
            seats.push_back({.id = join()});
        }
        ring = first_ring(
            {.factor = 3, .settings = {.virtual_nodes = 4, .slices = 1, .grace_ms = 1000}}, seats);
        for (auto& [id, report] : reports_) {
            learn(id);
            for (PartitionReport& partition : report.partitions) {
                partition.holding = takes_rows(partition.holding) ? Holding::kFull : Holding::kNone;
            }
        }
    }

    NodeId join() {
        const NodeId id(reports_.size() + 1);
        nodes.push_back({.id = id});
        wipe(id);
        return id;
    }

    void wipe(NodeId id) { reports_[id] = {.mortal_rows = 1, .partitions = {PartitionReport()}}; }

    // Each node that is here works with a chance of `percent`. Returns: whether the ring changed.
    bool step(std::uint64_t percent) {
        Reports heard;
        for (const RingNode& node : nodes) {
            if (node.away == Duration()) {
                if (random.chance(percent, 100)) {
                    learn(node.id);
                    work(node.id);
                }
                heard[node.id] = reports_[node.id];
                heard[node.id].lacks_memory = lacks_memory;
            }
        }
        const std::optional<Ring> next = step_ring(ring, nodes, heard, Timeouts());
        if (next) {
            check(*next);
            ring = *next;
        }
        return next.has_value();
    }

    // Returns: whether the ring has come to rest, with all replicas that are here full.
    bool settle() {
        for (int i = 0, quiet = 0; quiet < 4; ++i) {
            quiet = step(100) ? 0 : quiet + 1;
            if (i == 200) {
                return false;
            }
        }
        for (std::size_t i = 0; i < ring.partitions.size(); ++i) {
            const auto lacks = [&](NodeId id) {
                return is_here(id) && reports_[id].partitions[i].holding != Holding::kFull;
            };
            if (ring.partitions[i].is_moving() ||
                std::ranges::any_of(ring.partitions[i].replicas.nodes, lacks)) {
                return false;
            }
        }
        return true;
    }

    Random random;
    Ring ring;
    std::vector<RingNode> nodes;
    bool lacks_memory = false;
    std::uint64_t now_ms = 0;
    bool has_unconfirmed_mark = false;

private:
    [[nodiscard]] bool is_here(NodeId id) const {
        const auto found = std::ranges::find(nodes, id, &RingNode::id);
        return found != nodes.end() && found->away == Duration();
    }

    void learn(NodeId id) {
        Report& report = reports_[id];
        const std::vector<PartitionReport> before = std::exchange(report.partitions, {});
        for (std::size_t i = 0; i < ring.partitions.size(); ++i) {
            const PartitionReport& old = before[i * before.size() / ring.partitions.size()];
            const Holding holding =
                old.holding == Holding::kEmptying ? Holding::kNone : old.holding;
            report.partitions.push_back(
                {.holding = follow(holding, ring, ring.partitions[i], id, confirmed_ms_[id]),
                 .has_copied = old.has_copied && ring.partitions[i].epoch <= report.epoch});
        }
        confirmed_ms_[id] = std::max(confirmed_ms_[id], ring.floor.gc_watermark_ms);
        report.epoch = ring.epoch;
        report.now_ms = now_ms;
    }

    void work(NodeId id) {
        Report& report = reports_[id];
        for (std::size_t i = 0; i < ring.partitions.size(); ++i) {
            if (!takes_rows(report.partitions[i].holding) ||
                (report.partitions[i].has_copied &&
                 report.partitions[i].holding == Holding::kFull)) {
                continue;
            }
            std::vector<Source> sources;
            for (const NodeId other : ring.partitions[i].readers().nodes) {
                if (is_here(other) && reports_[other].epoch >= ring.partitions[i].epoch) {
                    sources.push_back(
                        {.node = other, .holding = reports_[other].partitions[i].holding});
                }
            }
            if (is_filled(ring, ring.partitions[i], sources)) {
                report.partitions[i] = {.holding = Holding::kFull, .has_copied = true};
            }
        }
        if (ring.comparing != Epoch() && !report.has(Holding::kFilling) && !report.has_strays()) {
            report.confirmed = ring.comparing;
            confirmed_ms_[id] = ring.fence_ms;
        }
    }

    void check(const Ring& next) {
        EXPECT_EQ(next.epoch, ring.epoch.next());
        EXPECT_TRUE(decode_ring(encode_ring(next)).ok());
        EXPECT_GE(next.floor.gc_watermark_ms, ring.floor.gc_watermark_ms);
        const bool renews_all = next.partitions.size() != ring.partitions.size() ||
                                next.floor != ring.floor || next.fence_ms != ring.fence_ms;
        for (std::size_t i = 0; i < next.partitions.size(); ++i) {
            EXPECT_EQ(next.partitions[i].epoch == next.epoch,
                      renews_all || next.partitions[i] != ring.partitions[i]);
        }
        for (const Member& member : next.members) {
            has_unconfirmed_mark |= next.floor != ring.floor && !member.is_stale &&
                                    confirmed_ms_[member.id] < next.floor.gc_watermark_ms;
        }
    }

    Reports reports_;
    std::map<NodeId, std::uint64_t> confirmed_ms_;
};

// A storm destroys one disk at most, so every partition keeps a copy.
void storm_ring(SteppedCluster& cluster) {
    const std::array<Duration, 3> absences{
        std::chrono::seconds(5), std::chrono::hours(1), std::chrono::hours(25)};
    Random& random = cluster.random;
    const std::uint64_t loss_at = random.below(20);
    for (std::uint64_t i = 0; i < 20; ++i) {
        const std::size_t at = random.below(cluster.nodes.size());
        RingNode& node = cluster.nodes[at];
        const std::uint64_t event = random.below(10);
        if (i == loss_at && at >= 3 && event < 5) {
            cluster.nodes.erase(cluster.nodes.begin() + static_cast<std::ptrdiff_t>(at));
        } else if (i == loss_at) {
            cluster.wipe(node.id);
        } else if (event == 0) {
            cluster.join();
        } else if (event == 1 && at >= 3) {
            node.role = RingNode::Role::kLeaving;
        } else if (event == 2) {
            cluster.ring.factor = static_cast<std::uint32_t>(random.between(2, 5));
        } else if (event <= 4) {
            node.away = absences[random.below(3)];
        } else {
            node.away = Duration();
        }
        cluster.now_ms += 500;
        for (std::uint64_t left = random.below(5); left > 0; --left) {
            cluster.step(80);
        }
    }
}

TEST(QuorumRingStep, SettlesAfterAnyStormOnceTheNodesAreBack) {
    for (std::uint64_t seed = 1; seed <= 50; ++seed) {
        SCOPED_TRACE(seed);
        SteppedCluster cluster(seed, 3 + (seed % 3));
        storm_ring(cluster);
        for (RingNode& node : cluster.nodes) {
            node.away = Duration();
        }

        EXPECT_TRUE(cluster.settle());

        const Ring& ring = cluster.ring;
        std::size_t replicas = 0;
        for (const RingNode& node : cluster.nodes) {
            const bool stays = node.role == RingNode::Role::kActive;
            EXPECT_EQ(ring.find_member(node.id) != nullptr, stays);
            EXPECT_EQ(ring.count_partitions_on(node.id) > 0, stays);
            replicas += ring.count_partitions_on(node.id);
        }
        EXPECT_EQ(replicas,
                  ring.partitions.size() * std::min<std::size_t>(ring.factor, ring.members.size()));
        EXPECT_GT(ring.floor.gc_watermark_ms + (2 * ring.settings.grace_ms), cluster.now_ms);
        EXPECT_FALSE(cluster.has_unconfirmed_mark);
    }
}

TEST(QuorumRingStep, ThePartitionsOfADeadNodeMoveOnlyAfterAWhile) {
    SteppedCluster cluster(1, 4);
    cluster.nodes[0].away = Timeouts().holder;
    ASSERT_TRUE(cluster.settle());
    EXPECT_EQ(cluster.ring.count_partitions_on(NodeId(1)), 6U);

    cluster.nodes[0].away *= 2;
    ASSERT_TRUE(cluster.settle());
    EXPECT_EQ(cluster.ring.count_partitions_on(NodeId(1)), 0U);
}

TEST(QuorumRingStep, AMoveToANewcomerThatDiesIsGivenUp) {
    SteppedCluster cluster(1, 3);
    const NodeId newcomer = cluster.join();
    cluster.step(100);
    ASSERT_GT(cluster.ring.count_partitions_on(newcomer), 0U);

    cluster.nodes.back().away = 2 * Timeouts().newcomer;

    ASSERT_TRUE(cluster.settle());
    EXPECT_EQ(cluster.ring.count_partitions_on(newcomer), 0U);
}

std::uint64_t mark_with_absent(std::size_t count, Duration away) {
    SteppedCluster cluster(1, 3);
    cluster.now_ms = 5000;
    for (std::size_t i = 0; i < count; ++i) {
        cluster.nodes[i].away = away;
    }
    EXPECT_TRUE(cluster.settle());
    return cluster.ring.floor.gc_watermark_ms;
}

TEST(QuorumRingStep, AnAbsentMemberHoldsTheMarkUpUntilItIsStale) {
    EXPECT_EQ(mark_with_absent(1, Timeouts().member), 0U);
    EXPECT_EQ(mark_with_absent(1, 2 * Timeouts().member), 4000U);
}

TEST(QuorumRingStep, LackOfMemoryCutsTheGraceUnlessAMemberIsStale) {
    for (const bool has_stale : {false, true}) {
        SteppedCluster cluster(1, 3);
        cluster.ring.settings.grace_ms = 60'000;
        cluster.ring.evicts = false;
        cluster.now_ms = 100'000;
        cluster.lacks_memory = true;
        cluster.nodes[0].away = has_stale ? 2 * Timeouts().member : Duration();

        EXPECT_TRUE(cluster.settle());

        EXPECT_EQ(cluster.ring.floor.gc_watermark_ms, has_stale ? 40'000U : 95'000U);
    }
}

TEST(QuorumRingStep, AMarkNeedsAReadQuorumOfEachPartition) {
    EXPECT_EQ(mark_with_absent(2, 2 * Timeouts().member), 0U);
}

#ifdef KVSTORE_PLANTED_BUGS
TEST(QuorumRingStep, AMarkByTimeAloneIsCaught) {
    const ScopedPlantedBug planted(bugs::kQuorumMarksByTime);
    EXPECT_NE(mark_with_absent(1, Timeouts().member), 0U);
}
#endif

}  // namespace
}  // namespace kvstore::quorum

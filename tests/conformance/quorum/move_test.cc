// Every order of the events of one move, decided by the functions that servers use.
//
// Rows only rise, so one bit a replica is enough: whether it has a certain write or a newer one.
// The write is *promised* once it was acknowledged, or shown by a read. Every look that begins
// later must find it. A put stamps above its look, so this makes the key linearizable.
//
// Nodes learn of rings late and skip some. Clients use any ring that ever was. A lost message or a
// dead node is an event that never comes. Lost disks are left to the simulator.
#include <array>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <string>
#include <unordered_set>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "base/assert.h"
#include "base/hash.h"
#include "quorum/planted_bugs.h"
#include "quorum/ring_step.h"
#include "quorum/tally.h"

namespace kvstore::quorum {
namespace {

constexpr std::uint8_t kNodes = 4;

struct Move {
    Replicas from;
    Replicas to;
    NodeId removed{};  // has left the cluster, and answers nothing
    bool is_given_up_once = false;
};

struct NodeSet {
    std::uint8_t bits = 0;

    void add(NodeId node) { bits |= static_cast<std::uint8_t>(1U << node.value()); }
    bool operator()(NodeId node) const { return ((bits >> node.value()) & 1U) != 0; }
};

struct Replica {
    std::uint8_t ring = 0;
    Holding holding = Holding::kNone;
    bool has_write = false;
    bool has_copied = false;
    NodeSet sources{};  // of the copy that is under way
    bool copy_has_write = false;
};

// Only the round that makes the promise is followed, and one look after it. A write-back is a
// write. All other rounds show as stray writes.
struct Round {
    enum class Kind : std::uint8_t { kNone, kWrite, kLook };

    Kind kind = Kind::kNone;
    std::uint8_t ring = 0;
    NodeSet answered{};
    NodeSet found{};
};

struct World {
    std::array<Replica, kNodes> replicas{};
    Round round{};
    std::uint8_t ring = 0;
    bool is_promised = false;

    auto& at(NodeId node) { return replicas[node.value() - 1]; }
    [[nodiscard]] const auto& at(NodeId node) const { return replicas[node.value() - 1]; }
};

struct Outcome {
    std::string stale_read;  // the shortest way to one; empty: there is none
    bool has_ended = false;  // in some order
    std::size_t states = 0;
};

class Search {
public:
    explicit Search(const Move& move) {
        World first;
        for (NodeId node(1); node <= NodeId(kNodes); node = node.next()) {
            if (node != move.removed && (move.from.contains(node) || move.to.contains(node))) {
                nodes_.push_back(node);
                first.at(node).holding = move.from.contains(node) ? Holding::kFull : Holding::kNone;
            }
        }
        for (int i = move.is_given_up_once ? 2 : 1; i > 0; --i) {
            add_ring({.replicas = move.from});
            add_ring({.stage = Stage::kCopy, .replicas = move.from, .next = move.to});
        }
        last_copy_ring_ = rings_.size() - 1;
        reach(first, "start");
    }

    Outcome run() {
        for (; at_ < steps_.size() && outcome_.stale_read.empty(); ++at_) {
            const World world = steps_[at_].world;
            publish(world);
            for (const NodeId node : nodes_) {
                learn(world, node);
                copy(world, node);
                take_stray_write(world, node);
                answer(world, node);
            }
        }
        outcome_.states = steps_.size();
        return outcome_;
    }

private:
    struct Step {
        World world;
        std::size_t before = 0;
        const char* event = nullptr;
        NodeId node;
    };

    void add_ring(Partition partition) {
        partition.epoch = Epoch(rings_.size() + 1);
        Ring ring{.epoch = partition.epoch, .partitions = {partition}};
        for (const NodeId node : nodes_) {
            ring.members.push_back({.id = node});
        }
        rings_.push_back(std::move(ring));
    }

    [[nodiscard]] const Partition& partition_in(std::size_t ring) const {
        return rings_[ring].partitions[0];
    }

    void reach(const World& world, const char* event, NodeId node = {}) {
        const auto bytes = std::bit_cast<std::array<char, sizeof(World)>>(world);
        if (seen_.insert(hash64({bytes.data(), bytes.size()})).second) {
            steps_.push_back({.world = world, .before = at_, .event = event, .node = node});
        }
    }

    [[nodiscard]] std::string way_here() const {
        std::string way;
        for (std::size_t i = at_; i != 0; i = steps_[i].before) {
            const auto& [world, before, event, node] = steps_[i];
            const int ring = node == NodeId() ? world.ring : world.at(node).ring;
            const std::string who =
                node == NodeId() ? "control" : "n" + std::to_string(node.value());
            way.insert(0, who + " at epoch " + std::to_string(ring + 1) + " " + event + "\n");
        }
        return way;
    }

    // Within an epoch reports only get better, so an old report allows nothing more.
    [[nodiscard]] Reports reports_of(const World& world) const {
        Reports reports;
        for (const NodeId node : nodes_) {
            const Replica& replica = world.at(node);
            reports[node] = {
                .epoch = rings_[replica.ring].epoch,
                .partitions = {{.holding = replica.holding, .has_copied = replica.has_copied}}};
        }
        return reports;
    }

    void publish(World world) {
        if (world.ring >= last_copy_ring_) {
            if (!partition_in(world.ring).is_moving()) {
                outcome_.has_ended = partition_in(world.ring).replicas == partition_in(1).next;
                return;
            }
            Partition next = advance(rings_[world.ring], 0, reports_of(world));
            if (next == partition_in(world.ring)) {
                return;
            }
            if (world.ring + 1U == rings_.size()) {
                add_ring(next);
            }
            next.epoch = next.epoch.next();
            KVSTORE_ASSERT(next == partition_in(world.ring + 1U));
        }
        ++world.ring;
        reach(world, "has published the ring");
    }

    void learn(World world, NodeId node) {
        const Replica before = world.at(node);
        for (std::uint8_t ring = world.ring; ring > before.ring; --ring) {
            const Holding holding =
                follow(before.holding, rings_[ring], partition_in(ring), node, 0);
            world.at(node) = {.ring = ring,
                              .holding = takes_rows(holding) ? holding : Holding::kNone,
                              .has_write = takes_rows(holding) && before.has_write};
            reach(world, "has learned the ring", node);
        }
    }

    // The rows arrive at the end of a copy. One that arrives earlier is like a stray write.
    void copy(const World& world, NodeId node) {
        const Replica& own = world.at(node);
        const Partition& partition = partition_in(own.ring);
        if (own.has_copied || partition.stage != Stage::kCopy || !partition.next.contains(node)) {
            return;
        }
        std::vector<Source> sources{{.node = node, .holding = own.holding}};
        for (const NodeId other : nodes_) {
            if (own.sources(other)) {
                sources.push_back({.node = other, .holding = Holding::kFull});
            }
        }
        if (is_filled(rings_[own.ring], partition, sources)) {
            World next = world;
            next.at(node) = {.ring = own.ring,
                             .holding = Holding::kFull,
                             .has_write = own.has_write || own.copy_has_write,
                             .has_copied = true};
            reach(next, "ends its copy", node);
            return;
        }
        for (const NodeId other : partition.readers().nodes) {
            const Replica& source = world.at(other);
            if (other != node && !own.sources(other) && source.holding == Holding::kFull &&
                gives_copy(rings_[source.ring].epoch, partition.epoch)) {
                World next = world;
                next.at(node).sources.add(other);
                next.at(node).copy_has_write =
                    !own.has_write && (own.copy_has_write || source.has_write);
                reach(next, "gives a copy", other);
            }
        }
    }

    static void store(Replica& replica) {
        replica.has_write = true;
        replica.copy_has_write = false;
    }

    // Such a write can only do harm by being shown, so it is tried as part of an answer to a look.
    void take_stray_write(World world, NodeId node) {
        if (!world.is_promised && world.round.kind != Round::Kind::kWrite &&
            !world.at(node).has_write) {
            store(world.at(node));
            answer(world, node);
        }
    }

    // A round begins with its first answer.
    void answer(World world, NodeId node) {
        const Epoch own = rings_[world.at(node).ring].epoch;
        const bool begins = world.round.kind == Round::Kind::kNone;
        for (std::uint8_t ring = 0; ring <= world.ring; ++ring) {
            if ((!begins && ring != world.round.ring) || world.round.answered(node) ||
                !serves(own, rings_[ring].epoch)) {
                continue;
            }
            world.round.ring = ring;
            if (world.round.kind != Round::Kind::kLook && !world.is_promised) {
                answer_write(world, node);
            }
            if (world.round.kind != Round::Kind::kWrite) {
                answer_look(world, node);
            }
        }
    }

    void answer_write(World world, NodeId node) {
        Replica& replica = world.at(node);
        if (!takes_rows(replica.holding) ||
            !counts_for_writes(partition_in(replica.ring), node, replica.holding)) {
            return;
        }
        store(replica);
        Round& round = world.round;
        round.kind = Round::Kind::kWrite;
        round.answered.add(node);
        world.is_promised =
            tally_write(partition_in(round.ring), Wanted::kQuorum, round.answered).is_enough();
        round = world.is_promised ? Round() : round;
        reach(world, world.is_promised ? "completes the write" : "takes the write", node);
    }

    void answer_look(World world, NodeId node) {
        const Replica& replica = world.at(node);
        Round& round = world.round;
        const Partition& partition = partition_in(round.ring);
        if (!partition.readers().contains(node) || !answers_reads(replica.holding) ||
            (world.is_promised && replica.has_write)) {
            return;
        }
        round.kind = Round::Kind::kLook;
        round.answered.add(node);
        if (replica.has_write) {
            round.found.add(node);
        }
        if (!tally_read(partition, Wanted::kQuorum, round.answered).is_enough()) {
            reach(world, "answers a look", node);
        } else if (world.is_promised) {
            outcome_.stale_read =
                way_here() + "n" + std::to_string(node.value()) + " completes a stale look";
        } else if (round.found.bits != 0 && is_settled(partition, Wanted::kQuorum, round.found)) {
            world.is_promised = true;
            round = {};
            reach(world, "completes a read that shows the write", node);
        }
    }

    std::vector<NodeId> nodes_;
    std::vector<Ring> rings_;
    std::size_t last_copy_ring_ = 0;  // advance() makes those after it
    std::vector<Step> steps_;
    std::size_t at_ = 0;
    std::unordered_set<std::uint64_t> seen_;
    Outcome outcome_;
};

Replicas on(const std::vector<std::uint64_t>& ids, const Settings& settings = {}) {
    return Ring{.settings = settings}.replicas_of(std::vector<NodeId>(ids.begin(), ids.end()));
}

void expect_safe(const Move& move) {
    const Outcome outcome = Search(move).run();
    EXPECT_EQ(outcome.stale_read, "") << "after " << outcome.states << " states";
    EXPECT_TRUE(outcome.has_ended);
}

TEST(QuorumMove, NoReadIsStaleWhileAHolderIsReplaced) {
    expect_safe({.from = on({1, 2, 3}), .to = on({2, 3, 4})});
}

TEST(QuorumMove, NoReadIsStaleWhileARemovedHolderIsReplaced) {
    expect_safe({.from = on({1, 2, 3}), .to = on({2, 3, 4}), .removed = NodeId(1)});
}

TEST(QuorumMove, NoReadIsStaleWhileAllReplicasAreReplaced) {
    expect_safe({.from = on({1}), .to = on({2})});
    expect_safe({.from = on({1, 2}), .to = on({3, 4})});
}

TEST(QuorumMove, NoReadIsStaleWhileTheFactorChanges) {
    for (const Replicas& fewer : {on({1}), on({1, 2})}) {
        expect_safe({.from = fewer, .to = on({1, 2, 3})});
        expect_safe({.from = on({1, 2, 3}), .to = fewer});
    }
}

TEST(QuorumMove, NoReadIsStaleWhileTheQuorumsChange) {
    for (std::uint32_t r = 1; r <= 3; ++r) {
        for (std::uint32_t next_r = 1; next_r <= 3; ++next_r) {
            if (r != next_r) {
                expect_safe({.from = on({1, 2, 3}, {.r = r, .w = 4 - r}),
                             .to = on({1, 2, 3}, {.r = next_r, .w = 4 - next_r})});
            }
        }
    }
}

TEST(QuorumMove, NoReadIsStaleWhereOneReplicaIsAQuorum) {
    for (const Settings& settings : {Settings{.r = 1, .w = 2}, Settings{.r = 2, .w = 1}}) {
        expect_safe({.from = on({1, 2}, settings), .to = on({2, 3}, settings)});
    }
}

TEST(QuorumMove, NoReadIsStaleWhenAMoveIsGivenUpAndBegunAgain) {
    expect_safe({.from = on({1, 2}), .to = on({2, 3}), .is_given_up_once = true});
}

#ifdef KVSTORE_PLANTED_BUGS
TEST(QuorumMove, TheSearchFindsEachPlantedBug) {
    for (const PlantedBug bug : {bugs::kQuorumCountsOneSet,
                                 bugs::kQuorumTakesOlderEpoch,
                                 bugs::kQuorumCopiesBeforeKnown,
                                 bugs::kQuorumSkipsTurn,
                                 bugs::kQuorumMovesUnconfirmed,
                                 bugs::kQuorumSkipsWriteBack}) {
        const ScopedPlantedBug planted(bug);
        const Outcome outcome = Search({.from = on({1, 2, 3}), .to = on({2, 3, 4})}).run();
        EXPECT_NE(outcome.stale_read, "") << bug.name();
    }
}
#endif

}  // namespace
}  // namespace kvstore::quorum

#include "quorum/ring_step.h"

#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "quorum/planted_bugs.h"
#include "quorum/tally.h"

namespace kvstore::quorum {
namespace {

// A tombstone outlives its grace period by about this share of it.
constexpr std::uint64_t kMarksInGrace = 4;
// Marks are safe by their confirmations, not by time. So a node that lacks memory cuts the grace.
// A stale member confirms nothing, and would lose its writes from before the mark: it keeps the grace.
constexpr std::uint64_t kShortGraceMs = 5000;

Partition settled_on(const Partition& partition, const Replicas& replicas) {
    return {.epoch = partition.epoch, .replicas = replicas};
}

class RingStep {
public:
    RingStep(const Ring& ring,
             const std::vector<RingNode>& nodes,
             const Reports& reports,
             const Timeouts& timeouts)
        : ring_(ring), nodes_(nodes), reports_(reports), timeouts_(timeouts), next_(ring) {}

    std::optional<Ring> run() {
        next_.epoch = ring_.epoch.next();
        follow_members();
        move_partitions();
        if (next_.members == ring_.members && next_.partitions == ring_.partitions) {
            advance_mark();
        } else if (ring_.comparing != Epoch()) {
            // A confirmation of the round that is given up must not pass for one of the next.
            set_fence(ring_.fence_ms + 1);
        }
        const bool is_same = next_.members == ring_.members &&
                             next_.partitions == ring_.partitions &&
                             next_.comparing == ring_.comparing;
        return is_same ? std::nullopt : std::optional(std::move(next_));
    }

private:
    [[nodiscard]] const Report* report_of(NodeId node) const {
        return find_report(reports_, ring_, node);
    }

    [[nodiscard]] Duration away_of(NodeId node) const {
        const auto found = std::ranges::find(nodes_, node, &RingNode::id);
        return found == nodes_.end() ? Duration::max() : found->away;
    }

    void follow_members() {
        next_.members.clear();
        for (const RingNode& node : nodes_) {
            const Member* const known = ring_.find_member(node.id);
            const Member before = known != nullptr ? *known : Member();
            const Report* const report = report_of(node.id);
            const bool is_leaving = node.role == RingNode::Role::kLeaving;
            const bool is_empty = report != nullptr ? before.is_leaving && !report->has_strays()
                                                    : node.away > timeouts_.holder;
            if (is_leaving && (known == nullptr || is_empty) &&
                ring_.count_partitions_on(node.id) == 0) {
                continue;
            }
            next_.members.push_back(
                {.id = node.id,
                 .has_slices = before.has_slices || report != nullptr,
                 .is_stale = report == nullptr && (before.is_stale || node.away > timeouts_.member),
                 .is_leaving = is_leaving});
        }
    }

    [[nodiscard]] std::vector<Seat> seats() const {
        std::vector<Seat> all;
        for (const RingNode& node : nodes_) {
            if (node.role > RingNode::Role::kResting) {
                continue;
            }
            const bool takes = node.role == RingNode::Role::kActive && node.away == Duration() &&
                               next_.find_member(node.id)->has_slices;
            const Seat::Use use = takes ? Seat::Use::kTakes : Seat::Use::kKeeps;
            all.push_back({.id = node.id,
                           .zone = node.zone,
                           .use = node.away > timeouts_.holder ? Seat::Use::kDead : use});
        }
        return all;
    }

    // A move makes writes need more nodes, so it begins and goes on only while it can end.
    [[nodiscard]] bool can_copy(const Replicas& from, const Replicas& to, Duration away_max) const {
        const auto is_here = [&](NodeId node) {
            return away_of(node) <= away_max;
        };
        const std::uint32_t left =
            from.count([this](NodeId node) { return next_.find_member(node) != nullptr; });
        return from.count(is_here) >= std::min(from.r, left) && to.count(is_here) >= to.w &&
               std::ranges::all_of(
                   to.nodes, [&](NodeId node) { return from.contains(node) || is_here(node); });
    }

    void move_partitions() {
        const std::vector<Seat> all = seats();
        if (ring_.partitions.size() < partitions_for(ring_, all.size()) &&
            std::ranges::none_of(ring_.partitions, &Partition::is_moving)) {
            double_partitions(next_);
            return;
        }
        std::vector<std::vector<NodeId>> planned = plan_replicas(ring_, all);
        for (std::size_t i = 0; i < planned.size(); ++i) {
            Partition& partition = next_.partitions[i];
            if (partition.stage == Stage::kCopy &&
                !can_copy(partition.replicas, partition.next, timeouts_.newcomer)) {
                partition = settled_on(partition, partition.replicas);
            } else if (partition.is_moving()) {
                partition = advance(ring_, i, reports_);
            } else if (Replicas wanted = ring_.replicas_of(std::move(planned[i]));
                       wanted != partition.replicas &&
                       can_copy(partition.replicas, wanted, Duration())) {
                partition.stage = Stage::kCopy;
                partition.next = std::move(wanted);
            }
            partition.epoch = partition == ring_.partitions[i] ? partition.epoch : next_.epoch;
        }
    }

    // Whether the members that marks wait for have every row that a read could show.
    [[nodiscard]] bool is_covered(const Partition& partition) const {
        return !partition.is_moving() && partition.replicas.count([this](NodeId node) {
            const Member* const member = ring_.find_member(node);
            return member != nullptr && !member->is_stale;
        }) >= partition.replicas.r;
    }

    void set_fence(std::uint64_t fence_ms) {
        next_.fence_ms = fence_ms;
        next_.comparing = Epoch();
        next_.renew_partitions();
    }

    void advance_mark() {
        const bool is_hasty = planted_bug(bugs::kQuorumMarksByTime);
        Report all{.confirmed = ring_.comparing, .now_ms = UINT64_MAX};
        for (const Member& member : ring_.members) {
            if (const Report* const report = report_of(member.id)) {
                all.add(*report);
            } else if (!member.is_stale && !is_hasty) {
                return;
            }
        }
        if (!std::ranges::all_of(ring_.partitions, [this](const Partition& partition) {
                return is_covered(partition);
            })) {
            return;
        }
        const std::uint64_t grace =
            all.lacks_memory && !ring_.evicts &&
                    std::ranges::none_of(ring_.members, &Member::is_stale)
                ? std::min<std::uint64_t>(ring_.settings.grace_ms, kShortGraceMs)
                : ring_.settings.grace_ms;
        if (ring_.comparing != Epoch()) {
            if (all.confirmed == ring_.comparing || is_hasty) {
                next_.floor.gc_watermark_ms = ring_.fence_ms;
                set_fence(ring_.fence_ms);
            }
        } else if (ring_.fence_ms > ring_.floor.gc_watermark_ms) {
            next_.comparing = all.has_strays() ? Epoch() : next_.epoch;
        } else if (all.mortal_rows > 0 &&
                   all.now_ms >= ring_.fence_ms + grace + (grace / kMarksInGrace)) {
            set_fence(all.now_ms - grace);
        }
    }

    const Ring& ring_;
    const std::vector<RingNode>& nodes_;
    const Reports& reports_;
    const Timeouts& timeouts_;
    Ring next_;
};

}  // namespace

Partition advance(const Ring& ring, std::size_t index, const Reports& reports) {
    Partition partition = ring.partitions[index];
    KVSTORE_ASSERT(partition.is_moving());
    const auto has_left = [&ring](NodeId node) {
        return ring.find_member(node) == nullptr;
    };
    const auto knows = [&](NodeId node) {
        return has_left(node) || find_report(reports, ring, node) != nullptr;
    };
    const auto is_full = [&](NodeId node) {
        const Report* const report = find_report(reports, ring, node);
        return report != nullptr && report->partitions[index].holding == Holding::kFull;
    };
    const auto has_copied = [&](NodeId node) {
        return is_full(node) && reports.at(node).partitions[index].has_copied;
    };
    const bool is_known =
        planted_bug(bugs::kQuorumMovesUnconfirmed) || planted_bug(bugs::kQuorumCopiesBeforeKnown) ||
        (do_enough_know(partition.replicas, knows) && do_enough_know(partition.next, knows));
    if (partition.stage == Stage::kTurn) {
        if (partition.next.size() - partition.next.count(has_left) < partition.next.r) {
            return settled_on(partition, partition.replicas);  // they were given every write too
        }
        const bool can_read = partition.next.count(is_full) >= partition.next.r ||
                              planted_bug(bugs::kQuorumMovesUnconfirmed);
        return is_known && can_read ? settled_on(partition, partition.next) : partition;
    }
    const auto is_ready = [&](NodeId node) {
        return partition.replicas.contains(node) || has_copied(node);
    };
    if (is_known && partition.next.count(has_copied) >= partition.next.w &&
        std::ranges::all_of(partition.next.nodes, is_ready)) {
        if (planted_bug(bugs::kQuorumSkipsTurn)) {
            return settled_on(partition, partition.next);
        }
        partition.stage = Stage::kTurn;
    }
    return partition;
}

std::optional<Ring> step_ring(const Ring& ring,
                              const std::vector<RingNode>& nodes,
                              const Reports& reports,
                              const Timeouts& timeouts) {
    return ring.is_closed ? std::nullopt : RingStep(ring, nodes, reports, timeouts).run();
}

}  // namespace kvstore::quorum

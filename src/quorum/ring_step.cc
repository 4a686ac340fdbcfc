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

Part settled_on(const Part& part, const Holders& holders) {
    return {.epoch = part.epoch, .holders = holders};
}

class RingStep {
public:
    RingStep(const Ring& ring,
             const std::vector<RingNode>& nodes,
             const Reports& reports,
             const Patience& patience)
        : ring_(ring), nodes_(nodes), reports_(reports), patience_(patience), next_(ring) {}

    std::optional<Ring> run() {
        next_.epoch = ring_.epoch.next();
        follow_members();
        move_parts();
        if (next_.members == ring_.members && next_.parts == ring_.parts) {
            advance_mark();
        } else if (ring_.comparing != Epoch()) {
            // A confirmation of the round that is given up must not pass for one of the next.
            set_fence(ring_.fence_ms + 1);
        }
        const bool is_same = next_.members == ring_.members && next_.parts == ring_.parts &&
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
                                                    : node.away > patience_.holder;
            if (is_leaving && (known == nullptr || is_empty) &&
                ring_.count_parts_on(node.id) == 0) {
                continue;
            }
            next_.members.push_back(
                {.id = node.id,
                 .has_slices = before.has_slices || report != nullptr,
                 .is_stale = report == nullptr && (before.is_stale || node.away > patience_.member),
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
                           .use = node.away > patience_.holder ? Seat::Use::kDead : use});
        }
        return all;
    }

    // A move makes writes need more nodes, so it begins and goes on only while it can end.
    [[nodiscard]] bool can_copy(const Holders& from, const Holders& to, Duration away_max) const {
        const auto is_here = [&](NodeId node) {
            return away_of(node) <= away_max;
        };
        const std::uint32_t left =
            from.count([this](NodeId node) { return next_.find_member(node) != nullptr; });
        return from.count(is_here) >= std::min(from.r, left) && to.count(is_here) >= to.w &&
               std::ranges::all_of(
                   to.nodes, [&](NodeId node) { return from.contains(node) || is_here(node); });
    }

    void move_parts() {
        const std::vector<Seat> all = seats();
        if (ring_.parts.size() < parts_for(ring_, all.size()) &&
            std::ranges::none_of(ring_.parts, &Part::is_moving)) {
            double_parts(next_);
            return;
        }
        std::vector<std::vector<NodeId>> planned = plan_holders(ring_, all);
        for (std::size_t i = 0; i < planned.size(); ++i) {
            Part& part = next_.parts[i];
            if (part.stage == Stage::kCopy &&
                !can_copy(part.holders, part.next, patience_.newcomer)) {
                part = settled_on(part, part.holders);
            } else if (part.is_moving()) {
                part = advance(ring_, i, reports_);
            } else if (Holders wanted = ring_.holders_of(std::move(planned[i]));
                       wanted != part.holders && can_copy(part.holders, wanted, Duration())) {
                part.stage = Stage::kCopy;
                part.next = std::move(wanted);
            }
            part.epoch = part == ring_.parts[i] ? part.epoch : next_.epoch;
        }
    }

    // Whether the members that marks wait for have every row that a read could show.
    [[nodiscard]] bool is_covered(const Part& part) const {
        return !part.is_moving() && part.holders.count([this](NodeId node) {
            const Member* const member = ring_.find_member(node);
            return member != nullptr && !member->is_stale;
        }) >= part.holders.r;
    }

    void set_fence(std::uint64_t fence_ms) {
        next_.fence_ms = fence_ms;
        next_.comparing = Epoch();
        next_.renew_parts();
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
        if (!std::ranges::all_of(ring_.parts,
                                 [this](const Part& part) { return is_covered(part); })) {
            return;
        }
        const std::uint64_t grace =
            all.lacks_memory && !ring_.evicts &&
                    std::ranges::none_of(ring_.members, &Member::is_stale)
                ? std::min<std::uint64_t>(ring_.settings.grace_ms, kShortGraceMs)
                : ring_.settings.grace_ms;
        if (ring_.comparing != Epoch()) {
            if (all.confirmed == ring_.comparing || is_hasty) {
                next_.floor.mark_ms = ring_.fence_ms;
                set_fence(ring_.fence_ms);
            }
        } else if (ring_.fence_ms > ring_.floor.mark_ms) {
            next_.comparing = all.has_strays() ? Epoch() : next_.epoch;
        } else if (all.mortal_rows > 0 &&
                   all.now_ms >= ring_.fence_ms + grace + (grace / kMarksInGrace)) {
            set_fence(all.now_ms - grace);
        }
    }

    const Ring& ring_;
    const std::vector<RingNode>& nodes_;
    const Reports& reports_;
    const Patience& patience_;
    Ring next_;
};

}  // namespace

Part advance(const Ring& ring, std::size_t index, const Reports& reports) {
    Part part = ring.parts[index];
    KVSTORE_ASSERT(part.is_moving());
    const auto has_left = [&ring](NodeId node) {
        return ring.find_member(node) == nullptr;
    };
    const auto knows = [&](NodeId node) {
        return has_left(node) || find_report(reports, ring, node) != nullptr;
    };
    const auto is_full = [&](NodeId node) {
        const Report* const report = find_report(reports, ring, node);
        return report != nullptr && report->parts[index].holding == Holding::kFull;
    };
    const auto has_copied = [&](NodeId node) {
        return is_full(node) && reports.at(node).parts[index].has_copied;
    };
    const bool is_known = planted_bug(bugs::kQuorumMovesUnconfirmed) ||
                          planted_bug(bugs::kQuorumCopiesBeforeKnown) ||
                          (do_enough_know(part.holders, knows) && do_enough_know(part.next, knows));
    if (part.stage == Stage::kTurn) {
        if (part.next.size() - part.next.count(has_left) < part.next.r) {
            return settled_on(part, part.holders);  // they were given every write too
        }
        const bool can_read =
            part.next.count(is_full) >= part.next.r || planted_bug(bugs::kQuorumMovesUnconfirmed);
        return is_known && can_read ? settled_on(part, part.next) : part;
    }
    const auto is_ready = [&](NodeId node) {
        return part.holders.contains(node) || has_copied(node);
    };
    if (is_known && part.next.count(has_copied) >= part.next.w &&
        std::ranges::all_of(part.next.nodes, is_ready)) {
        if (planted_bug(bugs::kQuorumSkipsTurn)) {
            return settled_on(part, part.next);
        }
        part.stage = Stage::kTurn;
    }
    return part;
}

std::optional<Ring> step_ring(const Ring& ring,
                              const std::vector<RingNode>& nodes,
                              const Reports& reports,
                              const Patience& patience) {
    return ring.is_closed ? std::nullopt : RingStep(ring, nodes, reports, patience).run();
}

}  // namespace kvstore::quorum

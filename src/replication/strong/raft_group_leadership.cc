// Who leads a group: this member or another, handing over, and sleep while nothing is to be led.
#include <algorithm>
#include <string>

#include "base/landmark.h"
#include "base/log.h"
#include "replication/planted_bugs.h"
#include "replication/strong/raft_group.h"

namespace kvstore::replication {
namespace {

// Entries that a transfer target may lack. A busy follower lacks some, one whose disk is full ever more.
constexpr std::uint64_t kHeirLagMax = 256;

}  // namespace

bool RaftGroup::is_leader() const {
    // Without a core, a running group is alone and has no log. One that recovers has no core yet.
    return has_begun() && standing_ < Standing::kRetired && (!node_ || node_->is_leader());
}

bool RaftGroup::takes_proposals() const {
    return is_leader() && (!node_ || node_->heir() == raft::kNoNode) && !gives_way();
}

NodeId RaftGroup::leader() const {
    if (!has_begun() || standing_ == Standing::kRetired) {
        return {};
    }
    return node_ ? node_->leader() : shared_.self;
}

Term RaftGroup::term() const {
    return node_ ? node_->term() : apply_.meta().term;
}

std::optional<raft::NodeStatus> RaftGroup::raft_status() const {
    return node_ ? std::optional<raft::NodeStatus>(node_->status()) : std::nullopt;
}

void RaftGroup::wait_longer_for(const std::vector<NodeId>& peers) {
    const auto is_awaited = [this](NodeId peer) {
        return node_->is_leader() ? std::ranges::binary_search(configuration().voters, peer)
                                  : node_->leader() == peer;
    };
    if (takes_part() && std::ranges::any_of(peers, is_awaited)) {
        node_->extend_timeout();
    }
}

// ---- handing over ----

Status RaftGroup::transfer_leader(NodeId heir) {
    if (!node_) {
        return {Code::kInvalidArgument, "the group has one member"};
    }
    // While it catches up nobody would take writes; one with a full disk never does.
    const raft::NodeStatus status = node_->status();
    for (const raft::PeerStatus& peer : status.peers) {
        const bool is_behind = peer.state == raft::ProgressState::kSnapshot ||
                               peer.match.value() + kHeirLagMax < status.last_index.value();
        if (peer.id == heir && is_behind) {
            return {Code::kUnavailable, "the transfer target is too far behind"};
        }
    }
    if (shared_.clock.is_far(heir) && !is_out_of_room()) {
        return {Code::kUnavailable,
                "the transfer target's clock is far from those of the other nodes"};
    }
    propose_gathered();
    Status begun = node_->transfer_leader(heir);
    run_soon();
    return begun;
}

void RaftGroup::consider_handing_over() {
    hand_over_.note_clock(shared_.clock.is_far());
    if (is_alone_ || !health_.ok() || !node_->is_leader() || node_->heir() != raft::kNoNode) {
        return;
    }
    const MonotonicTime now = shared_.env.clock.now();
    const std::optional<std::string_view> reason = hand_over_.reason(is_out_of_room(), now);
    if (!reason) {
        return;
    }
    raft::NodeStatus status = node_->status();
    // Who takes no writes is glad of any transfer target. One with a wrong clock passes it on if it can.
    if (!is_out_of_room()) {
        std::erase_if(status.peers, [this](const raft::PeerStatus& peer) {
            return shared_.clock.is_far(peer.id);
        });
    }
    const NodeId heir = hand_over_.choose_heir(status, now);
    if (heir != NodeId() && transfer_leader(heir).ok()) {
        reach(Landmark::kLeadershipGivenUp);
        log_warning(
            "this node is transferring a shard's leadership",
            {{"shard", id_.value()}, {"to", heir.value()}, {"reason", std::string(*reason)}});
    }
}

bool RaftGroup::gives_way() const {
    return !is_alone_ && node_ && is_out_of_room() &&
           !hand_over_.is_resting(shared_.env.clock.now());
}

// ---- sleep ----

bool RaftGroup::is_asleep() const {
    return node_ && node_->is_asleep();
}

void RaftGroup::on_node_silent(NodeId peer) {
    if (!is_asleep() || !drives_core() || (!node_->is_leader() && node_->leader() != peer) ||
        planted_bug(bugs::kSleepersMissLeadersDeath)) {
        return;
    }
    node_->doubt_leader();
    run_soon();
}

void RaftGroup::on_node_changed(NodeId peer) {
    if (is_asleep() && node_->leader() == peer && !planted_bug(bugs::kSleepersMissLeadersDeath)) {
        wake();
    }
}

void RaftGroup::campaign() {
    if (takes_part() && node_->role() <= raft::Role::kPreCandidate) {
        node_->campaign();
        run_soon();
    }
}

bool RaftGroup::gave_up_for_slow_log() const {
    return hand_over_.gave_up_slow(shared_.env.clock.now());
}

}  // namespace kvstore::replication

// The messages that a member sends, and the checks before its core sees one that arrives.
#include <algorithm>
#include <string>
#include <utility>

#include "base/landmark.h"
#include "base/log.h"
#include "replication/planted_bugs.h"
#include "replication/strong/raft_group.h"

namespace kvstore::replication {

void RaftGroup::send(const std::vector<raft::Message>& messages) {
    if (shared_.link == nullptr || standing_ != Standing::kMember) {
        return;
    }
    for (const raft::Message& message : messages) {
        if (message.kind == raft::MessageKind::kSnapshot) {
            shared_.link->send_snapshot(*this, message);
        } else if (HistoryMark::is_carried_by(message.kind)) {
            shared_.link->send(mark_.attach_to(message));
        } else if (lease_.states_promise(message)) {
            shared_.link->send(lease_.with_promise(message));
        } else {
            shared_.link->send(message);
        }
    }
}

bool RaftGroup::accept_history(const raft::Message& message) {
    if (!shared_.contradiction.ok()) {
        return false;
    }
    const std::optional<Index> index = find_contradiction(*node_, message);
    if (!index) {
        return true;
    }
    const std::string why = "shard " + std::to_string(id_.value()) + " has two histories: entry " +
                            std::to_string(index->value()) + " of its leader, node " +
                            std::to_string(message.from.value()) +
                            ", contradicts the entries that are committed on this node";
    if (shared_.durability == storage::Durability::kInterval) {
        // A power loss may take committed entries from a majority. This replica is recreated.
        quarantine({Code::kCorruption, why});
    } else {
        shared_.contradiction = Status(Code::kUnavailable, why);
        retire(shared_.contradiction);
    }
    return false;
}

void RaftGroup::step(raft::Message message) {
    if (!takes_part() || !accept_history(message)) {
        return;
    }
    // One that was never sent the group's state votes for nobody: it cannot tell a candidate that
    // lacks what was committed, and an earlier replica of this node may have voted already.
    const bool asks_for_vote =
        message.kind == raft::MessageKind::kVote || message.kind == raft::MessageKind::kPreVote;
    if (asks_for_vote && apply_.meta().conf.voters.empty()) {
        return;
    }
    if (message.kind == raft::MessageKind::kTimeoutNow &&
        (shared_.clock.is_unsure() ||
         hand_over_.refuses(is_out_of_room(), shared_.env.clock.now()))) {
        return;
    }
    std::size_t bytes = 0;
    std::size_t largest = 0;
    for (const raft::Entry& entry : message.entries) {
        const bool is_whole = entry.kind != raft::EntryKind::kCommand || entry.data.empty() ||
                              open_command(entry.data.view()).has_value();
        if (!is_whole) {
            log_warning("a log entry was damaged in transit; its message is dropped",
                        {{"shard", id_.value()},
                         {"index", entry.index.value()},
                         {"from", message.from.value()}});
            return;
        }
        bytes += entry.data.size();
        largest = std::max(largest, entry.data.size());
    }
    // Entries stay in memory until they are applied. The leader sends these again.
    const bool is_backed_up =
        apply_.applied() < node_->commit_index() &&
        log_.bytes() > shared_.log_tails.group_bytes_max + shared_.proposal_bytes_max;
    if (!message.entries.empty() && is_backed_up) {
        return;
    }
    // What cannot be written is not taken, be it ever so small: the leader goes on without this
    // member, and tries again.
    const bool takes_empty = planted_bug(bugs::kGroupCommitsBeforeEntries) ||
                             planted_bug(bugs::kGroupVotesWaitForEntries);
    if (!message.entries.empty() && (!takes_empty || bytes > 0) && shared_.wal != nullptr) {
        if (!shared_.wal->check_append(largest, bytes + shared_.gathered_bytes).ok()) {
            reach(Landmark::kEntryRefused);
            return;
        }
        reserve_room(bytes);
    }
    if (message.kind == raft::MessageKind::kTimeoutNow) {
        meter_.on_asked_to_lead(message.term);
    }
    lease_.step(*node_, std::move(message));
    run_soon();
}

}  // namespace kvstore::replication

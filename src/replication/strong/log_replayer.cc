#include "replication/strong/log_replayer.h"

#include <algorithm>
#include <string>
#include <utility>

#include "base/assert.h"
#include "base/landmark.h"
#include "base/log.h"
#include "replication/planted_bugs.h"
#include "replication/strong/raft_group.h"

namespace kvstore::replication {
namespace {

std::string shard_name(GroupId id) {
    return "shard " + std::to_string(id.value());
}

// On a full disk the changes stay in memory. The replica serves reads, and writes them later.
Status unless_disk_full(Status committed) {
    return committed.code() == Code::kDiskFull ? Status() : std::move(committed);
}

}  // namespace

// Entries at and below the applied index are the engine's already. But each ends what stood behind
// it when it was written, and the one at the applied index tells whether what follows continues the
// engine's state: after a crash in the middle of an installed snapshot it does not.
Status LogReplayer::replay_entry(const storage::LogEntry& entry) {
    KVSTORE_ASSERT(!group_.has_begun());
    const Index applied = group_.apply_loop().last_pushed();
    recovered_last_ = entry.index;
    ends_with_entry_ = true;
    if (entry.index <= applied) {
        if (planted_bug(bugs::kGroupForgetsAppliedIndex)) {
            return group_.shard().apply(entry.index, peek_command(entry.data), /*sink=*/nullptr);
        }
        log_.truncate(entry.index.next());
        if (entry.index == applied) {
            is_continued_ = entry.term == group_.apply_loop().meta().term;
        }
        return {};
    }
    raft::Entry copy{.term = entry.term,
                     .index = entry.index,
                     .kind = static_cast<raft::EntryKind>(entry.kind),
                     .data = arena_.copy(entry.data)};
    if (entry.kind > static_cast<std::uint8_t>(raft::EntryKind::kConfChange) ||
        (copy.kind == raft::EntryKind::kCommand && !copy.data.empty() &&
         !open_command(copy.data.view()))) {
        return {Code::kCorruption,
                shard_name(group_.id()) + ": the entry at index " +
                    std::to_string(entry.index.value()) + " is damaged"};
    }
    if (!log_.append(std::move(copy))) {
        return {Code::kCorruption,
                shard_name(group_.id()) + ": the log continues at index " +
                    std::to_string(entry.index.value()) + ", but the shard holds everything only " +
                    "up to " + std::to_string(log_.last_index().value()) +
                    "; entries between are missing"};
    }
    // What is known to be committed need not wait in memory for the end of the log.
    if (log_.bytes() > shared_.log_tails.group_bytes_max) {
        reach(Landmark::kReplayInPieces);
        const bool is_hasty =
            group_.is_only_voter() && planted_bug(bugs::kGroupReplaysPastItsSolitude);
        return replay_committed(is_hasty ? log_.last_index() : sure_commit());
    }
    return {};
}

Status LogReplayer::replay_state(const storage::LogState& state) {
    const bool keeps_vote = !planted_bug(bugs::kGroupForgetsVote);
    sure_commit_ = sure_commit();
    recovered_ = {
        .term = state.term, .vote = keeps_vote ? state.vote : NodeId(), .commit = state.commit};
    sure_commit_ = sure_commit();
    return {};
}

// Release 0.1.0 wrote a commit index ahead of its entries. Where they never followed, since the
// disk was full or the power went, entries that an earlier leader had lost may stand in their
// places. So a commit index counts once the log has an entry of its term: all that stands before
// such a one is what that leader had. Until then the one before it counts; a leader tells the rest.
Index LogReplayer::sure_commit() const {
    const Term last = log_.term(log_.last_index()).value_or(Term());
    const bool is_sure = last >= recovered_.term || planted_bug(bugs::kGroupCommitsBeforeEntries);
    return is_sure ? recovered_.commit : sure_commit_;
}

Status LogReplayer::replay_start(Term /*term*/, Index index) {
    recovered_last_ = index;
    ends_with_entry_ = false;
    const Index applied = group_.apply_loop().last_pushed();
    if (index > applied) {
        return {Code::kCorruption,
                shard_name(group_.id()) + ": the log begins after index " +
                    std::to_string(index.value()) + ", but the shard holds everything only up to " +
                    std::to_string(applied.value())};
    }
    log_.truncate(applied.next());
    is_continued_ = true;
    return {};
}

// Nothing of it counts: neither entries nor votes are this replica's.
void LogReplayer::replay_drop() {
    log_.restart(group_.apply_loop().last_pushed(), group_.apply_loop().meta().term);
    recovered_ = {};
    sure_commit_ = Index();
    recovered_last_ = Index();
    ends_with_entry_ = false;
    is_continued_ = true;
}

// Applies up to `commit`, as far as the log is at hand. What the only voter has in its log is
// committed too; that is asked again before each entry, since a change of membership may end it.
// Stops at a full batch that the engine cannot take yet, and in a long command; the entries stay
// in the log.
Status LogReplayer::replay_committed(Index commit) {
    if (!is_continued_) {
        return {};
    }
    while (!group_.shard().is_in_command() && group_.apply_loop().applied() < log_.last_index() &&
           (group_.is_only_voter() || group_.apply_loop().applied() < commit)) {
        // replay_all() waits for the engine, and reports its failures.
        if (group_.shard().is_batch_full() &&
            (!unless_disk_full(group_.shard().finish_batch()).ok() ||
             group_.shard().is_history_behind())) {
            break;
        }
        const raft::Entry* const entry = log_.find(group_.apply_loop().applied().next());
        KVSTORE_TRY_OK(group_.apply_loop().replay(*entry).with_context(shard_name(group_.id())));
    }
    trim_log_();
    return {};
}

async::Task<Status> LogReplayer::replay_all(Index commit) {
    KVSTORE_CO_TRY_OK(replay_committed(commit));
    while (group_.shard().is_in_command() || group_.shard().is_batch_full()) {
        if (group_.shard().is_in_command()) {
            KVSTORE_CO_TRY_OK(co_await group_.apply_loop().finish_command());
        }
        KVSTORE_CO_TRY_OK(co_await finish_batch());
        KVSTORE_CO_TRY_OK(replay_committed(commit));
    }
    co_return Status();
}

async::Task<Status> LogReplayer::catch_up() {
    if (group_.shard().is_in_command() || group_.shard().is_batch_full()) {
        co_return co_await replay_all(sure_commit());
    }
    co_return Status();
}

async::Task<Status> LogReplayer::finish() {
    KVSTORE_CO_TRY_OK(co_await catch_up());
    if (!is_continued_) {
        reach(Landmark::kLogNotContinued);
        log_.restart(group_.apply_loop().applied(), group_.apply_loop().meta().term);
    }
    const bool is_hasty = planted_bug(bugs::kGroupRecoversUncommitted);
    KVSTORE_CO_TRY_OK(co_await replay_all(is_hasty ? log_.last_index() : sure_commit()));
    co_return check_whole();
}

async::Task<Status> LogReplayer::finish_batch() {
    Status committed = co_await group_.shard().finish_batch_when_ready();
    co_return unless_disk_full(std::move(committed));
}

// Whether the power took entries that durability `interval` may lose, and left a commit index that
// covers them: release 0.1.0 wrote the index first. That can happen to every member at once, so
// the replica goes on from its last entry, as it does where the index was lost with the entries.
//
// With `always` it may not. It may have acknowledged what is missing, and its vote could then elect
// a leader that never had it. A majority has everything that is committed; this replica is recreated from there.
bool LogReplayer::has_lost_an_interval() const {
    return shared_.durability == storage::Durability::kInterval && !group_.is_only_voter() &&
           ends_with_entry_ && recovered_last_ == log_.last_index();
}

// The log keeps the commit index when it lets entries go, which it does once the engine has them on
// the disk. An engine that has less came back without some of its files.
Status LogReplayer::check_whole() const {
    if (recovered_.commit <= log_.last_index() || planted_bug(bugs::kGroupHidesLostData)) {
        return {};
    }
    if (has_lost_an_interval()) {
        log_warning("the newest log entries are lost, as durability `interval` allows",
                    {{"shard", group_.id().value()},
                     {"last", log_.last_index().value()},
                     {"committed", recovered_.commit.value()}});
        return {};
    }
    return {Code::kCorruption,
            shard_name(group_.id()) + ": data is missing. Everything up to index " +
                std::to_string(recovered_.commit.value()) +
                " was committed, and the shard's files and the log hold it only up to " +
                std::to_string(log_.last_index().value()) +
                "; put the shard's files back, or restore the data directory from a backup"};
}

raft::HardState LogReplayer::state_to_resume() const {
    raft::HardState state = recovered_;
    // What is applied was committed, whatever the last state that was written says.
    state.commit =
        std::min(std::max(sure_commit(), group_.apply_loop().applied()), log_.last_index());
    // Entries are written before the state of their term, and a vote leaves after it: a term that
    // only entries know is one in which this member has not voted.
    const Term last = log_.term(log_.last_index()).value_or(Term());
    if (last > state.term) {
        state.term = last;
        state.vote = NodeId();
    }
    return state;
}

}  // namespace kvstore::replication

#include "replication/replica/ready_writer.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "base/assert.h"
#include "replication/planted_bugs.h"

namespace kvstore::replication {
namespace {

// Votes, and refusals of entries: what term and vote are enough for.
bool needs_no_entries(const raft::Message& message) {
    return message.kind == raft::MessageKind::kVoteReply ||
           message.kind == raft::MessageKind::kPreVoteReply ||
           (message.kind == raft::MessageKind::kAppendReply && message.reject);
}

// Makes one Ready of two, the second of which brings no entries.
void fold(raft::Ready& into, raft::Ready ready) {
    into.seq = ready.seq;
    into.must_sync = into.must_sync || ready.must_sync;
    if (ready.hard) {
        into.hard = ready.hard;
    }
    std::ranges::move(ready.send_after_persist, std::back_inserter(into.send_after_persist));
}

}  // namespace

// Term and vote count from here on, whatever waits: to promise early is to promise no less.
void ReadyWriter::push(raft::Ready ready) {
    if (ready.hard) {
        KVSTORE_ASSERT(ready.hard->term >= state_.term);
        is_state_written_ =
            is_state_written_ && state_.term == ready.hard->term && state_.vote == ready.hard->vote;
        state_.term = ready.hard->term;
        state_.vote = ready.hard->vote;
    }
    if (ready.install != nullptr) {
        // It replaces the whole log, and so whatever waits to get there.
        for (const raft::Ready& replaced : waiting_) {
            std::ranges::copy_if(replaced.send_after_persist,
                                 std::back_inserter(ready.send_after_persist),
                                 needs_no_entries);
        }
        waiting_.clear();
    }
    // A full disk may take days, and elections go on meanwhile: they do not fill the memory.
    if (!waiting_.empty() && ready.append.empty() && ready.install == nullptr) {
        fold(waiting_.back(), std::move(ready));
    } else {
        waiting_.push_back(std::move(ready));
    }
}

Status ReadyWriter::write(storage::Wal* wal, storage::WalClient& client) {
    Status appended;
    auto next = waiting_.begin();
    for (; next != waiting_.end(); ++next) {
        appended = append(wal, client, *next);
        if (!appended.ok()) {
            break;
        }
        writing_.push_back({.write = last_write_,
                            .seq = next->seq,
                            .then_send = std::move(next->send_after_persist)});
    }
    waiting_.erase(waiting_.begin(), next);
    return appended.code() == Code::kDiskFull ? send_votes_ahead(wal, client) : appended;
}

Status ReadyWriter::append(storage::Wal* wal, storage::WalClient& client, raft::Ready& ready) {
    const bool is_write = ready.must_sync || !ready.append.empty() || ready.install != nullptr;
    if (ready.install != nullptr) {
        log_.restart(ready.install->index, ready.install->term);
        if (wal != nullptr) {
            KVSTORE_TRY_OK(
                wal->append_start(client, id_, ready.install->term, ready.install->index));
            last_write_ = wal->gathering_write();
        }
    }
    if (planted_bug(bugs::kGroupCommitsBeforeEntries) && ready.hard && is_write) {
        note_commit(ready.hard->commit);
        KVSTORE_TRY_OK(write_state(wal, client));
    }
    KVSTORE_TRY_OK(append_entries(wal, client, ready));
    if (ready.hard) {
        KVSTORE_ASSERT(ready.hard->commit <= log_.last_index());
        note_commit(ready.hard->commit);
    }
    // That more is committed is worth no write of its own: it goes with the next.
    return is_write ? write_state(wal, client) : Status();
}

void ReadyWriter::note_commit(Index commit) {
    is_state_written_ = is_state_written_ && state_.commit == commit;
    state_.commit = commit;
}

Status ReadyWriter::append_entries(storage::Wal* wal,
                                   storage::WalClient& client,
                                   raft::Ready& ready) {
    Status appended;
    auto next = ready.append.begin();
    for (; next != ready.append.end(); ++next) {
        if (wal != nullptr) {
            appended = wal->append(client,
                                   {.group = id_,
                                    .term = next->term,
                                    .index = next->index,
                                    .kind = static_cast<std::uint8_t>(next->kind),
                                    .data = next->data.view()});
            if (!appended.ok()) {
                break;
            }
        }
        const bool follows = log_.append(*next);
        KVSTORE_ASSERT(follows);
    }
    if (wal != nullptr && next != ready.append.begin()) {
        last_write_ = wal->gathering_write();
    }
    if (!appended.ok()) {
        // What the log has taken is not given to it again.
        ready.append.erase(ready.append.begin(), next);
    }
    return appended;
}

Status ReadyWriter::write_state(storage::Wal* wal, storage::WalClient& client) {
    if (is_state_written_ || wal == nullptr || planted_bug(bugs::kGroupTermNotPersisted)) {
        return {};
    }
    KVSTORE_TRY_OK(wal->append_state(
        client, {.group = id_, .term = state_.term, .vote = state_.vote, .commit = state_.commit}));
    last_write_ = wal->gathering_write();
    is_state_written_ = true;
    return {};
}

Status ReadyWriter::send_votes_ahead(storage::Wal* wal, storage::WalClient& client) {
    if (planted_bug(bugs::kGroupVotesWaitForEntries)) {
        return {};
    }
    std::vector<raft::Message> votes;
    for (raft::Ready& ready : waiting_) {
        std::ranges::copy_if(ready.send_after_persist, std::back_inserter(votes), needs_no_entries);
        std::erase_if(ready.send_after_persist, needs_no_entries);
    }
    if (votes.empty()) {
        return {};
    }
    KVSTORE_TRY_OK(write_state(wal, client));
    writing_.push_back({.write = last_write_, .seq = 0, .then_send = std::move(votes)});
    return {};
}

ReadyWriter::Done ReadyWriter::take_done(std::uint64_t durable_write) {
    Done done;
    auto next = writing_.begin();
    for (; next != writing_.end() && next->write <= durable_write; ++next) {
        done.seq = std::max(done.seq, next->seq);
        if (done.messages.empty()) {
            done.messages.swap(next->then_send);
        } else {
            std::ranges::move(next->then_send, std::back_inserter(done.messages));
        }
    }
    writing_.erase(writing_.begin(), next);
    return done;
}

void ReadyWriter::clear() {
    waiting_.clear();
    writing_.clear();
}

}  // namespace kvstore::replication

// Carries the entries and states of a group's consensus core (raft::Ready) to the write-ahead log.
//
// Readys go into the log in the order in which the core gave them, and the parts of one in this:
//
//     the start of an installed state -> entries -> the state that counts on them (term, vote,
//     commit index)
//
// Entries come first. If the state did, a crash between the two would leave a commit index that
// covers whatever stood at those indexes before, and the next start would apply that. The other way
// round, a crash leaves entries that a later start may hold to be of no known commit, and whose
// term is proof enough that this member had entered it.
//
// A full disk refuses entries and takes states, which are tiny. Readys then wait, in order, and are
// tried again with each tick. Votes do not wait with them: they need the state alone. The log
// compared before the vote includes the entries that wait, so the vote is as good as one whose
// entries are written; and the acknowledgement of those entries leaves after them, whenever that
// is.
#pragma once

#include <cstdint>
#include <vector>

#include "base/id.h"
#include "base/status.h"
#include "raft/messages.h"
#include "replication/replica/log/raft_log.h"
#include "storage/wal/wal.h"

namespace kvstore::replication {

// Lifetime    Owned by its group. `log` outlives it.
// Runs on     The core of its group.
// Invariants  the commit index of state() lies within what the log was given
//             term and vote of state() never go back
//             a message leaves only when the log has on the disk what it promises
class ReadyWriter {
public:
    // Finished writes, for the core and for peers.
    struct Done {
        std::uint64_t seq = 0;  // 0: no Ready is
        std::vector<raft::Message> messages;
    };

    ReadyWriter(GroupId id, RaftLog& log) : id_(id), log_(log) {}

    [[nodiscard]] const raft::HardState& state() const { return state_; }
    // The state that this member begins with, and the state that the log has.
    void recover(const raft::HardState& state, const raft::HardState& written) {
        state_ = state;
        is_state_written_ = state == written;
    }

    void push(raft::Ready ready);
    // Whether something waits for room on a full disk.
    [[nodiscard]] bool is_waiting() const { return !waiting_.empty(); }
    // Gives the log what it takes. `wal` is null where durability is `memory`.
    // Errors: of the log, which has failed then; a full disk is none.
    Status write(storage::Wal* wal, storage::WalClient& client);
    // Gives the log the newest state, if it has an older one. Errors: as write().
    Status write_state(storage::Wal* wal, storage::WalClient& client);
    // Takes out what is done once this write of the log is durable.
    [[nodiscard]] Done take_done(std::uint64_t durable_write);
    // The log has failed: nothing more will be done.
    void clear();

private:
    // The work that becomes durable with a write of the log.
    struct Writing {
        std::uint64_t write = 0;
        std::uint64_t seq = 0;  // 0: votes that went ahead of their Ready
        std::vector<raft::Message> then_send;
    };

    Status append(storage::Wal* wal, storage::WalClient& client, raft::Ready& ready);
    void note_commit(Index commit);
    Status append_entries(storage::Wal* wal, storage::WalClient& client, raft::Ready& ready);
    Status send_votes_ahead(storage::Wal* wal, storage::WalClient& client);

    GroupId id_;
    RaftLog& log_;
    raft::HardState state_;
    bool is_state_written_ = true;
    std::uint64_t last_write_ = 0;  // the write of the log that has the newest of what it was given
    // Both are short. A deque would allocate for nearly every element.
    std::vector<raft::Ready> waiting_;  // not in the log yet
    std::vector<Writing> writing_;
};

}  // namespace kvstore::replication

// Finds out that the members of a group have committed different histories.
//
// Raft rules this out while disks keep their content. A majority that is restored from older copies
// elects a leader without the newer entries, and commits others at the same indexes.
//
// Index and term identify an entry only if no term is used twice. A restored member would count on
// from its copy's term, so a member that restarts takes its next term from the wall clock. A wrong
// clock weakens this check and nothing else: Raft allows any higher term.
#pragma once

#include <optional>
#include <vector>

#include "base/id.h"
#include "base/time.h"
#include "raft/messages.h"
#include "raft/node.h"

namespace kvstore::replication {

// Returns a term above those of all elections before `now`.
[[nodiscard]] Term first_term_after(WallTime now);

// Remembers the first entry of a new term that was committed since this member started. After a
// restore the histories part at this entry. Leaders name it in their messages, because their log
// may have dropped it by the time a member with the other history returns.
class HistoryMark {
public:
    HistoryMark() = default;
    explicit HistoryMark(Term term_at_start) : term_(term_at_start) {}

    void note_committed(const std::vector<raft::Entry>& entries);
    // Whether messages of this kind carry the mark. The core ignores their hint fields.
    [[nodiscard]] static bool is_carried_by(raft::MessageKind kind) {
        return kind == raft::MessageKind::kHeartbeat || kind == raft::MessageKind::kReadIndexReply;
    }
    [[nodiscard]] raft::Message attach_to(raft::Message message) const;

private:
    Index index_;  // 0: no such entry yet
    Term term_;
};

// Returns the index of an entry that `message` names and that cannot be in one log with the entries
// that `member` has committed.
[[nodiscard]] std::optional<Index> find_contradiction(const raft::Node& member,
                                                      const raft::Message& message);

}  // namespace kvstore::replication

// Commands that a member has taken and not answered yet.
//
//     gathered in this turn -> in the log, at a place -> committed and applied, or lost
//
// A place is an index of a term. A leader that lost its place and comes back has commands of two
// terms here, and the later ones may stand at lower indexes than the earlier ones. The term
// therefore decides: terms never fall along a log, so an entry that is committed ends the hopes of
// everything that was proposed in an earlier term and has not been applied before it.
#pragma once

#include <cstddef>
#include <deque>
#include <span>
#include <vector>

#include "base/id.h"
#include "base/status.h"
#include "raft/messages.h"
#include "replication/group.h"
#include "replication/node_count.h"

namespace kvstore::replication {

// Lifetime    Owned by its group. Empty before destruction.
// Runs on     The core of its group.
// Invariants  each command is answered once: it leaves before it is told anything
//             those with a place come first, in the order of their terms and, within one, of their
//             indexes
class PendingProposals {
public:
    // An entry that will never be committed. Its proposal has not been called.
    struct Lost {
        Proposal* proposal = nullptr;
        raft::Payload entry;
    };

    // `bytes` counts what is under way in all groups of the core.
    explicit PendingProposals(NodeCount& bytes) : bytes_(bytes) {}
    PendingProposals(const PendingProposals&) = delete;
    PendingProposals& operator=(const PendingProposals&) = delete;
    ~PendingProposals();

    [[nodiscard]] bool empty() const { return pending_.empty(); }
    [[nodiscard]] bool has_placed_before(Term term) const {
        return !empty() && pending_.front().term < term && pending_.front().index != Index();
    }

    // A command that has no place yet. `proposal` may be null: nobody waits.
    void gather(Proposal* proposal, std::size_t bytes);
    // The gathered commands stand in the log from here on, one after the other.
    // It takes their `entries`.
    void place_gathered(raft::Proposed first, std::span<raft::Payload> entries);
    // The gathered commands never came into the log. Returns: their proposals, not yet called.
    [[nodiscard]] std::vector<Proposal*> take_gathered();

    // The entry at `index` of `term` is about to be applied. Those that it rules out go to `lost`.
    // Returns: who waits for its outcome; null: nobody. It is the caller's to tell.
    [[nodiscard]] Proposal* take(Index index, Term term, std::vector<Lost>& lost);
    // The replica's state was replaced by one that holds everything up to `index` of `term`: what
    // became of commands below is in it, and nobody can tell.
    void pass_over(Index index, Term term);
    // Tells everybody that nothing is known, but for those up to `applying`, whose entries are
    // being applied.
    void give_up(Index applying, const Status& why);

private:
    struct Pending {
        Proposal* proposal = nullptr;
        std::size_t bytes = 0;
        Index index;  // 0: gathered
        Term term;
        raft::Payload entry{};
    };

    [[nodiscard]] bool is_decided_by(Index index, Term term) const;
    Pending take_first();
    void leave(const Pending& pending, const Status& why);

    NodeCount& bytes_;
    std::deque<Pending> pending_;
    std::size_t gathered_ = 0;  // the last so many have no place yet
};

}  // namespace kvstore::replication

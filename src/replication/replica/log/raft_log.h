// A group's log in memory, as the consensus core reads it: what the write-ahead log holds and peers
// or the apply loop may still ask for.
//
// Entries that are applied stay for peers that are a little behind, up to a bound in bytes. Those
// beyond it that a peer still lacks go to files (kept_entries.h): a peer that is sent a state needs
// all that follows it. A peer that is behind them too is sent a state. The write-ahead log keeps
// its own, by other rules.
#pragma once

#include <cstddef>
#include <deque>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "raft/log_view.h"
#include "raft/types.h"
#include "replication/replica/log/kept_entries.h"

namespace kvstore::replication {

// Lifetime    Outlives the raft::Node that reads it.
// Runs on     The core of its group.
// Invariants  indexes rise by one; the entry before the first in memory is start_index() of
//             start_term(), and the last of those in files
class RaftLog final : public raft::LogView {
public:
    // Where to keep what peers lack; without it nothing is kept beyond the bound.
    void keep_in(std::unique_ptr<KeptEntries> kept) { kept_ = std::move(kept); }

    // Forgets everything: the log begins after `index`.
    void restart(Index index, Term term);

    // Puts an entry behind the others, or in the place of one, which ends what follows it.
    // Returns: false when there would be a gap, or it stands below the first.
    [[nodiscard]] bool append(raft::Entry entry);
    // Drops everything from `index` on.
    void truncate(Index index);

    // Takes entries up to `applied` from the front while more than `bytes_max` are in memory: keeps
    // those from `lacking` on, and forgets the others.
    // Requires: `applied` is within the log.
    void trim(Index applied, std::size_t bytes_max, Index lacking);

    // What a peer is sent whose next entry is gone.
    void set_snapshot(raft::SnapshotRef snapshot) { snapshot_ = std::move(snapshot); }

    // Before the first entry in memory.
    [[nodiscard]] Index start_index() const noexcept { return start_; }
    [[nodiscard]] Term start_term() const noexcept { return start_term_; }
    [[nodiscard]] std::size_t bytes() const noexcept { return bytes_; }
    [[nodiscard]] bool empty() const noexcept { return entries_.empty(); }
    // Whether an entry up to `index` may stand in a file of kept entries.
    [[nodiscard]] bool keeps_files_up_to(Index index) const {
        return has_kept() && kept_->first_index() <= index;
    }
    // Null outside the part in memory.
    [[nodiscard]] const raft::Entry* find(Index index) const;

    // ---- for the core ----
    [[nodiscard]] Index first_index() const override {
        return has_kept() ? kept_->first_index() : start_.next();
    }
    [[nodiscard]] Index last_index() const override { return start_.plus(entries_.size()); }
    [[nodiscard]] std::optional<Term> term(Index index) const override;
    raft::LogAnswer entries(Index low,
                            Index high,
                            std::size_t bytes_max,
                            std::vector<raft::Entry>& out) const override;
    [[nodiscard]] raft::SnapshotRef snapshot() const override { return snapshot_; }

    // Suspends: until no file is touched any more.
    async::Task<void> stop();

private:
    [[nodiscard]] bool has_kept() const { return kept_ != nullptr && !kept_->empty(); }

    std::deque<raft::Entry> entries_;
    Index start_;
    Term start_term_;
    // All entries from `run_start_` on have `run_term_`, so term() rarely has to read one.
    Index run_start_;
    Term run_term_;
    std::size_t bytes_ = 0;
    raft::SnapshotRef snapshot_;
    std::unique_ptr<KeptEntries> kept_;  // what stands before start_
};

}  // namespace kvstore::replication

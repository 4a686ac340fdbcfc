// Entries of a group's log that some peer lacks and memory has no room for, in files.
//
// A peer that is sent a state needs every entry behind it as soon as the state is in its place. The
// state of a large shard travels for minutes, and under steady writes the log grows meanwhile by
// more than memory is to hold. Without its entries the peer would need another state, and another.
//
// The entries stand in runs of about a megabyte. While little is kept it stays in memory, as it
// does for a peer that is behind for a moment. Beyond that the oldest full run goes to a file of
// its own, and is read back when it is asked for. Nothing is synced: the files only save a peer
// another state. So a crash, a full disk, damage, or too many entries cost no more than that, and
// the answer to each of them is the same: all of it is given up, and peers that lack any of it are
// sent a state.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "async/sync.h"
#include "async/task.h"
#include "base/callback.h"
#include "base/id.h"
#include "base/status.h"
#include "env/env.h"
#include "raft/log_view.h"
#include "raft/types.h"
#include "replication/node_count.h"

namespace kvstore::replication {

// Below the shard's folder.
[[nodiscard]] std::string kept_folder(ShardId shard);

// The entries that all groups of a node keep together.
struct KeptBudget {
    std::uint64_t bytes_max = UINT64_MAX;      // Thresholds::kept_log_bytes_max
    std::uint64_t unwritten_max = 32U << 20U;  // Thresholds::kept_log_memory_max
    NodeCount bytes{};
    NodeCount unwritten{};  // of them in no file
};

// Lifetime    Owned by its group. stop() before destruction.
// Runs on     One core.
// Invariants  indexes rise by one, from first_index() to last_index()
class KeptEntries {
public:
    // Files stand in `folder`, which is made when it is needed. `on_loaded` is told that what was
    // asked for is at hand, or has been given up.
    KeptEntries(env::Env& env, std::string folder, KeptBudget& budget, Callback<void()> on_loaded);
    KeptEntries(const KeptEntries&) = delete;
    KeptEntries& operator=(const KeptEntries&) = delete;
    ~KeptEntries();

    // Puts an entry behind the last, or begins with it. `before` is the term of the one before it.
    // Requires: its index is last_index() + 1, or empty().
    void push(raft::Entry entry, Term before);
    // Nobody needs entries up to `index` any more. Those of its run may stay.
    void release(Index index);
    void clear();

    [[nodiscard]] bool empty() const { return runs_.empty(); }
    // Require: not empty().
    [[nodiscard]] Index first_index() const { return runs_.front().first; }
    [[nodiscard]] Index last_index() const { return runs_.back().last; }
    // None outside [first_index() - 1, last_index()].
    [[nodiscard]] std::optional<Term> term(Index index) const;
    // As raft::LogView::entries(), which may stop earlier; kNotLoaded: on_loaded follows.
    // Requires: `low` is in [first_index(), last_index()].
    raft::LogAnswer entries(Index low,
                            Index high,
                            std::size_t bytes_max,
                            std::vector<raft::Entry>& out);

    // Suspends: until nothing touches a file any more. The files stay for the next start, which
    //           removes them.
    async::Task<void> stop();

private:
    static constexpr std::size_t kRunBytes = 1U << 20U;
    // All is given up when the disk lets so many times KeptBudget::unwritten_max come together.
    static constexpr std::uint64_t kGiveUpTimes = 4;
    // Runs in files that are in memory too; as many peers can be at different places.
    static constexpr std::size_t kLoadedMax = 2;
    // The disk keeps so much of itself free for what it must take.
    static constexpr std::uint64_t kFreeShare = 10;

    enum class Place : std::uint8_t { kMemory, kFile, kBoth };
    struct TermStart {
        Index index;
        Term term;
    };
    struct Run {
        std::uint64_t number = 0;  // rises by one from run to run
        Index first{};
        Index last{};
        std::size_t bytes = 0;
        std::vector<TermStart> terms{};
        Place place = Place::kMemory;
        bool is_loading = false;
        std::uint64_t asked_at = 0;          // of use_
        std::vector<raft::Entry> entries{};  // none where it is in the file alone
    };

    [[nodiscard]] Run* find_run(std::uint64_t number);
    [[nodiscard]] const Run& run_of(Index index) const;
    // The oldest run that should go to a file now; null: there is none.
    Run* next_to_write();
    async::Task<void> write_runs();
    async::Task<Status> write(std::uint64_t number, Bytes content);
    async::Task<void> load(std::uint64_t number);
    // Errors: kCorruption.
    Status take_loaded(std::uint64_t number, Bytes content);
    async::Task<void> remove_file(std::uint64_t number);
    void pop_front();
    void forget_least_used();
    void give_up(std::string_view why);
    [[nodiscard]] std::string path_of(std::uint64_t number) const;

    env::Env& env_;
    std::string folder_;
    KeptBudget& budget_;
    Callback<void()> on_loaded_;
    std::deque<Run> runs_;
    Term before_;  // of the entry before the first
    std::uint64_t next_number_ = 1;
    std::uint64_t written_to_ = 0;  // the last run that is in a file
    std::uint64_t use_ = 0;
    bool is_writing_ = false;
    async::Gate gate_;
};

}  // namespace kvstore::replication

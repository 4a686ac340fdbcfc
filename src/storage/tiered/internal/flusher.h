// Turns periods of changes into flushes of the sorted files, one at a time.
//
// A flush that fails keeps its period frozen and is tried again. Rows change on in the open period
// meanwhile, until both together are too large.
#pragma once

#include <cstdint>

#include "async/sync.h"
#include "base/callback.h"
#include "env/env.h"
#include "storage/engines.h"
#include "storage/sorted/sorted_files.h"
#include "storage/tiered/internal/changes.h"
#include "storage/tiered/internal/keeper.h"
#include "storage/tiered/internal/shared_memory.h"

namespace kvstore::storage::tiered {

class Flusher final : public Keeper {
public:
    // All of them outlive it.
    struct Parts {
        const memory::TableSet& tables;
        Changes& changes;
        sorted::SortedFiles& files;
        const MemoryShare& share;
    };

    struct Hooks {
        BeforeState before_state;
        Callback<void()> on_flush;  // the files have a period, and it was dropped in this turn
    };

    Flusher(env::Env& env, Parts parts, const EngineOptions& options, Hooks hooks);

    Status on_commit(bool has_changed) override;
    async::Task<Status> wait_for_room() override;
    [[nodiscard]] Index durable_index() const override { return parts_.files.applied_index(); }
    async::Task<Status> persist() override;
    async::Task<Status> verify() override;
    [[nodiscard]] EngineStatistics statistics() const override { return parts_.files.statistics(); }
    async::Task<void> close() override;

    // Cuts the open period as soon as it can.
    void request();
    [[nodiscard]] bool is_requested() const { return is_wanted_; }
    // Now and then.
    void tend();
    [[nodiscard]] bool is_failing() const { return !failure_.ok(); }

private:
    [[nodiscard]] bool is_due() const;
    [[nodiscard]] Status check_room() const;
    void freeze_if_due();
    void start();
    async::Task<void> run();
    async::Task<Status> flush_frozen();
    async::Task<Status> next_outcome();

    env::Env& env_;
    Parts parts_;
    CutOptions options_;
    bool evicts_;
    // A replay leaves so many free, since the log needs room after it. 0 from then on.
    std::uint64_t spare_bytes_;
    Hooks hooks_;

    // Commits that changed anything: all, those in the frozen period, and those in the files.
    std::uint64_t commit_count_ = 0;
    std::uint64_t frozen_count_ = 0;
    std::uint64_t durable_count_ = 0;
    bool is_wanted_ = false;
    bool is_running_ = false;
    Status failure_;  // of the last try
    unsigned tended_count_ = 0;
    async::Event has_tried_;
    async::Semaphore files_turn_;  // a flush may remove the file that is being verified
    async::Gate gate_;
};

}  // namespace kvstore::storage::tiered

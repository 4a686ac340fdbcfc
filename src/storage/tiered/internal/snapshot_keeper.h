// Keeps whole tables in snapshots, as programs below kSortedFilesLevel expect of the kind `memory`.
#pragma once

#include <cstdint>
#include <string>

#include "async/sync.h"
#include "env/env.h"
#include "storage/memory/memory_snapshot.h"
#include "storage/memory/table_set.h"
#include "storage/snapshot/snapshot.h"
#include "storage/tiered/internal/keeper.h"

namespace kvstore::storage::tiered {

class SnapshotKeeper final : public Keeper {
public:
    // The tables are those of `newest`, and outlive it.
    SnapshotKeeper(env::Env& env,
                   std::string directory,
                   memory::TableSet& tables,
                   SnapshotInfo newest,
                   BeforeState before_state);

    Status on_commit(bool has_changed) override {
        commit_count_ += has_changed ? 1 : 0;
        return {};
    }
    async::Task<Status> wait_for_room() override { co_return Status(); }
    [[nodiscard]] Index durable_index() const override { return newest_.applied; }
    async::Task<Status> persist() override;
    async::Task<Status> verify() override;
    [[nodiscard]] EngineStatistics statistics() const override {
        return {.memory_bytes = side_bytes_, .disk_bytes = newest_.bytes};
    }
    async::Task<void> close() override;

private:
    async::Task<Status> write();

    env::Env& env_;
    std::string directory_;
    memory::TableSet& tables_;
    SnapshotInfo newest_;
    BeforeState before_state_;
    // Commits that changed anything: all, and those in the newest snapshot.
    std::uint64_t commit_count_ = 0;
    std::uint64_t durable_count_ = 0;
    std::uint64_t side_bytes_ = 0;
    memory::MemorySnapshotSource* writing_ = nullptr;
    async::Semaphore turn_;  // a snapshot removes the file that is being verified
    async::Gate gate_;
};

}  // namespace kvstore::storage::tiered

// The records of a shard as its leader's programs see them: the pending table over the shard.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "async/fiber.h"
#include "base/callback.h"
#include "base/status.h"
#include "env/env.h"
#include "mvcc/ledger/ledger.h"
#include "mvcc/programs/workspace.h"
#include "mvcc/shard/pending_table.h"
#include "replication/local_group.h"
#include "replication/program_runner.h"
#include "replication/replica/group_shared.h"
#include "replication/replica/shard_clock.h"

namespace kvstore::replication {

// Why a program has stopped.
enum class Obstacle : std::uint8_t {
    kNone,
    kOnDisk,      // a record has to be fetched
    kLocked,      // by a transaction
    kUnapplied,   // it needs a key whose proposed write cannot be predicted
    kTask,        // it waits for the runner
    kSlow,        // it needs a fiber, and the shard for itself
    kOtherShard,  // it needs a key that is not here
    kFailed,
};

// Lifetime  One attempt. The caller is inside the group's gate.
class LeaderSource final : public mvcc::RecordSource {
public:
    // `pending` is null if all commands with keys are applied.
    LeaderSource(const GroupShared& shared,
                 LocalGroup& group,
                 const ShardClock& clock,
                 const ProgramSite& site,
                 mvcc::PendingTable* pending);
    virtual ~LeaderSource() = default;

    // From now on it waits instead of stopping, as long as `check` succeeds.
    // Requires: nothing is pending, and no other command with keys is proposed meanwhile.
    void wait_on(async::Fiber& fiber, Callback<Status()> check);
    void begin_program();
    // As Engine::hint_all().
    void hint_all(std::span<const ByteView> keys) { group_.shard().engine().hint_all(keys); }

    [[nodiscard]] mvcc::Workspace::Setting setting() const { return setting_; }
    [[nodiscard]] Obstacle obstacle() const { return obstacle_; }
    [[nodiscard]] const Status& failure() const { return failure_; }
    [[nodiscard]] std::uint64_t steps() const { return steps_; }
    [[nodiscard]] bool has_read_pending() const { return has_read_pending_; }
    // At which all keys were listed or counted.
    [[nodiscard]] std::optional<Revision> listed_revision() const { return listed_revision_; }
    [[nodiscard]] std::vector<Bytes>& keys_on_disk() { return keys_on_disk_; }
    [[nodiscard]] std::optional<async::Task<void>>& task() { return task_; }

    storage::Lookup find(ByteView key, mvcc::Record& record) override;
    void ask_for_applied_state() override { stop(Obstacle::kUnapplied); }
    std::optional<std::vector<mvcc::ListedKey>> list(ByteView from,
                                                     ByteView to,
                                                     std::size_t count_max) override;
    std::optional<std::uint64_t> count_keys() override;
    [[nodiscard]] bool is_whole_keyspace() const override {
        return site_.from.empty() && site_.to.empty();
    }
    [[nodiscard]] bool is_cache_full() const override;
    [[nodiscard]] bool may_be_missing_since(ByteView key, Revision revision) const override {
        return group_.shard().ledger().missing_keys.is_missing_since(key, revision);
    }
    [[nodiscard]] const mvcc::LinkRules& links() const { return group_.shard().ledger().links; }
    [[nodiscard]] const mvcc::RecordedRanges& recorded() const {
        return group_.shard().ledger().recorded;
    }
    [[nodiscard]] const mvcc::TableDefinitions* tables() const override {
        return &group_.shard().ledger().tables;
    }
    void settle_end(mvcc::Operation& operation) override;
    bool keep_running(std::uint64_t steps) override;
    bool wait_for(async::Task<void> task) override;

private:
    storage::Lookup stop(Obstacle obstacle);
    bool succeeds(const Status& status);
    storage::Lookup wait_and_find(ByteView key, mvcc::Record& record);
    bool wait_while(Callback<bool()> is_locked);
    std::optional<mvcc::ScanPage> scan(const mvcc::ScanRequest& request);

    env::Env& env_;
    LocalGroup& group_;
    const ProgramSite& site_;
    mvcc::PendingTable* const pending_;
    const mvcc::Workspace::Setting setting_;
    async::Fiber* fiber_ = nullptr;
    Callback<Status()> check_;

    Obstacle obstacle_ = Obstacle::kNone;
    Status failure_;
    std::uint64_t steps_ = 0;
    std::uint64_t steps_end_ = kStepsMax;  // of this program, or of this turn on a fiber
    bool has_read_pending_ = false;
    std::optional<Revision> listed_revision_;
    std::vector<Bytes> keys_on_disk_;
    std::optional<async::Task<void>> task_;
    Bytes loaded_;
};

}  // namespace kvstore::replication

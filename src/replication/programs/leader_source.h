// The records of a shard as its leader's programs see them: the pending table over the shard.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "base/status.h"
#include "env/env.h"
#include "mvcc/ledger/ledger.h"
#include "mvcc/programs/page_stream.h"
#include "mvcc/shard/pending_table.h"
#include "replication/local_group.h"
#include "replication/program_runner.h"
#include "replication/programs/long_run.h"
#include "replication/replica/group_shared.h"
#include "replication/replica/shard_clock.h"
#include "replication/replica/size_quota.h"

namespace kvstore::replication {

// Why a program has stopped.
enum class Obstacle : std::uint8_t {
    kNone,
    kOnDisk,           // a record has to be fetched
    kLocked,           // by a transaction
    kLockedByProgram,  // it writes a key that a long program has locked
    kUnapplied,        // it needs a key whose proposed write cannot be predicted
    kTask,             // it waits for the runner
    kLong,             // it needs a fiber
    kOtherShard,       // it needs a key that is not here
    kFailed,
};

// Lifetime  One attempt. The caller is inside the group's gate.
class LeaderSource final : public mvcc::StreamingSource {
public:
    // For short programs, which stop at an obstacle.
    LeaderSource(const GroupShared& shared,
                 LocalGroup& group,
                 const ShardClock& clock,
                 const ProgramSite& site,
                 mvcc::PendingTable* pending,
                 const ProgramLocks& locks);
    virtual ~LeaderSource() = default;

    // From now on it reads through `run`, which waits instead of stopping.
    void read_through(LongRun& run) { long_ = &run; }
    void begin_program(const mvcc::Workspace& workspace);
    // Whether the workspace of short programs has written a key that a long one has locked.
    [[nodiscard]] bool meets_program_locks(const mvcc::Workspace& workspace) const;
    // Short programs may write only few pages, since the deletion of pages is behind.
    void spare_pages(bool must) { must_spare_pages_ = must; }
    [[nodiscard]] bool must_spare_pages() const { return must_spare_pages_; }
    // A batch ends with the program that may use up the quota. A full cache refuses such programs.
    void keep_within(const SizeQuota& quota) {
        full_bytes_ = quota.is_on() && !is_cache_full() ? quota.bytes_left() + 1 : UINT64_MAX;
    }
    // So many written bytes may fill the cache.
    [[nodiscard]] std::uint64_t full_bytes() const { return full_bytes_; }
    // A program that writes counts as long if its reply is large, so that the reply is staged.
    void stage_replies(bool must) { must_stage_replies_ = must; }
    [[nodiscard]] bool must_stage_replies() const { return must_stage_replies_; }
    // As Engine::hint_all().
    void hint_all(std::span<const ByteView> keys) { group_.shard().engine().hint_all(keys); }

    [[nodiscard]] mvcc::Workspace::Setting setting() const { return setting_; }
    [[nodiscard]] Obstacle obstacle() const { return obstacle_; }
    [[nodiscard]] std::uint64_t steps() const { return steps_; }
    [[nodiscard]] bool has_read_pending() const { return has_read_pending_; }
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
    Status make_room(std::size_t reply_bytes) override;
    mvcc::PageStream* open_stream(ByteView owner) override;

private:
    storage::Lookup stop(Obstacle obstacle);
    // Stops the program unless `goes_on`, which it returns.
    bool follow(bool goes_on);
    std::optional<mvcc::ScanPage> scan(const mvcc::ScanRequest& request);

    LocalGroup& group_;
    const ProgramSite& site_;
    mvcc::PendingTable* const pending_;
    const mvcc::Workspace::Setting setting_;
    const ProgramLocks& locks_;
    LongRun* long_ = nullptr;

    Obstacle obstacle_ = Obstacle::kNone;
    std::uint64_t steps_ = 0;
    std::uint64_t steps_end_ = kStepsMax;  // of this program
    std::uint64_t full_bytes_ = UINT64_MAX;
    bool has_read_pending_ = false;
    bool has_read_locked_key_ = false;
    bool must_spare_pages_ = false;
    bool must_stage_replies_ = false;
    std::vector<Bytes> keys_on_disk_;
    std::optional<async::Task<void>> task_;
};

}  // namespace kvstore::replication

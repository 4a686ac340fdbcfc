// The engine: rows in memory, written to sorted files by flushes, and history beside them.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "async/sync.h"
#include "env/env.h"
#include "storage/engine.h"
#include "storage/engines.h"
#include "storage/history/change_log.h"
#include "storage/memory/table_set.h"
#include "storage/snapshot/snapshot.h"
#include "storage/sorted/sorted_files.h"
#include "storage/tiered/internal/changes.h"
#include "storage/tiered/internal/expiry_floor.h"
#include "storage/tiered/internal/flusher.h"
#include "storage/tiered/internal/load_queue.h"
#include "storage/tiered/internal/memory_tuner.h"
#include "storage/tiered/internal/residence.h"
#include "storage/tiered/internal/shared_memory.h"

namespace kvstore::storage::tiered {

// Lifetime  As Engine. Snapshot sources and readers end before it does.
// Runs on   One core, but for what a PointReader does.
class TieredEngine final : public Engine {
public:
    // Requires: options.memory.
    TieredEngine(env::Env& env, std::string directory, EngineOptions options);
    TieredEngine(const TieredEngine&) = delete;
    TieredEngine& operator=(const TieredEngine&) = delete;
    ~TieredEngine() override;

    // Before anything else, and close() follows also where it fails. Errors: as open_engine().
    async::Task<Status> open();

    Lookup find(Table table, ByteView key, ByteView* value) override;
    void hint(Table table, ByteView key) override { tables_.hint(table, key); }
    void hint_all(std::span<const ByteView> keys) override {
        tables_.unobserved(Table::kCurrent).hint_all(keys);
    }
    std::size_t find_all(std::span<const ByteView> keys, std::span<ByteView> values) override;
    async::Task<Result<std::optional<Bytes>>> load(Table table, Bytes key) override;
    [[nodiscard]] bool is_resident() const override { return residence_.stage() == Stage::kWhole; }
    void hold_rows(bool are_held) override;
    [[nodiscard]] bool holds_rows() const override { return residence_.is_held(); }
    async::Task<Status> prefetch(std::vector<Bytes> keys, std::size_t bytes_max) override {
        return fetch(std::move(keys), bytes_max, Purpose::kRead);
    }
    async::Task<Status> prefetch_to_write(std::vector<Bytes> keys, std::size_t bytes_max) override {
        return fetch(std::move(keys), bytes_max, Purpose::kWrite);
    }
    async::Task<Result<KeySlice>> prefetch_range(Bytes from, Bytes to, SliceBounds bounds) override;
    Result<bool> find_blocking(Table table, ByteView key, ByteView* value) override;
    [[nodiscard]] std::unique_ptr<PointReader> add_reader() override {
        return tables_.add_reader();
    }
    [[nodiscard]] std::unique_ptr<View> view() override;
    [[nodiscard]] bool view_blocks() const override { return !tables_.is_whole(); }

    using Engine::put;
    void put(Table table, ByteView key, ByteView head, ByteView tail) override;
    void replace(ByteView key, ByteView head, ByteView tail) override;
    [[nodiscard]] bool can_patch(ByteView key, std::size_t size) const override;
    void patch(ByteView key, ByteView head, Splices splices) override;
    void erase(Table table, ByteView key) override;
    void erase_range(Table table, ByteView from, ByteView to) override;
    Status commit(Index applied) override;
    async::Task<Status> commit_when_ready(Index applied) override;
    void open_batch() override { tables_.open_batch(); }
    [[nodiscard]] bool can_extend_batch() const override;
    Status visit_ledger(RowVisitor visitor) override;
    [[nodiscard]] ChangeLog* changes() override { return &history_; }

    [[nodiscard]] Index applied_index() const override { return tables_.applied(); }
    [[nodiscard]] Index durable_index() const override { return keeper_->durable_index(); }
    async::Task<Status> persist() override;
    void tend() override;
    [[nodiscard]] std::unique_ptr<SnapshotSource> snapshot_source() override;
    async::Task<Status> link_into(std::string directory,
                                  ShardId shard,
                                  const FirstState* state) override;
    void give_up_memory() override { share_.give_up(); }
    async::Task<Status> verify() override;
    async::Task<Status> compact() override;
    async::Task<Status> scrub() override;
    void cancel_compaction() override;
    [[nodiscard]] EngineStatistics statistics() const override;
    [[nodiscard]] TableFill fill() const override;
    async::Task<Status> close() override;

private:
    // ---- tiered_engine_open.cc ----
    // Those in another directory are a child's, which this engine opens only for their first flush.
    async::Task<Result<std::unique_ptr<sorted::SortedFiles>>> open_files(std::string directory,
                                                                         ShardId shard);
    async::Task<Result<Index>> newest_snapshot();
    async::Task<Status> open_snapshots();
    async::Task<Status> convert();
    async::Task<void> remove_snapshots();
    void begin_flushing(bool is_loaded);

    // ---- tiered_engine_link.cc ----
    void tend_trim();
    async::Task<void> trim();
    async::Task<Status> wait_for_trim();

    // ---- tiered_engine_read.cc ----
    Lookup search(Table table, ByteView key, ByteView* value);
    Lookup search_partial(Table table, ByteView key, ByteView* value);
    Lookup find_in_memory(Table table, ByteView key, ByteView* value);
    [[nodiscard]] bool is_fresh(std::uint64_t epoch) const;
    async::Task<Result<std::optional<Bytes>>> load_through_view(Table table, Bytes key);
    enum class Purpose : std::uint8_t { kRead, kWrite };
    async::Task<Status> fetch(std::vector<Bytes> keys, std::size_t bytes_max, Purpose purpose);
    bool may_pass(std::size_t key_count);
    void keep(const std::vector<Bytes>& keys,
              const std::vector<std::optional<Bytes>>& values,
              Purpose purpose);
    [[nodiscard]] std::vector<std::size_t> find_missing(const std::vector<Bytes>& keys);
    [[nodiscard]] std::vector<Bytes> missing_among(const std::vector<Bytes>& keys);

    [[nodiscard]] Noting noting(Table table) const {
        return is_resident() || table == Table::kMeta ? Noting::kListed : Noting::kCopied;
    }
    // Whether writes to the table go past memory.
    [[nodiscard]] bool is_cold(Table table) const {
        return table > Table::kCurrent && residence_.stage() == Stage::kPartial;
    }
    void erase_rows(Table table, Bytes from, ByteView to);
    // A leaving engine waits for the flush of its listed changes.
    void cut_to_leave();
    void store_history();
    void follow_compression();
    void tend_tuner();

    env::Env& env_;
    std::string directory_;
    EngineOptions options_;
    memory::TableSet tables_;
    Changes changes_;
    MemoryShare share_;
    MemoryTuner tuner_;
    Residence residence_;
    ExpiryFloor expiry_floor_;
    std::unique_ptr<sorted::SortedFiles> files_;  // null: it keeps snapshots
    LoadQueue loads_;
    std::unique_ptr<Keeper> keeper_;
    Flusher* flusher_ = nullptr;  // the keeper, where there are files
    ChangeLog history_;
    Status failure_;  // of a read that a write needed
    bool is_compaction_cancelled_ = false;
    std::size_t waiting_scrub_count_ = 0;  // for the end of the open batch
    bool is_trimming_ = false;
    bool has_stale_bounds_ = false;  // the row kBoundsKey, after the trim
    Status trim_failure_;            // of the last attempt
    Bytes found_;
    std::uint64_t load_count_ = 0;
    std::uint64_t passing_load_count_ = 0;
    std::uint64_t blocking_read_count_ = 0;
    async::Gate gate_;
};

}  // namespace kvstore::storage::tiered

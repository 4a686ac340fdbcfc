// A snapshot of the database as a View.
#pragma once

#include <memory>
#include <string>

#include <rocksdb/db.h>

#include "async/scheduler.h"
#include "async/sync.h"
#include "storage/sorted/internal/database.h"
#include "storage/sorted/sorted_files.h"

namespace kvstore::storage::sorted {

// Keeps a gate from closing. Made on the gate's core, ended on any thread.
class GatePass {
public:
    // Requires: `gate` is open.
    GatePass(async::Gate* gate, async::Scheduler* scheduler);
    GatePass(const GatePass&) = delete;
    GatePass& operator=(const GatePass&) = delete;
    ~GatePass();

private:
    async::Gate* gate_;
    async::Scheduler* scheduler_;
};

// The rows under one prefix.
class RocksCursor final : public Cursor {
public:
    // `snapshot` null: as of now.
    RocksCursor(Database& database,
                const rocksdb::Snapshot* snapshot,
                std::uint8_t prefix,
                Use use);

    void seek(ByteView key) override;
    void seek_before(ByteView key) override;
    void seek_to_last() override;
    void next() override;
    void previous() override;
    [[nodiscard]] bool valid() const override { return is_valid_; }
    [[nodiscard]] ByteView key() const override;
    [[nodiscard]] ByteView value() const override;
    [[nodiscard]] Status status() const override { return status_; }

private:
    bool may_seek();
    void arrive();

    Database& database_;
    Use use_;
    std::string lower_;
    std::string upper_;
    rocksdb::Slice lower_bound_;
    rocksdb::Slice upper_bound_;
    std::unique_ptr<rocksdb::Iterator> rows_;
    Bytes target_;
    bool is_valid_ = false;
    Status status_;
};

class RocksView final : public View {
public:
    // The rows under `prefixes` are not purged while anything shares them.
    RocksView(std::unique_ptr<GatePass> pass,
              Database& database,
              std::shared_ptr<const Prefixes> prefixes,
              Use use);
    RocksView(const RocksView&) = delete;
    RocksView& operator=(const RocksView&) = delete;
    ~RocksView() override;

    Result<bool> find(Table table, ByteView key, ByteView* value) override;
    [[nodiscard]] std::unique_ptr<Cursor> cursor(Table table) const override;

private:
    std::unique_ptr<GatePass> pass_;  // the last to go
    Database& database_;
    std::shared_ptr<const Prefixes> prefixes_;
    Use use_;
    const rocksdb::Snapshot* snapshot_;
    Bytes key_;
    rocksdb::PinnableSlice pinned_;
};

}  // namespace kvstore::storage::sorted

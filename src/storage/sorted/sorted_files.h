// The tables of a shard on the disk, as they stood after one commit. They change only by flushes.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "async/task.h"
#include "base/bytes.h"
#include "base/id.h"
#include "base/status.h"
#include "base/time.h"
#include "storage/compression.h"
#include "storage/engine.h"
#include "storage/sorted/bounded_view.h"

namespace kvstore::storage::sorted {

// What has changed from one commit to a later one.
struct Flush {
    struct OfTable {
        bool is_cleared = false;  // before `rows`
        // Null: none. It may be read on any thread, and may show erased rows.
        std::unique_ptr<Cursor> rows;
    };

    Index applied;
    std::array<OfTable, kTableCount> tables;
    // By about how much the rows have become smaller. The files keep that until they are merged.
    std::uint64_t shrunk_bytes = 0;
};

// A read of rows of kCurrent.
struct Load {
    const std::vector<Bytes>* keys = nullptr;  // they rise
    std::size_t bytes_max = SIZE_MAX;

    // kTooLarge: the rows have more than `bytes_max`. kCorruption, kIoError, kUnavailable.
    Status status{};
    std::vector<std::optional<Bytes>> values{};  // one for each key, if `status` is ok
};

// What a view is for.
enum class Use : std::uint8_t {
    kUsual,
    kOnce,   // a pass over everything, which leaves the block cache to others
    kTrial,  // the same, and damage that it meets is not final
};

// Lifetime  Owned by its engine. close() before destruction.
// Runs on   The engine's core.
// Never     Serves bytes that failed their checksum, or takes damage for absence.
class SortedFiles {
public:
    virtual ~SortedFiles() = default;

    // Of the last flush.
    [[nodiscard]] virtual Index applied_index() const = 0;
    // Errors: the first kCorruption or kIoError that is final. Every read and flush fails with it.
    [[nodiscard]] virtual Status check() const = 0;

    // Does these reads in one job of the pool, as of the call or of a later flush.
    // Returns: how long the job's thread took for them.
    virtual async::Task<Duration> load(std::span<Load* const> loads) = 0;
    // For any thread; it may block. While add() runs, each row is as before or as after it, and a
    // table that the flush clears may be anything.
    [[nodiscard]] std::unique_ptr<View> view(Use use) {
        return bounded_view(whole_view(use), bounds_);
    }

    // Makes the flush durable as a whole. After a crash or a failure, all of it is there or nothing.
    // Requires: no other is under way.
    // Errors:   kDiskFull, kIoError, kCorruption; kUnavailable: they are closing. The same flush may
    //           be added again.
    virtual async::Task<Status> add(Flush flush) = 0;

    // Gives an empty folder the same files, for the engine of `shard`.
    // Errors: kDiskFull, kIoError, kCorruption; kUnavailable: they are closing.
    virtual async::Task<Status> link_into(std::string directory, ShardId shard) = 0;
    // Whether they were opened with a row kBoundsKey, and trim() has not succeeded since.
    [[nodiscard]] bool has_foreign_rows() const { return bounds_ != nullptr; }
    // Removes those rows. That is durable with the next flush at the latest.
    // Requires: has_foreign_rows(), and no other trim() is under way.
    // Errors:   as add(). It may be called again.
    virtual async::Task<Status> trim() = 0;

    // As those of Engine.
    virtual async::Task<Status> verify() = 0;
    virtual async::Task<Status> compact() = 0;
    virtual async::Task<Status> scrub() { return compact(); }
    virtual void cancel_compaction() {}
    virtual void tend() {}
    // For the files that it writes after the next tend() or compact(). Requires: not kDefault.
    virtual void set_compression(Compression /*compression*/) {}
    [[nodiscard]] virtual EngineStatistics statistics() const = 0;

    // Makes long calls end soon.
    virtual void begin_closing() {}
    // Suspends: until every view has ended.
    virtual async::Task<Status> close() = 0;

protected:
    [[nodiscard]] virtual std::unique_ptr<View> whole_view(Use use) = 0;
    [[nodiscard]] const std::shared_ptr<const RowBounds>& bounds() const { return bounds_; }
    void set_bounds(std::shared_ptr<const RowBounds> bounds) { bounds_ = std::move(bounds); }

private:
    std::shared_ptr<const RowBounds> bounds_;
};

}  // namespace kvstore::storage::sorted

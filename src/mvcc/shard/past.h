// Reads of a shard's past, wherever it is kept.
//
// Up to level 1 the past stands in the tables kLog and kIndex. From level 2 on it stands in files
// (storage/history), and the tables keep what came before until that is compacted. A read takes
// the records of the tables that are old enough, and adds those that the files say were replaced.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "async/task.h"
#include "base/callback.h"
#include "base/status.h"
#include "mvcc/shard/shard.h"
#include "storage/engine.h"

namespace kvstore::mvcc {

// Runs work over a view of the shard's newest state, where that view may be read.
class ViewRunner {
public:
    using Work = Callback<Status(storage::View* view)>;

    virtual async::Task<Status> run(Work work) = 0;
    // Asked between the steps of a long read. An error ends it.
    [[nodiscard]] virtual Status check() const = 0;

protected:
    ~ViewRunner() = default;
};

// Lifetime  The shard and its engine outlive each call.
// Runs on   The shard's core. Commands may be applied while a call is suspended.
// Errors    kCompacted; kCorruption, of the tables alone; kIoError; those of the runner.
class Past {
public:
    Past(Shard& shard, ViewRunner& views) : shard_(shard), views_(views) {}

    // As Shard::scan(). Requires: request.as_of is a revision.
    async::Task<Result<ScanPage>> scan(ScanRequest request);
    // As Shard::changes(). In files, a delete of all records is one change of kind kClear; a scan
    // of the revision before it, and the changes before it in its own, name the keys.
    // Without `strings`, all values are rebuilt.
    async::Task<Result<std::vector<Change>>> changes(Revision from,
                                                     std::size_t bytes_max,
                                                     Previous previous = Previous::kOmit,
                                                     const WantedStrings* strings = nullptr);
    // As Shard::revision_before(), for a compaction: not beyond what an undo has asked to keep.
    async::Task<Result<std::optional<Revision>>> revision_before(std::uint64_t before_ms);

private:
    async::Task<Result<ScanPage>> read_around_pages(const ScanRequest* request);
    async::Task<Result<ScanPage>> read_page(const ScanRequest* request);
    // Narrows `part` to about so many keys of the table, and reads a page of that.
    async::Task<Result<ScanPage>> read_part(ScanRequest* part, std::size_t keys);
    async::Task<Result<ScanPage>> count(ScanRequest request);
    // Narrows `part` as read_part() does, and counts its keys.
    async::Task<Result<std::uint64_t>> count_part(ScanRequest* part);
    async::Task<Result<std::uint64_t>> count_replaced(const ScanRequest* part, Revision newest);
    async::Task<Result<std::uint64_t>> count_rows(ScanRequest request);

    Shard& shard_;
    ViewRunner& views_;
};

}  // namespace kvstore::mvcc

// What repeated reads of one replica's past keep in memory, so that their cost does not grow with
// the history after their revision. docs/internals/history.md has the rules.
//
// Only reads fill it. All of it is derived from bytes that passed their check and never change, so
// no write has to update it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <unordered_map>
#include <utility>
#include <vector>

#include "base/bytes.h"
#include "base/id.h"
#include "base/time.h"
#include "storage/history/change_file.h"
#include "storage/history/memory_index.h"
#include "storage/history/selection.h"

namespace kvstore::storage::history {

// Half of its limit is for indexes, three eighths for records, and one eighth for spans. Bases get
// what these leave.
//
// Runs on  The core of its log.
class ReadCache {
public:
    explicit ReadCache(std::uint64_t bytes_max) : bytes_max_(bytes_max) {}

    void set_limit(std::uint64_t bytes_max);
    [[nodiscard]] bool is_on() const { return bytes_max_ != 0; }
    // Drops what no read has used for a while.
    void expire(MonotonicTime now);
    // The file is removed. Records go too, since an erasure may be the cause.
    void forget(std::uint64_t file);
    [[nodiscard]] std::uint64_t memory_bytes() const;

    // ---- indexes ----

    // Returns: null if there is none that serves `at`.
    [[nodiscard]] std::shared_ptr<const MemoryIndex> find_index(std::uint64_t file, Revision at);
    // Notes a long search of the file without an index in memory.
    // Returns: an empty index, if it now pays to build one.
    [[nodiscard]] std::optional<MemoryIndex> plan_index(const ChangeFile& file, Revision at);
    // If it does not fit, the file gets no index for a while. Complete files leave room for the
    // newest, which has no index on the disk.
    void keep_index(std::uint64_t file, std::shared_ptr<const MemoryIndex> index, bool is_newest);

    // ---- spans ----

    // Whether so many bytes of spans may be kept for one read.
    [[nodiscard]] bool has_room_for_spans(std::uint64_t bytes) const {
        return bytes <= span_bytes_max() / 4;
    }
    // Returns: null if it is not here.
    [[nodiscard]] std::shared_ptr<const Bytes> find_span(std::uint64_t file, const Span& span);
    void keep_span(std::uint64_t file, const Span& span, std::shared_ptr<const Bytes> bytes);

    // ---- records ----

    // Fills in the chosen records that are here.
    void fill(Selection& selection);
    // Keeps the chosen records that are filled in.
    void keep_records(Selection& selection);
    // Notes a read of a range that returns `selection`.
    // Returns: a query for the records that the next reads will probably need, if this one
    //          continues a scan and `misses` the cache.
    [[nodiscard]] std::optional<PastQuery> plan_read_ahead(Selection& selection, bool misses);

    // ---- bases: records to which a reader of changes will apply the next patch ----

    // Each reader takes out and puts back a copy of its own, so readers at different revisions do not
    // replace each other's. Returns: empty if the record that was written at `born` is not here.
    [[nodiscard]] Bytes take_base(ByteView key, Revision born);
    void keep_base(ByteView key, Revision born, Bytes record);

private:
    struct FileState {
        std::shared_ptr<const MemoryIndex> index;
        std::uint64_t bytes = 0;
        std::uint64_t reach = 0;  // how many revisions the last index was planned ahead
        unsigned searches = 0;
        bool is_refused = false;
        bool is_used = true;  // since the last expiry
    };
    struct KeptSpan {
        std::uint64_t file = 0;
        std::uint64_t offset = 0;
        std::shared_ptr<const Bytes> bytes;
    };
    struct Record {
        Revision born;
        Bytes bytes;  // or only its head
    };
    struct Generation {
        std::unordered_map<Bytes, Record> records;
        std::uint64_t bytes = 0;
    };
    struct Base {
        Bytes key;
        Revision born;
        Bytes record;
    };
    using Bases = std::map<std::uint64_t, Base>;  // numbered in the order of their coming
    // Reads of one revision, with rising keys.
    struct Scan {
        Revision at;
        Bytes from;             // of the last read
        std::size_t count = 0;  // of records returned since the last read-ahead
    };

    [[nodiscard]] std::uint64_t span_bytes_max() const { return bytes_max_ / 8; }
    [[nodiscard]] std::uint64_t generation_bytes_max() const { return bytes_max_ / 16 * 3; }
    void drop_records_and_spans();
    // The record that was written at `born`, or its first bytes, until the next call.
    // Returns: null unless `size_min` bytes of it are here.
    [[nodiscard]] const Bytes* find_record(const Bytes& key, Revision born, std::size_t size_min);
    void keep_record(const Bytes& key, Revision born, const Bytes& record);
    Bytes remove_base(Bases::iterator kept);
    // Drops the oldest bases while the cache exceeds its limit.
    void evict_bases();

    std::uint64_t bytes_max_;
    std::map<std::uint64_t, FileState> files_;
    std::uint64_t index_bytes_ = 0;
    std::deque<KeptSpan> spans_;  // the most recently used comes last
    std::uint64_t span_bytes_ = 0;
    Generation newer_;
    Generation older_;  // it goes when the newer one is full
    std::vector<Scan> scans_;
    Bases bases_;
    std::multimap<std::pair<Revision, ByteView>, Bases::iterator> bases_by_change_;
    std::uint64_t base_bytes_ = 0;
    bool is_used_ = false;  // since the last expiry
    MonotonicTime next_expiry_{};
};

}  // namespace kvstore::storage::history

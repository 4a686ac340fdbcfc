// Reads one shard for one page of a query, a slice at a time, by an index or by its keys.
// query/reading/page_reader.h decides what to read.
//
// Each slice has a view of its own, and writes go on between them. The result is still of one
// moment, that of the first slice: slices skip newer records, and add_replaced() adds the older
// records that they did not reach in time.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "base/fields.h"
#include "mvcc/table/change_recorder.h"
#include "mvcc/table/index_states.h"
#include "mvcc/table/replaced_hashes.h"
#include "query/collector.h"
#include "query/plan_kind.h"

namespace kvstore::mvcc {

struct QueryTask {
    // As TableDefinition::numeric, of the key's table.
    [[nodiscard]] std::span<const std::string> numeric_of(ByteView key) const;
    // Whether the query names a table, and that table leaves the key out.
    [[nodiscard]] bool leaves_out(ByteView key) const {
        return !delimited.empty() && !query.table.empty() && is_deeper(key);
    }
    [[nodiscard]] bool is_deeper(ByteView key) const;

    query::Query query{};
    query::PageRequest page{};
    Bytes from{};
    Bytes to{};                     // exclusive; empty: to the last key
    std::uint64_t prefix_size = 0;  // as query::Row::prefix_size
    // For numeric_of(), by the prefixes of tables.
    std::vector<std::pair<Bytes, std::vector<std::string>>> numeric{};
    // The prefix and the delimiter of each of those tables that has one. From level 4 on.
    std::vector<std::pair<Bytes, Bytes>> delimited{};
    std::vector<std::uint64_t> index_ids{};  // that it may use
    bool requires_index = false;
    bool is_narrow = false;               // only a part of the table's keys can match
    std::uint64_t rows_max = UINT64_MAX;  // for QueryOutcome::charged_count
    // Not 0: it also names a key after every so many bytes of a scan.
    std::uint64_t split_bytes = 0;
    query::PlanKind plan_kind = query::PlanKind::kMayScan;  // only on the asking node

    static auto fields(auto& it) {
        return [&it](auto& stream) {
            field_list(it.query, it.page, it.from, it.to, it.prefix_size, it.numeric, it.index_ids)(
                stream);
            // The second bit says that `delimited` follows.
            unsigned flags = (it.requires_index ? 1U : 0U) | (it.delimited.empty() ? 0U : 2U);
            field_list(flags, it.is_narrow, it.rows_max, it.split_bytes)(stream);
            if constexpr (!std::is_const_v<std::remove_reference_t<decltype(it)>>) {
                it.requires_index = (flags & 1U) != 0;
            }
            if ((flags & 2U) != 0) {
                field_list(it.delimited)(stream);
            }
        };
    }
};

struct QueryOutcome {
    enum class End : std::uint8_t {
        kComplete,
        kTooManyRows,  // `partial` has only the first rows
        kNoIndex,      // it requires one, and none is ready here
    };

    End end = End::kComplete;
    query::Partial partial{};
    std::uint64_t index_id = 0;  // 0: it has scanned the keys
    std::vector<Bytes> split_keys{};
    // As those of query::PageReader. Not in fields(), which is a format of cluster version 3.
    std::uint64_t extra_count = 0;
    std::uint64_t charged_count = 0;

    static auto fields(auto& it) {
        return field_list(it.end, it.partial, it.index_id, it.split_keys);
    }
};

// Turns records into the rows of a task, and gives them to its collector.
//
// Lifetime  Ends before the task and the collector.
class RecordCollector {
public:
    RecordCollector(const QueryTask& task, ReadTime time, query::Collector& collector);

    [[nodiscard]] bool needs_pages(const Record& record) const;
    // Returns: the cost, as a number of bytes to parse.
    // Errors:  those of query::work_on() and query::Collector::add().
    Result<std::uint64_t> add(ByteView key, const Record& record, collection::Pages& pages);
    [[nodiscard]] RowReader& reader() { return reader_; }

private:
    const QueryTask& task_;
    const ReadTime time_;
    const bool reads_values_;
    const bool reads_sizes_;
    const std::uint64_t weight_;
    const std::optional<std::vector<std::string>> names_;
    query::Collector& collector_;
    RowReader reader_;
};

// Lifetime  Ends before its task, whose query has passed query::check_query().
// Runs on   Any thread, one at a time.
// Errors    kCorruption, kIoError; those of query::Collector::add().
class QueryScan {
public:
    static std::unique_ptr<QueryScan> create(const QueryTask& task, ReadTime time);
    virtual ~QueryScan() = default;

    // `revision` and `cleared_below` are those of the view.
    virtual Status read_slice(storage::View& view, Revision revision, Revision cleared_below) = 0;
    // Requires: it is called after each slice, with all records of the range that were replaced
    //           since before the first.
    virtual Status add_replaced(const std::vector<ReplacedRecord>& replaced) = 0;

    [[nodiscard]] virtual bool is_done() const = 0;
    [[nodiscard]] virtual Revision moment() const = 0;
    [[nodiscard]] virtual std::size_t bytes() const = 0;
    [[nodiscard]] virtual QueryOutcome take_outcome() = 0;

private:
    class State;
};

}  // namespace kvstore::mvcc

#include "mvcc/table/query_scan.h"

#include <algorithm>
#include <utility>

#include "mvcc/internal/entries.h"
#include "mvcc/page_key.h"
#include "mvcc/planted_bugs.h"

namespace kvstore::mvcc {
namespace {

using storage::Table;

// A row costs about as much time as parsing so many bytes.
constexpr std::int64_t kRowCost = 512;
// At most 256 rows, or about 200 µs.
constexpr std::int64_t kSliceCost = 256 * kRowCost;
// Such a slice does not hold the core, and costs more to begin.
constexpr std::int64_t kOffCoreSliceCost = 16 * kSliceCost;
constexpr std::size_t kSplitKeysMax = 1024;

}  // namespace

std::span<const std::string> QueryTask::numeric_of(ByteView key) const {
    for (const auto& [prefix, names] : numeric) {
        if (key.starts_with(prefix)) {
            return names;
        }
    }
    return {};
}

QueryScan::QueryScan(const QueryTask& task, ReadTime time)
    : task_(task),
      time_(time),
      reads_values_(task.query.reads_values()),
      weight_(task.query.weight()),
      collector_(task.query, task.page) {}

// An index has the entries of the whole table, so a few keys are found sooner without it.
Result<bool> QueryScan::has_few_keys(storage::View& view) const {
    constexpr std::size_t kFewKeysMax = 256;
    const auto rows = view.cursor(Table::kCurrent);
    std::size_t count = 0;
    for (rows->seek(task_.from); count <= kFewKeysMax && rows->valid() && is_in_bounds(rows->key());
         rows->next()) {
        ++count;
    }
    KVSTORE_TRY_OK(rows->status());
    return count <= kFewKeysMax;
}

Status QueryScan::make_plan(storage::View& view) {
    KVSTORE_TRY(const IndexStates states,
                task_.index_ids.empty() ? IndexStates() : IndexStates::read(view));
    std::vector<const IndexState*> ready;
    std::vector<query::Index> indexes;
    for (const std::uint64_t id : task_.index_ids) {
        const IndexState* const state = states.find(id);
        if (state != nullptr && state->phase == IndexState::Phase::kReady) {
            ready.push_back(state);
            indexes.push_back(state->definition.index);
        }
    }
    if (task_.is_narrow && !task_.requires_index && !indexes.empty()) {
        KVSTORE_TRY(const bool scans, has_few_keys(view));
        indexes.resize(scans ? 0 : indexes.size());
    }
    plan_ = query::plan_query(task_.query, indexes, task_.page.after);
    if (plan_) {
        index_ = *ready[static_cast<std::size_t>(plan_->index - indexes.data())];
        plan_->index = &index_.definition.index;
        outcome_.index_id = index_.definition.id;
        const Bytes prefix = lookup_prefix(outcome_.index_id);
        for (const query::EntryRange& range : plan_->ranges) {
            ranges_.push_back({.from = prefix + range.from,
                               .to = prefix + range.to,
                               .fixed_size = prefix.size() + range.fixed_size});
        }
        KVSTORE_ASSERT(std::ranges::is_sorted(ranges_, {}, &query::EntryRange::from));
    } else if (task_.requires_index) {
        outcome_.end = QueryOutcome::End::kNoIndex;
    } else {
        const query::Range keys = query::key_range(task_.query, task_.page.after);
        const bool ends_sooner = !keys.to.empty() && (task_.to.empty() || keys.to < task_.to);
        ranges_.push_back(
            {.from = std::max(keys.from, task_.from), .to = ends_sooner ? keys.to : task_.to});
    }
    enter_range(0);
    return {};
}

void QueryScan::enter_range(std::size_t range) {
    place_.range = range;
    if (range < ranges_.size()) {
        place_.bound = is_reversed() ? ranges_[range].to : ranges_[range].from;
    }
}

bool QueryScan::is_done() const {
    return has_begun_ &&
           (place_.range >= ranges_.size() || outcome_.end != QueryOutcome::End::kComplete);
}

bool QueryScan::is_in_bounds(ByteView key) const {
    return key >= task_.from && (task_.to.empty() || key < task_.to);
}

Status QueryScan::read_slice(storage::View& view, Revision revision, Revision cleared_below) {
    if (!std::exchange(has_begun_, true)) {
        moment_ = revision;
        cleared_below_ = cleared_below;
        KVSTORE_TRY_OK(make_plan(view));
    }
    slice_began_ = place_;
    slice_revision_ = revision;
    budget_ = view.may_block() ? kOffCoreSliceCost : kSliceCost;
    const auto rows = view.cursor(plan_ ? Table::kLookup : Table::kCurrent);
    while (!is_done() && budget_ > 0) {
        budget_ -= kRowCost;
        KVSTORE_TRY(const bool has_ended, read_range(view, *rows));
        if (has_ended) {
            enter_range(place_.range + 1);
        }
    }
    reader_.shrink();
    return {};
}

Result<bool> QueryScan::read_range(storage::View& view, storage::Cursor& rows) {
    const query::EntryRange& range = ranges_[place_.range];
    const bool reverse = is_reversed();
    reverse ? rows.seek_before(place_.bound) : rows.seek(place_.bound);
    while (rows.valid()) {
        const ByteView at = rows.key();
        if (reverse ? at < range.from : !range.to.empty() && at >= range.to) {
            break;
        }
        if (!plan_ && is_page_key(at)) {
            rows.seek(kPagesEnd);
            continue;
        }
        if (collector_.is_full() &&
            collector_.is_beyond(plan_ ? plan_->lowest_sort_key(range, at)
                                       : query::lowest_sort_key_of_scan(task_.query, at))) {
            break;
        }
        if (budget_ < 0 || outcome_.end != QueryOutcome::End::kComplete) {
            place_.bound.assign(at).append(reverse ? 1 : 0, '\0');
            return false;
        }
        KVSTORE_TRY_OK(read_row(view, rows));
        reverse ? rows.previous() : rows.next();
    }
    KVSTORE_TRY_OK(rows.status());
    return true;
}

Status QueryScan::read_row(storage::View& view, const storage::Cursor& rows) {
    budget_ -= kRowCost;
    const ByteView key = plan_ ? rows.value() : rows.key();
    ByteView stored = rows.value();
    if (plan_) {
        KVSTORE_TRY(const bool found,
                    is_in_bounds(key) ? view.find(Table::kCurrent, key, &stored) : false);
        if (!found) {
            if (collector_.counts().read >= task_.rows_max) {
                outcome_.end = QueryOutcome::End::kTooManyRows;
            }
            collector_.skip();
            return {};
        }
    }
    Record record;
    if (!decode_record(stored, record)) {
        return internal::corruption("unreadable record of key", key);
    }
    budget_ -= reads_values_ || view.may_block() ? std::ssize(stored) : 0;
    if (task_.split_bytes != 0) {
        if (unsplit_bytes_ >= task_.split_bytes && outcome_.split_keys.size() < kSplitKeysMax &&
            record.mod_revision >= cleared_below_ && !record.has_expired(time_.now_ms)) {
            outcome_.split_keys.emplace_back(key);
            unsplit_bytes_ = 0;
        }
        unsplit_bytes_ += key.size() + record.value.size();
    }
    return record.mod_revision <= moment_ || planted_bug(bugs::kQueryIgnoresChanges)
               ? add(key, record)
               : Status();
}

Status QueryScan::add(ByteView key, const Record& record) {
    if (record.mod_revision < cleared_below_ || record.has_expired(time_.now_ms)) {
        return {};
    }
    if (collector_.counts().read >= task_.rows_max) {
        outcome_.end = QueryOutcome::End::kTooManyRows;
        return {};
    }
    query::Row row = row_of(key, record, time_);
    row.prefix_size = task_.prefix_size;
    if (reads_values_) {
        KVSTORE_TRY(const std::uint64_t work, query::work_on(key, record.value, weight_));
        budget_ -= static_cast<std::int64_t>(2 * work);
        row.object = reader_.object_of(record, task_.numeric_of(key));
    }
    return collector_.add(row);
}

// Whether the scan would still meet the record when it goes on from `place`.
bool QueryScan::is_left(const Place& place, ByteView key, const Record& record) {
    const std::vector<Bytes> rows =
        plan_ ? index_.lookups_of(key, reader_.object_of(record, index_.numeric))
              : std::vector<Bytes>{Bytes(key)};
    for (const Bytes& row : rows) {
        const auto after = std::ranges::upper_bound(ranges_, row, {}, &query::EntryRange::from);
        const auto range = static_cast<std::size_t>(after - ranges_.begin()) - 1;
        if (after != ranges_.begin() && (ranges_[range].to.empty() || row < ranges_[range].to)) {
            return range != place.range ? range > place.range
                                        : (row < place.bound) == is_reversed();
        }
    }
    return false;
}

Status QueryScan::add_replaced(const std::vector<ReplacedRecord>& replaced) {
    for (const ReplacedRecord& each : replaced) {
        const std::optional<Record> record = decode_record(each.stored);
        if (!record || record->kind == ValueKind::kPage || record->mod_revision > moment_ ||
            each.replaced_at <= moment_ || planted_bug(bugs::kQueryIgnoresChanges)) {
            continue;
        }
        // The last slice has seen the record only if that was replaced after its view was taken.
        const Place& place = each.replaced_at > slice_revision_ ? place_ : slice_began_;
        if (is_left(place, each.key, *record)) {
            KVSTORE_TRY_OK(add(each.key, *record));
        }
    }
    return {};
}

QueryOutcome QueryScan::take_outcome() {
    outcome_.partial = collector_.take_partial();
    return std::move(outcome_);
}

}  // namespace kvstore::mvcc

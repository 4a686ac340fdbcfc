#include "mvcc/table/query_scan.h"

#include <algorithm>
#include <array>
#include <utility>

#include "collection/collection.h"
#include "mvcc/internal/entries.h"
#include "mvcc/page_key.h"
#include "mvcc/planted_bugs.h"
#include "mvcc/record_reader.h"
#include "query/reading/page_reader.h"

namespace kvstore::mvcc {
namespace {

using query::AccessPath;
using storage::Table;

// A row costs about as much time as parsing so many bytes.
constexpr std::int64_t kRowCost = 512;
// The part of that which moves a cursor.
constexpr std::int64_t kStepCost = kRowCost / 4;
// At most 256 rows, or about 200 µs.
constexpr std::int64_t kSliceCost = 256 * kRowCost;
// Such a slice does not hold the core, and costs more to begin.
constexpr std::int64_t kOffCoreSliceCost = 16 * kSliceCost;
constexpr std::size_t kSplitKeysMax = 1024;
constexpr std::size_t kNullKeysMax = 256;

// What both access paths of a query share.
struct ScanContext {
    [[nodiscard]] bool is_visible(const Record& record) const {
        return RecordReader{.cleared_below = cleared_below, .now_ms = time.now_ms}.is_visible(
            record);
    }

    const QueryTask& task;
    const ReadTime time;
    Revision moment{};
    Revision cleared_below{};
    std::vector<IndexState> indexes{};  // that are ready, as the plan numbers them
    QueryOutcome outcome{};
    std::uint64_t unsplit_bytes = 0;

    storage::View* view = nullptr;  // during a slice
    std::int64_t budget = 0;        // of the slice, in bytes
};

// The rows of the query's moment, for one access path.
class StoredRows final : public query::RowSource {
public:
    explicit StoredRows(ScanContext& context)
        : context_(context),
          task_(context.task),
          collector_(task_.query, task_.page),
          records_(task_, context.time, collector_) {}

    bool seek(std::size_t index, ByteView bound, bool is_reversed, Item* item) override {
        context_.budget -= kRowCost;
        const bool is_by_key = index == query::kByKey;
        if (cursor_ == nullptr || is_by_key != prefix_.empty()) {
            cursor_ = context_.view->cursor(is_by_key ? Table::kCurrent : Table::kLookup);
        }
        if (std::exchange(index_, index) != index) {
            prefix_ = is_by_key ? Bytes() : lookup_prefix(context_.indexes[index].definition.id);
        }
        is_reversed_ = is_reversed;
        const Bytes& at = bound_.assign(prefix_).append(bound);
        if (!is_reversed) {
            cursor_->seek(at);
        } else if (at.empty()) {
            cursor_->seek_to_last();
        } else {
            cursor_->seek_before(at);
        }
        return load(item);
    }

    bool advance(Item* item) override {
        context_.budget -= kStepCost;
        is_reversed_ ? cursor_->previous() : cursor_->next();
        return load(item);
    }

    [[nodiscard]] Status status() const override { return cursor_->status(); }
    [[nodiscard]] query::Collector& collector() override { return collector_; }

    Status add_row() override {
        context_.budget -= kRowCost - kStepCost;
        if (prefix_.empty()) {
            return read_record(key_, cursor_->value());
        }
        ByteView stored;
        KVSTORE_TRY(const bool found, context_.view->find(Table::kCurrent, key_, &stored));
        return found ? read_record(key_, stored) : Status();
    }

    Status begin_slice() {
        return replaced_hashes_.load(*context_.view, context_.moment, context_.budget);
    }
    void end_slice() {
        cursor_ = nullptr;
        records_.reader().shrink();
    }

    // `slice_revision` is that of the last slice's view.
    Status add_replaced(const std::vector<ReplacedRecord>& replaced,
                        const query::Traversal& traversal,
                        Revision slice_revision);

    [[nodiscard]] bool is_loading() const { return !replaced_hashes_.empty(); }
    [[nodiscard]] std::size_t bytes() const {
        return collector_.bytes() + replaced_hashes_.bytes();
    }

private:
    bool load(Item* item);
    Status read_record(ByteView key, ByteView stored);
    Status add(ByteView key, const Record& record, collection::Pages& pages);
    [[nodiscard]] std::vector<Bytes> entries_of(std::size_t index,
                                                ByteView key,
                                                const Record& record);

    ScanContext& context_;
    const QueryTask& task_;
    query::Collector collector_;
    RecordCollector records_;
    ReplacedHashes replaced_hashes_;

    std::unique_ptr<storage::Cursor> cursor_;  // during a slice
    Bytes prefix_;                             // of its rows in kLookup; empty: it is of kCurrent
    std::size_t index_ = query::kByKey;
    Bytes bound_;
    bool is_reversed_ = false;
    ByteView key_;  // of the record at the cursor
};

bool StoredRows::load(Item* item) {
    while (cursor_->valid()) {
        ByteView at = cursor_->key();
        if (!prefix_.empty()) {
            if (!at.starts_with(prefix_)) {
                return false;
            }
            at.remove_prefix(prefix_.size());
            key_ = cursor_->value();
        } else if (is_page_key(at)) {
            is_reversed_ ? cursor_->seek_before(kPagePrefix) : cursor_->seek(kPagesEnd);
            continue;
        } else {
            key_ = at;
        }
        *item = {.position = at, .key = key_};
        return true;
    }
    return false;
}

Status StoredRows::read_record(ByteView key, ByteView stored) {
    if (task_.leaves_out(key)) {
        return {};
    }
    Record record;
    if (!decode_record(stored, record)) {
        return internal::corruption("unreadable record of key", key);
    }
    storage::View& view = *context_.view;
    context_.budget -=
        view.may_block() && !collector_.wants_object(record.value.size()) ? std::ssize(stored) : 0;
    if (task_.split_bytes != 0) {
        std::vector<Bytes>& split_keys = context_.outcome.split_keys;
        if (context_.unsplit_bytes >= task_.split_bytes && split_keys.size() < kSplitKeysMax &&
            context_.is_visible(record)) {
            split_keys.emplace_back(key);
            context_.unsplit_bytes = 0;
        }
        context_.unsplit_bytes += key.size() + record.value.size();
    }
    if (record.mod_revision > context_.moment && !planted_bug(bugs::kQueryIgnoresChanges)) {
        return {};
    }
    if (!is_collection(record.kind)) {
        LoadedPages none;
        return add(key, record, none);
    }
    // Pages change only with their header, so they are of the moment too.
    StoredPages pages(view, key);
    Bytes header;
    if (pages_id_of(record) != 0) {
        record.value = header.assign(record.value);  // reading a page may overwrite `stored`
    }
    KVSTORE_TRY_OK(add(key, record, pages));
    context_.budget -= static_cast<std::int64_t>(pages.read_bytes);
    return pages.failure;
}

Status StoredRows::add(ByteView key, const Record& record, collection::Pages& pages) {
    if (!context_.is_visible(record)) {
        return {};
    }
    KVSTORE_TRY(const std::uint64_t cost, records_.add(key, record, pages));
    context_.budget -= static_cast<std::int64_t>(cost);
    return {};
}

std::vector<Bytes> StoredRows::entries_of(std::size_t index, ByteView key, const Record& record) {
    const IndexState& state = context_.indexes[index];
    std::vector<Bytes> rows =
        state.lookups_of(records_.reader().indexed_row(key, record, state.numeric));
    const std::size_t prefix_size = lookup_prefix(state.definition.id).size();
    for (Bytes& row : rows) {
        row.erase(0, prefix_size);
    }
    return rows;
}

Status StoredRows::add_replaced(const std::vector<ReplacedRecord>& replaced,
                                const query::Traversal& traversal,
                                Revision slice_revision) {
    std::vector<std::pair<ByteView, ByteView>> pages;
    for (const ReplacedRecord& each : replaced) {
        const std::optional<Record> record = decode_record(each.stored);
        if (!record || record->mod_revision > context_.moment ||
            each.replaced_at <= context_.moment || planted_bug(bugs::kQueryIgnoresChanges)) {
            continue;
        }
        if (record->kind == ValueKind::kPage) {
            pages.emplace_back(each.key, record->value);
            continue;
        }
        const auto entries = [&](std::size_t index) {
            return entries_of(index, each.key, *record);
        };
        // The last slice has seen the record only if that was replaced after its view was taken.
        if (task_.leaves_out(each.key) ||
            !traversal.is_ahead(each.key, entries, each.replaced_at <= slice_revision)) {
            continue;
        }
        if (records_.needs_pages(*record)) {
            replaced_hashes_.add_header(each, pages_id_of(*record));
        } else {
            LoadedPages none;
            KVSTORE_TRY_OK(add(each.key, *record, none));
        }
    }
    for (const auto& [key, node] : pages) {
        replaced_hashes_.add_page(key, node);
    }
    for (ReplacedHashes::Hash& hash : replaced_hashes_.take_loaded()) {
        KVSTORE_TRY_OK(add(hash.header.key, *decode_record(hash.header.stored), hash.pages));
    }
    return {};
}

}  // namespace

std::span<const std::string> QueryTask::numeric_of(ByteView key) const {
    for (const auto& [prefix, names] : numeric) {
        if (key.starts_with(prefix) && (delimited.empty() || !is_deeper(key))) {
            return names;
        }
    }
    return {};
}

bool QueryTask::is_deeper(ByteView key) const {
    return std::ranges::any_of(delimited, [key](const auto& table) {
        return key.starts_with(table.first) && is_deeper_key(key, table.first, table.second);
    });
}

RecordCollector::RecordCollector(const QueryTask& task, ReadTime time, query::Collector& collector)
    : task_(task),
      time_(time),
      reads_values_(task.query.reads_values()),
      reads_sizes_(std::ranges::any_of(task.query.all_fields(),
                                       [](const query::Field* field) {
                                           return field->source == query::Field::Source::kSize ||
                                                  field->source == query::Field::Source::kSizeClass;
                                       })),
      weight_(task.query.weight()),
      names_(task.query.first_names()),
      collector_(collector) {}

bool RecordCollector::needs_pages(const Record& record) const {
    return record.kind == ValueKind::kHash && pages_id_of(record) != 0 && reads_values_;
}

Result<std::uint64_t> RecordCollector::add(ByteView key,
                                           const Record& record,
                                           collection::Pages& pages) {
    query::Row row = row_of(key, record, time_);
    row.prefix_size = task_.prefix_size;
    if (reads_sizes_ && pages_id_of(record) != 0) {
        row.size = collection::measure(record.value, pages, collection::Precision::kSample)
                       .value_or(row.size);
    }
    std::uint64_t cost = 0;
    if (collector_.wants_object(record.value.size())) {
        KVSTORE_TRY(const std::uint64_t work, query::work_on(key, record.value, weight_));
        cost = record.value.size() + (2 * work);
        reader_.read(row,
                     record,
                     task_.numeric_of(key),
                     {.pages = &pages, .names = names_ ? &*names_ : nullptr});
    }
    if (row.object && is_opaque_hash(record) && weight_ > query::kUsualWeightMax) {
        std::string text;
        query::append_json(text, *row.object);
        KVSTORE_TRY(const std::uint64_t work, query::work_on(key, text, weight_));
        cost += 2 * work;
    }
    KVSTORE_TRY_OK(collector_.add(row));
    return cost + collector_.last_steps();
}

class QueryScan::State final : public QueryScan, public query::ShardSource {
public:
    State(const QueryTask& task, ReadTime time) : context_{.task = task, .time = time} {}

    Status read_slice(storage::View& view, Revision revision, Revision cleared_below) override {
        context_.view = &view;
        context_.budget = view.may_block() ? kOffCoreSliceCost : kSliceCost;
        slice_revision_ = revision;
        if (!std::exchange(has_begun_, true)) {
            context_.moment = revision;
            context_.cleared_below = cleared_below;
            KVSTORE_TRY_OK(make_reader());
        }
        Status read = reader_ ? read_paths() : Status();
        for (const std::unique_ptr<StoredRows>& each : rows_) {
            if (each != nullptr) {
                each->end_slice();
            }
        }
        context_.view = nullptr;
        return read;
    }

    Status add_replaced(const std::vector<ReplacedRecord>& replaced) override {
        for (const AccessPath path : {AccessPath::kIndex, AccessPath::kScan}) {
            if (reader_ && reader_->is_running(path) && (!replaced.empty() || is_loading(path))) {
                const Status added =
                    rows(path).add_replaced(replaced, reader_->traversal(path), slice_revision_);
                KVSTORE_TRY_OK(added.ok() ? added : reader_->fail(path, added));
            }
        }
        return {};
    }

    [[nodiscard]] bool is_done() const override {
        return has_begun_ && (!reader_ || (reader_->is_done() && !is_loading(reader_->winner())));
    }
    [[nodiscard]] Revision moment() const override { return context_.moment; }
    [[nodiscard]] std::size_t bytes() const override {
        std::size_t sum = reader_ ? reader_->bytes() : 0;
        for (const std::unique_ptr<StoredRows>& each : rows_) {
            sum += each != nullptr ? each->bytes() : 0;
        }
        return sum;
    }

    QueryOutcome take_outcome() override {
        QueryOutcome& outcome = context_.outcome;
        if (!reader_) {
            return {.end = QueryOutcome::End::kNoIndex};
        }
        const bool is_by_index = reader_->winner() == AccessPath::kIndex;
        outcome.end = reader_->is_over_limit() ? QueryOutcome::End::kTooManyRows : outcome.end;
        outcome.index_id = is_by_index ? outcome.index_id : 0;
        outcome.extra_count += reader_->extra_count();
        outcome.charged_count = reader_->charged_count();
        outcome.partial = rows(reader_->winner()).collector().take_partial();
        outcome.partial.counts.omissions.is_unchecked = is_by_index && has_too_many_null_keys_;
        return std::move(outcome);
    }

private:
    [[nodiscard]] StoredRows& rows(AccessPath path) override {
        std::unique_ptr<StoredRows>& own = rows_.at(static_cast<std::size_t>(path));
        if (own == nullptr) {
            own = std::make_unique<StoredRows>(context_);
        }
        return *own;
    }
    [[nodiscard]] bool is_slice_full() const override { return context_.budget <= 0; }
    [[nodiscard]] bool is_loading(AccessPath path) const {
        const std::unique_ptr<StoredRows>& own = rows_.at(static_cast<std::size_t>(path));
        return own != nullptr && own->is_loading();
    }

    Status read_paths() {
        for (const AccessPath path : {AccessPath::kIndex, AccessPath::kScan}) {
            if (reader_->is_running(path) && is_loading(path)) {
                KVSTORE_TRY_OK(rows(path).begin_slice());
            }
        }
        return reader_->read_slice();
    }

    Status make_reader() {
        const QueryTask& task = context_.task;
        KVSTORE_TRY(IndexStates states,
                    task.index_ids.empty() ? IndexStates() : IndexStates::read(*context_.view));
        std::vector<query::Index> indexes;
        for (const std::uint64_t id : task.index_ids) {
            IndexState* const state = states.find(id);
            if (state != nullptr && state->phase == IndexState::Phase::kReady) {
                indexes.push_back(state->definition.index);
                context_.indexes.push_back(std::exchange(*state, {}));
            }
        }
        std::optional<query::Plan> plan = query::plan_query(task.query, indexes, task.page.after);
        query::ReadOptions options{.keys = {.from = task.from, .to = task.to},
                                   .requires_index = task.requires_index,
                                   .rows_max = task.rows_max};
        if (plan) {
            context_.outcome.index_id = context_.indexes[plan->lookups.front().index].definition.id;
            for (const std::size_t index : plan->indexes()) {
                KVSTORE_TRY_OK(find_null_keys(context_.indexes[index], options.extra_keys));
            }
        }
        if (plan || !task.requires_index) {
            reader_.emplace(task.query, task.page, std::move(plan), options, *this);
        }
        return {};
    }

    // An index of level 3 has nulls for the rows that it could not read. Their keys are read
    // directly, since a rebuild may move their entries between slices.
    Status find_null_keys(const IndexState& index, std::vector<Bytes>& keys) {
        if (index.format == IndexState::Format::kLevel4) {
            return {};
        }
        const QueryTask& task = context_.task;
        const Bytes prefix =
            lookup_prefix(index.definition.id) + query::null_entry_prefix(index.definition.index);
        const auto entries = context_.view->cursor(Table::kLookup);
        const std::size_t earlier_count = keys.size();
        for (entries->seek(index.null_lookup(task.from));
             entries->valid() && entries->key().starts_with(prefix) &&
             (task.to.empty() || entries->value() < task.to);
             entries->next()) {
            if (keys.size() == earlier_count + kNullKeysMax) {
                has_too_many_null_keys_ = true;
                context_.outcome.extra_count += kNullKeysMax;
                keys.resize(earlier_count);
                break;
            }
            keys.emplace_back(entries->value());
        }
        std::ranges::sort(keys);
        keys.erase(std::ranges::unique(keys).begin(), keys.end());
        return entries->status();
    }

    ScanContext context_;
    std::array<std::unique_ptr<StoredRows>, 2> rows_;  // by AccessPath, from their first use on
    std::optional<query::PageReader> reader_;  // nullopt: it lacks the index that it requires
    bool has_begun_ = false;
    bool has_too_many_null_keys_ = false;
    Revision slice_revision_;
};

std::unique_ptr<QueryScan> QueryScan::create(const QueryTask& task, ReadTime time) {
    return std::make_unique<State>(task, time);
}

}  // namespace kvstore::mvcc

#include "services/queries.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "access/kv_handle.h"
#include "base/parse.h"
#include "base/text/ascii.h"
#include "base/upgrade/feature.h"
#include "kv/tables/past_hash.h"
#include "kv/tables/table_store.h"
#include "kv/types/lineage.h"
#include "query/plan.h"
#include "services/point_in_time.h"

namespace kvstore::services {
namespace {

using End = mvcc::QueryOutcome::End;

void narrow(mvcc::QueryTask& task, ByteView from, ByteView to) {
    task.from = std::max<ByteView>(task.from, from);
    if (!to.empty() && (task.to.empty() || to < task.to)) {
        task.to = to;
    }
}

bool is_empty(const mvcc::QueryTask& task) {
    return !task.to.empty() && task.from >= task.to;
}

// Such a query reads no row, so it cannot notice a member named `key`.
bool excludes_all_keys(const query::Query& query, ByteView prefix) {
    const query::Range keys = query::key_range(query);
    return (keys.from > prefix && !keys.from.starts_with(prefix)) ||
           (!keys.to.empty() && keys.to <= prefix);
}

// As one word of a shell's command.
std::string shell_argument(const std::string& fields) {
    return fields.contains('"') ? single_quoted(fields) : fields;
}

// In the order in which a query of the past reads them. Each takes a scan of its own.
std::vector<query::Range> past_ranges(const mvcc::QueryTask& task) {
    constexpr std::size_t kRangesMax = 1000;
    std::vector<query::Range> ranges =
        query::key_ranges(task.query, task.page.after, {.from = task.from, .to = task.to});
    if (ranges.size() > kRangesMax) {
        ranges[kRangesMax - 1].to = ranges.back().to;
        ranges.resize(kRangesMax);
    }
    if (query::key_order(task.query) == query::KeyOrder::kFalling) {
        std::ranges::reverse(ranges);
    }
    return ranges;
}

constexpr Feature kLevel4Query{
    .name = "a query with a cast, an expression, `distinct`, `having` or `offset`",
    .level = mvcc::kCompleteIndexLevel};

}  // namespace

Queries::Queries(access::Access& access, kv::CallContext context, kv::KeyspaceHandle keyspace)
    : access_(access),
      context_(std::move(context)),
      keyspace_(std::move(keyspace)),
      began_(access.env().clock.now()) {
    const MonotonicTime end = began_ + access.options().query.timeout;
    has_own_deadline_ = end < context_.deadline.at;
    context_.deadline.at = std::min(context_.deadline.at, end);
}

// ---- permissions ----

bool Queries::may_read_all(ByteView prefix) const {
    if (!access_.is_guarded()) {
        return true;
    }
    const auto* const permissions =
        access_.authorizer().find_permissions(context_, keyspace_->info().name);
    return permissions != nullptr &&
           permissions->of(Verb::kRead).covers(prefix, prefix_end(prefix));
}

bool Queries::may_see(const mvcc::TableDefinition& table) const {
    if (access_.authorizer().may(context_, Verb::kOperate)) {
        return true;
    }
    const auto* const permissions =
        access_.authorizer().find_permissions(context_, keyspace_->info().name);
    const auto has_some = [&](Verb verb) {
        return !permissions->of(verb).inside(table.prefix, prefix_end(table.prefix)).empty();
    };
    return permissions != nullptr && (has_some(Verb::kRead) || has_some(Verb::kWrite));
}

Result<const mvcc::TableDefinition*> Queries::find_table(const mvcc::TableDefinitions& tables,
                                                         std::string_view name) const {
    KVSTORE_TRY(const mvcc::TableDefinition* const table, tables.find(name));
    return may_see(*table) ? table : mvcc::TableDefinitions().find(name);
}

// ---- planning ----

async::Task<Status> Queries::prepare(const QueryRequest* request) {
    KVSTORE_CO_TRY(const auto handle, access_.authorize_kv(context_, *keyspace_, Verb::kRead));
    kv_ = handle.kv;
    KVSTORE_CO_TRY_OK(kv::check_has_tables(*kv_, *keyspace_, "a query"));
    if (request->query.needs_level_4()) {
        KVSTORE_CO_TRY_OK(check_feature(kLevel4Query, kv_->level()));
    }
    Status made = make_task(*request);
    // Another node may have created the table or an index a moment ago.
    if (made.code() == Code::kNotFound ||
        (made.code() == Code::kInvalidArgument && request->requires_index)) {
        KVSTORE_CO_TRY_OK(co_await kv_->keyspaces().refresh(context_.deadline));
        made = make_task(*request);
    }
    KVSTORE_CO_TRY_OK(made);
    if (is_empty(task_)) {
        co_return Status();
    }
    const Status allowed = access_.authorizer().authorize(
        context_, *keyspace_, Verb::kRead, security::KeyRange{.from = task_.from, .to = task_.to});
    if (allowed.code() != Code::kPermissionDenied) {
        co_return allowed;
    }
    co_return allowed.with_message(
        std::string(allowed.message()) +
        "; a query needs `read` on all keys of its range, so narrow it with `from` and `to`, or "
        "with a condition such as key like 'PREFIX%'");
}

Status Queries::make_task(const QueryRequest& request) {
    tables_ = kv_->tables_of(*keyspace_);
    table_ = tables_->find_by_key(request.prefix);
    // A prefix also has the deeper keys, of which the table's indexes and schema know nothing.
    table_ = table_ != nullptr && table_->delimiter.empty() ? table_ : nullptr;
    if (!request.query.table.empty()) {
        KVSTORE_TRY(table_, find_table(*tables_, request.query.table));
    }
    const Bytes& prefix = request.query.table.empty() ? request.prefix : table_->prefix;
    task_ = {.query = request.query,
             .from = prefix,
             .to = prefix_end(prefix),
             .prefix_size = prefix.size(),
             .rows_max = kv_->options().query.rows_max};
    narrow(task_, request.from, request.to);
    const query::Range keys = query::key_range(task_.query);
    narrow(task_, keys.from, keys.to);
    for (const mvcc::TableDefinition& table : tables_->all) {
        if (table.prefix.starts_with(prefix) || prefix.starts_with(table.prefix)) {
            task_.numeric.emplace_back(table.prefix, table.numeric);
            if (!table.delimiter.empty()) {
                task_.delimited.emplace_back(table.prefix, table.delimiter);
            }
        }
    }
    task_.is_narrow = table_ != nullptr &&
                      (task_.from != table_->prefix || task_.to != prefix_end(table_->prefix) ||
                       query::key_ranges(task_.query, {}).size() > 1);
    KVSTORE_TRY(task_.page, query::PageRequest::of(task_.query, request.cursor, request.page_rows));
    task_.page.bytes_max = request.page_bytes;
    return choose_indexes(request);
}

Status Queries::choose_indexes(const QueryRequest& request) {
    is_past_ = request.at_ms != 0 || !request.position.empty();
    planned_.clear();
    if (table_ != nullptr && !is_past_ && may_read_all(table_->prefix)) {
        if (const auto plan = query::plan_query(task_.query, table_indexes(), {})) {
            task_.plan_kind = task_.is_narrow ? query::PlanKind::kMayScan : plan->kind();
            for (const std::size_t number : plan->indexes()) {
                planned_.push_back(&table_->indexes[number]);
            }
            for (const mvcc::IndexDefinition& index : table_->indexes) {
                task_.index_ids.push_back(index.id);
            }
        }
    }
    // One key needs no index.
    task_.requires_index =
        request.requires_index && !is_empty(task_) && task_.to != task_.from + '\0';
    if (task_.requires_index && planned_.empty()) {
        return {
            Code::kInvalidArgument,
            "the query requires an index, and none serves it; " +
                advice(
                    "an index serves comparisons of fields with constants, and an `or` only if it "
                    "serves each operand")};
    }
    return {};
}

std::vector<query::Index> Queries::table_indexes() const {
    std::vector<query::Index> indexes;
    if (table_ != nullptr && may_read_all(table_->prefix)) {
        for (const mvcc::IndexDefinition& index : table_->indexes) {
            indexes.push_back(index.index);
        }
    }
    return indexes;
}

std::vector<std::string> Queries::suggested_fields() const {
    std::vector<std::string> all;
    if (!is_past_) {
        for (const query::Index& index : query::suggest_indexes(task_.query, table_indexes())) {
            all.push_back(query::quoted_fields(index));
        }
    }
    return all;
}

async::Task<Result<std::uint64_t>> Queries::count_building() {
    std::uint64_t count = 0;
    if (!planned_.empty()) {
        KVSTORE_CO_TRY(
            const auto summaries,
            co_await kv::summarize_indexes(&kv_->shard_client(), context_, keyspace_, table_));
        for (const mvcc::IndexDefinition* const index : planned_) {
            const kv::IndexSummary& own =
                summaries[static_cast<std::size_t>(index - table_->indexes.data())];
            count = std::max(count, own.shard_count - own.ready_count);
        }
    }
    co_return count;
}

std::string Queries::advice(std::string_view otherwise) const {
    const std::vector<std::string> all = suggested_fields();
    if (all.empty()) {
        return std::string(otherwise);
    }
    if (const auto* const table = table_ == nullptr ? tables_->find_by_key(task_.from) : nullptr;
        table != nullptr && !table->delimiter.empty() && may_see(*table)) {
        return "a prefix includes deeper keys, so no index serves it; query the table " +
               table->name + " instead";
    }
    if (table_ == nullptr || !may_see(*table_)) {
        std::string fields;
        for (const std::string& each : all) {
            fields += (fields.empty() ? "" : " and one on ") + each;
        }
        return "an index on " + fields + " would help; `kvstore table create` comes first";
    }
    if (!may_read_all(table_->prefix)) {
        return "indexes serve only callers that may read the whole table";
    }
    const std::string& keyspace = keyspace_->info().name;
    const std::string flag = keyspace == "default" ? "" : " --keyspace " + shell_argument(keyspace);
    std::string text = all.size() == 1 ? "an index would help" : "indexes would help";
    text += task_.query.where.empty() ? ": " : " if few rows match: ";
    for (std::size_t i = 0; i < all.size(); ++i) {
        text += std::string(i == 0 ? "" : " and ") + "`kvstore index create " + table_->name +
                " NAME" + (all.size() == 1 ? "" : std::to_string(i + 1)) + " " +
                shell_argument(all[i]) + flag + "`";
    }
    return text;
}

std::vector<std::string> Queries::warnings_of(const QueryRequest& request,
                                              const query::Counts& counts) const {
    const query::Schema* const schema =
        table_ != nullptr && table_->schema && may_see(*table_) ? &*table_->schema : nullptr;
    const query::OmissionCounter counter(task_.query);
    std::vector<std::string> omitted = counter.warnings(counts.omissions, schema);
    if (!request.cursor.empty()) {
        return omitted;
    }
    const bool has_rows = counts.read > counts.not_json;
    std::vector<std::string> all =
        query::FieldUses(task_.query)
            .warnings(counts.seen, has_rows, schema, counter.mistyped_fields(counts.omissions));
    std::ranges::move(omitted, std::back_inserter(all));
    if (counts.read == 0 && request.prefix.contains('*')) {
        all.emplace_back("only a star at the end is a wildcard, and only in SQL's `from`");
    } else if (excludes_all_keys(task_.query,
                                 task_.query.table.empty() ? request.prefix : table_->prefix)) {
        all.emplace_back(
            "no row can pass the test of 'key', which is the whole key with its prefix; write "
            "value.key for a member of that name");
    }
    return all;
}

// ---- reading ----

async::Task<Result<kv::QueryResult>> Queries::read(const QueryRequest* request,
                                                   kv::AtRowLimit at_limit) {
    for (bool is_first = true;; is_first = false) {
        auto reading =
            is_past_ ? read_past(request)
                     : kv::run_query(&kv_->shard_client(), context_, keyspace_, &task_, at_limit);
        KVSTORE_CO_TRY(kv::QueryResult result, co_await std::move(reading));
        if (result.tables_version <= tables_->version || !is_first) {
            co_return result;
        }
        // A change of the tables has reached a shard before this core.
        KVSTORE_CO_TRY_OK(co_await kv_->keyspaces().refresh(context_.deadline));
        const std::uint64_t split_bytes = task_.split_bytes;
        KVSTORE_CO_TRY_OK(co_await prepare(request));
        task_.split_bytes = split_bytes;
    }
}

async::Task<Result<kv::QueryResult>> Queries::read_beyond_offset(const QueryRequest* request) {
    KVSTORE_CO_TRY(kv::QueryResult result, co_await read(request, kv::AtRowLimit::kStop));
    while (result.end == End::kComplete && result.page.rows.empty() &&
           !result.page.cursor.empty()) {
        QueryRequest next = *request;
        next.cursor = result.page.cursor.substr(result.page.cursor.find('~') + 1);
        KVSTORE_CO_TRY_OK(make_task(next));
        const kv::QueryResult earlier = std::move(result);
        KVSTORE_CO_TRY(result, co_await read(&next, kv::AtRowLimit::kStop));
        query::Counts& counts = result.page.counts;
        counts.seen.merge(earlier.page.counts.seen);
        counts.read += earlier.page.counts.read;
        counts.not_json += earlier.page.counts.not_json;
        result.extra_count += earlier.extra_count;
        // Both may have read the same rows, so their omissions cannot be added.
        if (query::OmissionCounter(task_.query)
                .warnings(counts.omissions, /*schema=*/nullptr)
                .empty()) {
            counts.omissions = earlier.page.counts.omissions;
        }
        result.end = counts.read > task_.rows_max ? End::kTooManyRows : result.end;
    }
    co_return result;
}

async::Task<Result<bool>> Queries::collect(mvcc::ScanPage* page,
                                           const kv::Position* position,
                                           mvcc::ReadTime time,
                                           query::Collector* collector) {
    constexpr std::uint64_t kStepsOfATurn = 1U << 20U;
    mvcc::RecordCollector records(task_, time, *collector);
    std::uint64_t steps = 0;
    for (mvcc::ScanRow& row : page->rows) {
        if (collector->is_full() &&
            collector->is_beyond(query::lowest_sort_key_of_scan(task_.query, row.key))) {
            co_return false;
        }
        if (task_.leaves_out(row.key)) {
            continue;
        }
        row.record.value = row.value;
        mvcc::LoadedPages pages;
        if (records.needs_pages(row.record)) {
            co_await async::next_turn(kv_->env().scheduler);
            KVSTORE_CO_TRY_OK(kv_->check_deadline(context_.deadline));
            KVSTORE_CO_TRY_OK(keyspace_->check_not_dropped());
            KVSTORE_CO_TRY(
                const auto shards,
                kv::shards_at(*keyspace_, *position, row.key, row.key + '\0', kv_->options()));
            KVSTORE_CO_TRY_OK(shards.at(0).place.status());
            auto loading = kv::load_past_pages(&kv_->shard_client(),
                                               context_,
                                               keyspace_,
                                               &row,
                                               shards.front().place->revision,
                                               mvcc::kQueriedPagesBytesMax);
            KVSTORE_CO_TRY(pages, co_await std::move(loading));
        }
        KVSTORE_CO_TRY_OK(records.add(row.key, row.record, pages).status());
        if (steps += collector->last_steps(); steps > kStepsOfATurn) {
            steps = 0;
            co_await async::next_turn(kv_->env().scheduler);
            KVSTORE_CO_TRY_OK(kv_->check_deadline(context_.deadline));
            KVSTORE_CO_TRY_OK(keyspace_->check_not_dropped());
        }
    }
    co_return true;
}

// The past is read in pages, as a scan reads it, and the query runs on this node.
async::Task<Result<kv::QueryResult>> Queries::read_past(const QueryRequest* request) {
    constexpr std::size_t kScanRows = 1000;
    constexpr std::size_t kScanBytes = 512U << 10U;
    // A page is filtered in one turn.
    const std::size_t parts = 1 + (task_.query.weight() / 32);
    kv::CallContext context = context_;
    context.is_monitored = false;
    context.loan = nullptr;
    PointInTime past(access_, context, keyspace_);
    std::optional<kv::ReadPoint> moment;
    kv::Position position;
    if (request->at_ms != 0) {
        KVSTORE_CO_TRY(moment, co_await past.find_read_point(task_.from, task_.to, request->at_ms));
    } else {
        KVSTORE_CO_TRY(position, kv::Position::parse(request->position));
        context.at = &position;
    }
    const query::KeyOrder order = query::key_order(task_.query);
    const std::size_t rows_max = 1 + (kScanRows / parts);
    // In the order of keys, the first rows may fill the page.
    mvcc::ScanRequest scan{.reverse = order == query::KeyOrder::kFalling,
                           .limit = order == query::KeyOrder::kNone
                                        ? rows_max
                                        : std::min<std::size_t>(rows_max, task_.page.rows_max + 2),
                           .bytes_max = kScanBytes / parts};
    std::vector<query::Range> ranges = past_ranges(task_);
    kv::QueryResult result{.shard_count = keyspace_->overlapping(task_.from, task_.to).size()};
    result.scanned_count = result.shard_count;
    query::Collector collector(task_.query, task_.page);
    for (auto range = ranges.begin(); range != ranges.end();) {
        scan.from = range->from;
        scan.to = range->to;
        auto reading = moment ? past.scan(&*moment, scan) : access_.scan(context, keyspace_, scan);
        KVSTORE_CO_TRY(mvcc::ScanPage page, co_await std::move(reading));
        const std::size_t before = collector.bytes();
        const mvcc::ReadTime time{.now_ms = moment ? moment->time_ms : kv_->now_ms()};
        const kv::Position* const at = moment ? &moment->position : &position;
        KVSTORE_CO_TRY(const bool has_room, co_await collect(&page, at, time, &collector));
        KVSTORE_CO_TRY_OK(kv::borrow(context_.loan, std::max(collector.bytes(), before) - before));
        if (collector.counts().read > task_.rows_max) {
            result.end = End::kTooManyRows;
            result.page.counts = collector.counts();
            co_return result;
        }
        (scan.reverse ? range->to : range->from) = std::move(page.next);
        range = has_room ? range + (page.has_more ? 0 : 1) : ranges.end();
        scan.limit = std::min(rows_max, 2 * scan.limit);
        co_await async::next_turn(kv_->env().scheduler);
        KVSTORE_CO_TRY_OK(range != ranges.end() ? kv_->check_deadline(context_.deadline)
                                                : Status());
    }
    KVSTORE_CO_TRY(result.page, collector.take_page());
    if (moment && !result.page.cursor.empty()) {
        result.page.cursor.insert(0, std::to_string(request->at_ms) + '~');
    }
    co_return result;
}

QueryAnswer Queries::answer_of(kv::QueryResult result) const {
    // now() is cached, and a small query ends in the turn in which it began.
    const env::Clock& clock = access_.env().clock;
    const auto elapsed = (clock.now() - began_) + (clock.read_boot_time() - clock.boot_now());
    QueryAnswer answer{
        .rows = std::move(result.page.rows),
        .cursor = std::move(result.page.cursor),
        .stats = {.rows_read = result.page.counts.read + result.extra_count,
                  .not_json = result.page.counts.not_json,
                  .shards = result.shard_count,
                  .shards_scanned = result.scanned_count,
                  .elapsed_us = static_cast<std::uint64_t>(elapsed / std::chrono::microseconds(1))},
        .is_sample = result.end == End::kTooManyRows};
    if (!answer.cursor.empty() && task_.query.now_ms != 0) {
        answer.cursor.insert(0, std::to_string(task_.query.now_ms) + '.');
    }
    for (const query::Column& column : task_.query.select) {
        answer.columns.push_back(column.name);
    }
    if (result.index_id != 0) {
        const auto used =
            std::ranges::find(table_->indexes, result.index_id, &mvcc::IndexDefinition::id);
        answer.stats.index = used != table_->indexes.end() ? used->index.name : "";
    }
    return answer;
}

void Queries::record(const QueryAnswer& answer,
                     std::uint64_t index_id,
                     const query::Omissions& omissions) {
    const QueryStats& stats = answer.stats;
    // With a warning about a field, the query needs a correction and no index.
    const std::size_t general_count = query::general_warnings(omissions).size();
    // No other index can improve on one that reads only the rows of the page.
    const bool is_best = index_id != 0 && stats.rows_read <= answer.rows.size() + stats.shards;
    const std::vector<std::string> suggested = answer.warnings.size() == general_count && !is_best
                                                   ? suggested_fields()
                                                   : std::vector<std::string>();
    const std::string suggestion = suggested.size() == 1 ? suggested.front() : "";
    constexpr std::size_t kShapeBytesMax = 1024;
    const std::string& table = task_.query.table;
    const std::string text = task_.query.shape(table.empty() ? "?" : table);
    const ShardId keyspace = keyspace_->info().shard;
    access_.query_log().add(
        access::QueryShape{.keyspace = keyspace,
                           .table = table,
                           .text = std::string(query::first_characters(text, kShapeBytesMax)),
                           .index = stats.index,
                           .suggestion = suggestion.substr(0, kShapeBytesMax),
                           .count = 1,
                           .rows_read = stats.rows_read,
                           .total_us = stats.elapsed_us,
                           .slowest_us = stats.elapsed_us});
    if (index_id != 0) {
        access_.query_log().add(access::IndexUse{.keyspace = keyspace, .id = index_id, .count = 1});
        // A shard names only the first index of an `or`.
        for (const mvcc::IndexDefinition* const index : planned_) {
            if (index->id != index_id && index_id == planned_.front()->id) {
                access_.query_log().add(
                    access::IndexUse{.keyspace = keyspace, .id = index->id, .count = 1});
            }
        }
    }
}

async::Task<Result<QueryAnswer>> Queries::run(const QueryRequest* request) {
    KVSTORE_CO_TRY_OK(co_await prepare(request));
    if (request->explains) {
        co_return co_await explain(request);
    }
    const access::TimedCall call(context_, keyspace_, "query", task_.from);
    Result<kv::QueryResult> result = co_await read_beyond_offset(request);
    call.end(access_.activity(), began_);
    if (result.status().code() == Code::kDeadlineExceeded && has_own_deadline_) {
        record(answer_of({}), /*index_id=*/0, {});
        co_return Status(Code::kDeadlineExceeded,
                         "the query took longer than " +
                             format_duration(kv_->options().query.timeout) + " (query.timeout); " +
                             advice("narrow its range of keys"));
    }
    KVSTORE_CO_TRY_OK(result.status());
    const End end = result->end;
    const std::uint64_t index_id = result->index_id;
    const query::Counts counts = result->page.counts;
    QueryAnswer answer = answer_of(*std::move(result));
    answer.warnings = warnings_of(*request, counts);
    record(answer, index_id, counts.omissions);
    if (end == End::kTooManyRows && task_.query.offset >= query::kPageRowsMax) {
        co_return Status(Code::kTooLarge,
                         "the query reads more than " + std::to_string(task_.rows_max) +
                             " keys (query.rows_max), since `offset` reads a page for each 10,000 "
                             "rows; continue with the cursor, or with a test of the sort field");
    }
    if (end == End::kTooManyRows) {
        const Result<std::uint64_t> building = co_await count_building();
        const bool is_building = building.ok() && *building > 0;
        co_return Status(Code::kTooLarge,
                         "the query reads more than " + std::to_string(task_.rows_max) +
                             " keys (query.rows_max); " +
                             (is_building ? "wait until its index is built"
                                          : advice("narrow its range of keys")));
    }
    if (end == End::kNoIndex) {
        co_return Status(Code::kUnavailable,
                         "the query requires an index, and that is still being built; `kvstore "
                         "index list` shows its progress");
    }
    co_return answer;
}

async::Task<Result<QueryAnswer>> Queries::sample(const QueryRequest* request) {
    KVSTORE_CO_TRY_OK(co_await prepare(request));
    KVSTORE_ASSERT(!is_past_);
    KVSTORE_CO_TRY(kv::QueryResult result, co_await read(request, kv::AtRowLimit::kSample));
    co_return answer_of(std::move(result));
}

async::Task<Result<std::vector<security::KeyRange>>> Queries::split(QueryRequest request,
                                                                    std::uint64_t bytes) {
    request.query.select = {{.name = "keys", .expression = query::Expression::count_all()}};
    KVSTORE_CO_TRY_OK(co_await prepare(&request));
    task_.split_bytes = bytes;
    KVSTORE_CO_TRY(kv::QueryResult result, co_await read(&request, kv::AtRowLimit::kSample));
    std::vector<security::KeyRange> ranges{{.from = task_.from, .to = task_.to}};
    for (Bytes& key : result.split_keys) {
        ranges.back().to = key;
        ranges.push_back({.from = std::move(key), .to = task_.to});
    }
    co_return ranges;
}

async::Task<Result<QueryAnswer>> Queries::explain(const QueryRequest* request) {
    KVSTORE_CO_TRY_OK(co_await kv_->keyspaces().refresh(context_.deadline));
    KVSTORE_CO_TRY_OK(make_task(*request));
    const std::uint64_t shards =
        is_empty(task_) ? 0 : keyspace_->overlapping(task_.from, task_.to).size();
    QueryAnswer answer = answer_of({.index_id = planned_.empty() ? 0 : planned_.front()->id,
                                    .shard_count = shards,
                                    .scanned_count = planned_.empty() ? shards : 0});
    answer.warnings = warnings_of(*request, {});
    const std::string where = std::to_string(shards) + (shards == 1 ? " shard" : " shards");
    const bool is_by_key = query::key_order(task_.query) != query::KeyOrder::kNone;
    bool stops_early = is_by_key;
    const auto plan =
        planned_.empty() ? std::nullopt : query::plan_query(task_.query, table_indexes(), {});
    if (!plan) {
        const std::size_t ranges = query::key_ranges(task_.query, {}).size();
        answer.plan = "scan " + (ranges > 1 ? std::to_string(ranges) + " ranges of " : "") +
                      "the keys of " + where +
                      (is_past_ ? ", since the past has no indexes\n" : "\n");
    } else {
        stops_early = plan->is_ordered();
        for (const mvcc::IndexDefinition* const index : planned_) {
            answer.plan += (answer.plan.empty() ? "read index " : " and index ") +
                           index->index.name + " (" + query::quoted_fields(index->index) + ")";
        }
        answer.plan += " in " + where + "\n";
        if (!task_.requires_index &&
            (task_.is_narrow || (is_by_key && !plan->is_sorted_by_key()))) {
            answer.plan += std::string("a shard scans its keys instead if that finishes sooner") +
                           (is_by_key ? ", and stops when the page is full\n" : "\n");
        }
        KVSTORE_CO_TRY(const std::uint64_t building, co_await count_building());
        answer.stats.shards_scanned = std::min(shards, building);
        if (answer.stats.shards_scanned > 0) {
            answer.plan += "shards that are still building it, and scan instead: " +
                           std::to_string(answer.stats.shards_scanned) + "\n";
        }
    }
    answer.plan +=
        stops_early ? "rows come in the wanted order, so reading stops when the page is full"
        : plan && is_by_key ? "with the index, all matching entries are read for each page"
                            : "all matching rows are read for each page";
    if (const std::string hint = advice(""); !hint.empty()) {
        answer.plan += "\n" + hint;
    }
    co_return answer;
}

}  // namespace kvstore::services

// Reads the keys of a table to check them, or to propose a schema.
#include <chrono>
#include <utility>
#include <vector>

#include "admin/internal/families.h"
#include "admin/operations/tables.h"
#include "async/all_of.h"
#include "base/clean_text.h"
#include "base/fields.h"
#include "base/parse.h"
#include "http/json.h"
#include "http/spelling.h"
#include "kv/programs/element_programs.h"
#include "query/inference.h"

namespace kvstore::admin {
namespace {

constexpr std::size_t kScanRows = 256;
constexpr std::size_t kScanBytes = 256U << 10U;
constexpr Duration kCheckTime = std::chrono::seconds(3);
constexpr std::size_t kProblemsMax = 1000;

mvcc::ScanRequest first_page(const mvcc::TableDefinition& table, ByteView from) {
    return {.from = Bytes(std::max<ByteView>(table.prefix, from)),
            .to = prefix_end(table.prefix),
            .limit = kScanRows,
            .bytes_max = kScanBytes};
}

async::Task<Result<mvcc::ScanPage>> read_table_page(const Call* call,
                                                    kv::KeyspaceHandle keyspace,
                                                    const mvcc::TableDefinition* table,
                                                    const mvcc::ScanRequest* scan) {
    KVSTORE_CO_TRY(mvcc::ScanPage page,
                   co_await call->services().kv.reads().scan(call->context(), keyspace, *scan));
    std::erase_if(page.rows,
                  [table](const mvcc::ScanRow& row) { return table->leaves_out(row.key); });
    co_return page;
}

// Returns: how many hashes of the page it has repacked.
async::Task<Result<std::uint64_t>> repack_hashes(kv::Kv* kv,
                                                 kv::KeyspaceHandle keyspace,
                                                 const mvcc::ScanPage* page) {
    std::vector<async::Task<Result<bool>>> repacking;
    for (const mvcc::ScanRow& row : page->rows) {
        mvcc::Record record = row.record;
        record.value = row.value;
        if (mvcc::is_opaque_hash(record) &&
            mvcc::row_of(row.key, record, {}).length.value_or(0) <= mvcc::kTableHashBytesMax / 2) {
            repacking.push_back(kv::repack_hash(
                &kv->shard_client(), &kv->reads(), &kv->writes(), keyspace, row.key));
        }
    }
    const auto outcomes = co_await async::all_of(&kv->env().scheduler, std::move(repacking));
    std::uint64_t count = 0;
    for (const Result<bool>& outcome : outcomes) {
        // A schema refuses to store a hash that does not match it, and a link's copy refuses all.
        const Code code = outcome.status().code();
        KVSTORE_CO_TRY_OK(code == Code::kInvalidArgument || code == Code::kReadOnly
                              ? Status()
                              : outcome.status());
        count += outcome.ok() && *outcome ? 1U : 0U;
    }
    co_return count;
}

// A schema that relates members refuses every hash, whatever its fields are.
bool needs_expansion(const mvcc::TableDefinition& table, const mvcc::Record& record) {
    return mvcc::is_opaque_hash(record) && !(table.schema && table.schema->relates_members());
}

// Replaces a hash that has pages or expiring fields with the JSON object that a query reads.
// The row stays as it is if the hash is too large for a table.
// Returns: false: the key no longer exists.
async::Task<Result<bool>> expand_hash(const Call* call,
                                      kv::KeyspaceHandle keyspace,
                                      const mvcc::TableDefinition* table,
                                      mvcc::ScanRow* row) {
    row->record.value = row->value;
    if (!needs_expansion(*table, row->record)) {
        co_return true;
    }
    kv::Kv& kv = call->services().kv;
    co_await async::next_turn(kv.env().scheduler);
    mvcc::QueryTask task{.from = row->key, .to = row->key + '\0'};
    task.query.select.push_back({.name = "value"});
    task.numeric.emplace_back(table->prefix, table->numeric);
    kv::CallContext context = call->context();
    context.loan = nullptr;
    context.deadline.at =
        std::min(context.deadline.at, kv.env().clock.now() + kv.options().query.timeout);
    auto reading = kv::run_query(
        &kv.shard_client(), context, std::move(keyspace), &task, kv::AtRowLimit::kStop);
    KVSTORE_CO_TRY(const kv::QueryResult result, co_await std::move(reading));
    const query::Counts& counts = result.page.counts;
    const bool is_altered =
        !counts.omissions.uses.empty() && counts.omissions.uses.front().altered.count != 0;
    for (const std::string& text : result.page.rows) {
        if (counts.not_json == 0 && text.size() <= mvcc::kTableHashBytesMax &&
            !(is_altered && table->schema)) {
            const std::size_t start = text.find(':') + 1;  // of {"value":OBJECT}
            row->record.value = row->value.assign(text, start, text.size() - start - 1);
            row->record.kind = mvcc::ValueKind::kString;
        }
    }
    co_return !result.page.rows.empty();
}

Status check_row(const mvcc::TableDefinition& table,
                 const mvcc::Record& record,
                 mvcc::RowReader& reader) {
    if (needs_expansion(table, record)) {
        return {Code::kInvalidArgument,
                table.schema
                    ? "the hash has more than 256 KiB, or a field that is not UTF-8"
                    : "the hash has more than 256 KiB, so each lookup in an index has to read it"};
    }
    return table.schema ? reader.check_value(table, record) : Status();
}

// The content of the cursor of an inference.
struct InferenceProgress {
    void add(query::SchemaInference& inference, ByteView key, std::optional<query::Json> object) {
        if (object) {
            inference.add(*object);
        }
        ++(object ? samples : not_json);
        if ((!object || object->find_repeated_name()) && unfit_count++ == 0) {
            unfit_key = key;
        }
    }

    [[nodiscard]] json::array warnings() const {
        json::array all;
        if (unfit_count > 0) {
            all.emplace_back("keys that fit no schema: " + std::to_string(unfit_count) +
                             ", such as " + query::in_quotes(unfit_key) +
                             "; `kvstore table check --schema` says why. A table with a delimiter "
                             "leaves out deeper keys");
        }
        if (is_full) {
            all.emplace_back(
                "the values have too many different members, so the schema allows some without "
                "naming them");
        }
        return all;
    }

    Bytes from{};
    std::string schema{};  // of no use without `samples`
    bool is_full = false;
    std::uint64_t samples = 0;
    std::uint64_t not_json = 0;
    std::uint64_t unfit_count = 0;  // those, and the objects that repeat a name
    Bytes unfit_key{};

    static auto fields(auto& it) {
        return field_list(
            it.from, it.schema, it.is_full, it.samples, it.not_json, it.unfit_count, it.unfit_key);
    }
};

}  // namespace

Reply check_table_keys(const Call* call, kv::KeyspaceHandle keyspace, TableCheck check) {
    kv::Kv& kv = call->services().kv;
    const MonotonicTime end = kv.env().clock.now() + kCheckTime;
    mvcc::ScanRequest scan = first_page(*check.table, check.from);
    mvcc::RowReader reader;
    std::uint64_t checked = 0;
    std::uint64_t repacked = 0;
    json::array problems;
    bool has_more = scan.to.empty() || scan.from < scan.to;
    while (has_more && problems.size() < kProblemsMax && kv.env().clock.now() < end) {
        KVSTORE_CO_TRY(mvcc::ScanPage page,
                       co_await read_table_page(call, keyspace, check.table, &scan));
        if (check.repacks) {
            KVSTORE_CO_TRY(const std::uint64_t count, co_await repack_hashes(&kv, keyspace, &page));
            repacked += count;
            if (count > 0) {
                continue;
            }
        }
        for (mvcc::ScanRow& row : page.rows) {
            KVSTORE_CO_TRY(const bool exists,
                           co_await expand_hash(call, keyspace, check.table, &row));
            if (const Status why = check_row(*check.table, row.record, reader);
                exists && !why.ok()) {
                json::object problem{{"problem", clean_text(why.message())}};
                http::put_bytes(problem, "key", row.key);
                problems.push_back(std::move(problem));
            }
        }
        checked += page.rows.size();
        has_more = page.has_more;
        scan.from = std::move(page.next);
        co_await async::next_turn(kv.env().scheduler);
    }
    json::object result{
        {"checked", checked}, {"repacked", repacked}, {"problems", std::move(problems)}};
    if (has_more) {
        result["cursor"] = base64url_encode('k' + scan.from);
    }
    co_return result;
}

Reply infer_table_schema(const Call* call,
                         kv::KeyspaceHandle keyspace,
                         const mvcc::TableDefinition* table,
                         std::string cursor) {
    kv::Kv& kv = call->services().kv;
    Result<InferenceProgress> progress = InferenceProgress();
    Result<query::SchemaInference> inference = query::SchemaInference();
    if (!cursor.empty()) {
        progress = decode_fields<InferenceProgress>(base64_decode(cursor).value_or(""), "a cursor");
    }
    if (progress.ok() && progress->samples > 0) {
        inference = query::SchemaInference::resume(progress->schema, progress->is_full);
    }
    if (!progress.ok() || !inference.ok()) {
        co_return http::refuse_name("cursor", "must be taken from an earlier response");
    }
    const MonotonicTime now = kv.env().clock.now();
    const MonotonicTime end =
        now + std::min<Duration>(kCheckTime, (call->context().deadline.at - now) / 2);
    mvcc::ScanRequest scan = first_page(*table, progress->from);
    mvcc::RowReader reader;
    bool has_more = scan.to.empty() || scan.from < scan.to;
    for (bool has_time = true; has_more && has_time; has_time = kv.env().clock.now() < end) {
        KVSTORE_CO_TRY(mvcc::ScanPage page, co_await read_table_page(call, keyspace, table, &scan));
        for (mvcc::ScanRow& row : page.rows) {
            KVSTORE_CO_TRY(const bool exists, co_await expand_hash(call, keyspace, table, &row));
            if (exists) {
                progress->add(*inference, row.key, reader.object_of(row.record, table->numeric));
            }
        }
        has_more = page.has_more;
        scan.from = std::move(page.next);
        co_await async::next_turn(kv.env().scheduler);
    }
    if (progress->samples == 0 && !has_more) {
        co_return bad_request("table '" + table->name +
                              "' has no JSON object or hash to infer a schema from; write some "
                              "first, or check its prefix with `kvstore table describe`");
    }
    progress->from = scan.from;
    progress->schema = inference->schema();
    progress->is_full = inference->is_full();
    json::object result{{"schema_text", progress->schema},
                        {"samples", progress->samples},
                        {"not_json", progress->not_json}};
    json::array warnings = progress->warnings();
    if (has_more) {
        result["cursor"] = base64url_encode(encode_fields(*progress));
        warnings.emplace_back(
            "the schema may not fit the keys that are left; POST the cursor to read them");
    }
    if (!warnings.empty()) {
        result["warnings"] = std::move(warnings);
    }
    co_return result;
}

}  // namespace kvstore::admin

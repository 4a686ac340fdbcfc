// The report on one keyspace: what its keys are like, and how they are used.
#include <algorithm>
#include <map>
#include <utility>

#include <boost/json/parse.hpp>
#include <boost/json/value_from.hpp>

#include "admin/internal/families.h"
#include "admin/monitor/monitor.h"
#include "admin/operations/monitoring.h"
#include "admin/operations/tables.h"
#include "http/json.h"
#include "query/sql.h"

namespace kvstore::admin {
namespace {

constexpr std::size_t kPrefixesMax = 50;
constexpr std::size_t kSlowQueriesMax = 20;

std::uint64_t count_in(const json::object& row, std::string_view name) {
    const json::value* const value = row.if_contains(name);
    return value != nullptr && value->is_number() ? value->to_number<std::uint64_t>() : 0;
}

struct Totals {
    void add(const json::object& row) {
        const std::uint64_t count = count_in(row, "keys");
        keys += count;
        bytes += count_in(row, "bytes");
        without_ttl += count_in(row, "ttl") == 0 ? count : 0;
    }
    void add(const Totals& other) {
        keys += other.keys;
        bytes += other.bytes;
        without_ttl += other.without_ttl;
    }
    [[nodiscard]] json::object with(json::object names) const {
        names.insert({{"keys", keys}, {"bytes", bytes}, {"keys_without_ttl", without_ttl}});
        return names;
    }

    std::uint64_t keys = 0;
    std::uint64_t bytes = 0;
    std::uint64_t without_ttl = 0;
};

class Report {
public:
    Report(Call& call, const TablesOfCall& of)
        : call_(call), of_(of), prefix_(call.fields().text("prefix")) {}

    Reply make() {
        body_ = {{"keyspace", of_.keyspace->info().name}, {"at_ms", call_.services().kv.now_ms()}};
        http::put_bytes(body_, "prefix", prefix_);
        KVSTORE_CO_TRY_OK(co_await add_totals());
        KVSTORE_CO_TRY(body_["largest"],
                       co_await select("select key, _type as type, _size as bytes from t where "
                                       "_length is null order by _size desc limit 20"));
        KVSTORE_CO_TRY(
            body_["longest"],
            co_await select("select key, _type as type, _length as length, _size as "
                            "bytes from t where _length > 0 order by _length desc limit 20"));
        body_["sampled"] = is_sampled_;
        if (call_.services().access.authorizer().may(call_.context(), security::Verb::kObserve)) {
            KVSTORE_CO_TRY_OK(co_await add_hot_keys());
            KVSTORE_CO_TRY_OK(co_await add_queries());
        }
        co_return std::move(body_);
    }

private:
    // The first page. Returns: an array of objects.
    async::Task<Result<json::value>> select(std::string sql) {
        services::QueryRequest request{.prefix = prefix_};
        KVSTORE_CO_TRY(request.query, query::parse_sql(sql));
        request.query.table.clear();
        services::Queries queries = of_.queries(call_);
        KVSTORE_CO_TRY(const services::QueryAnswer answer, co_await queries.sample(&request));
        if (!answer.cursor.empty()) {
            co_return Status(Code::kTooLarge, "the keys have too many prefixes; name one");
        }
        is_sampled_ = is_sampled_ || answer.is_sample;
        json::array rows;
        for (const std::string& row : answer.rows) {
            boost::system::error_code ignored;
            rows.push_back(json::parse(row, ignored));
        }
        co_return json::value(std::move(rows));
    }

    async::Task<Result<json::value>> select_groups(std::string_view prefix) {
        return select(
            "select " + std::string(prefix) +
            " as prefix, _type as type, _size_class as size, _ttl_class as ttl, count(*) as "
            "keys, sum(_size) as bytes from t group by prefix, type, size, ttl");
    }

    async::Task<Status> add_totals() {
        Result<json::value> groups = co_await select_groups("_prefix");
        // Keys that begin with an id each have their own prefix.
        if (groups.status().code() == Code::kTooLarge) {
            groups = co_await select_groups(
                "left(key, " + std::to_string(query::count_characters(prefix_) + 1) + ")");
        }
        KVSTORE_CO_TRY_OK(groups.status());
        Totals all;
        std::map<Bytes, Totals> by_prefix;
        std::map<std::string, Totals> by_type;
        std::map<std::uint64_t, Totals> by_size;
        std::map<std::uint64_t, Totals> by_ttl;
        for (const json::value& each : groups->as_array()) {
            const json::object& row = each.as_object();
            KVSTORE_CO_TRY(const auto prefix, http::bytes_member(row, "prefix"));
            all.add(row);
            by_prefix[prefix.value_or("")].add(row);
            by_type[std::string(row.at("type").as_string())].add(row);
            by_size[count_in(row, "size")].add(row);
            by_ttl[count_in(row, "ttl")].add(row);
        }
        body_ = all.with(std::move(body_));
        add_prefixes(by_prefix);
        add_list("types", "type", by_type);
        add_list("sizes", "up_to_bytes", by_size);
        by_ttl.erase(0);
        add_list("ttls", "up_to_seconds", by_ttl);
        co_return Status();
    }

    template <typename Key>
    void add_list(std::string_view list,
                  std::string_view name,
                  const std::map<Key, Totals>& parts) {
        json::array& items = body_[list].emplace_array();
        for (const auto& [key, totals] : parts) {
            items.push_back(totals.with({{name, key}}));
        }
    }

    void add_prefixes(const std::map<Bytes, Totals>& by_prefix) {
        std::vector<std::pair<Bytes, Totals>> sorted(by_prefix.begin(), by_prefix.end());
        std::ranges::sort(sorted, [](const auto& one, const auto& other) {
            return std::tie(other.second.bytes, one.first) <
                   std::tie(one.second.bytes, other.first);
        });
        json::array items;
        Totals others;
        for (const auto& [prefix, totals] : sorted) {
            if (items.size() < kPrefixesMax) {
                json::object name;
                http::put_bytes(name, "prefix", prefix);
                items.push_back(totals.with(std::move(name)));
            } else {
                others.add(totals);
            }
        }
        body_["other_prefixes"] = others.with({{"count", sorted.size() - items.size()}});
        body_["prefixes"] = std::move(items);
    }

    // The caller may read the prefix, and so may see its keys.
    async::Task<Status> add_hot_keys() {
        constexpr std::uint64_t kWindowMs = 300'000;
        constexpr std::size_t kHotKeysMax = 20;
        KVSTORE_CO_TRY(Monitor* const monitor, monitor_of(call_));
        const std::uint64_t now_ms = to_unix_ms(call_.env().clock.wall_now()) + 1;
        KeyFilter filter{.until_ms = now_ms,
                         .keyspace = of_.keyspace->info().name,
                         .from = prefix_,
                         .to = prefix_end(prefix_)};
        filter.from_ms = now_ms - std::min(now_ms, kWindowMs);
        const auto answers = co_await monitor->ask<HotKeys>(Question::kHotKeys, filter);
        const HotKeys hot = answers.merged();
        json::array keys;
        for (const access::KeySample& sample : hot.keys) {
            if (keys.size() < kHotKeysMax && sample.key.starts_with(prefix_)) {
                json::object item{{"reads_per_second", per_second(hot, sample.reads)},
                                  {"writes_per_second", per_second(hot, sample.writes)},
                                  {"truncated", sample.is_truncated}};
                http::put_bytes(item, "key", sample.key);
                keys.push_back(std::move(item));
            }
        }
        body_["hot_keys"] = std::move(keys);
        co_return Status();
    }

    // The rows that a query has read tell how many keys its table has.
    [[nodiscard]] bool shows(const mvcc::TableDefinition* table) const {
        const ByteView own = table != nullptr ? ByteView(table->prefix) : ByteView();
        return (own.starts_with(prefix_) || prefix_.starts_with(own)) &&
               of_.queries(call_).may_read_all(own);
    }

    async::Task<Status> add_queries() {
        KVSTORE_CO_TRY(Monitor* const monitor, monitor_of(call_));
        const ShardId keyspace = of_.keyspace->info().shard;
        const auto answers = co_await monitor->ask<access::QueryLog>(Question::kQueries, keyspace);
        access::QueryLog log = answers.merged();
        std::ranges::sort(log.shapes, std::greater(), &access::QueryShape::total_us);
        json::array queries;
        for (const access::QueryShape& shape : log.shapes) {
            const auto table = of_.tables->find(shape.table);
            if (queries.size() < kSlowQueriesMax && shows(table.ok() ? *table : nullptr)) {
                queries.push_back(json::object{{"query", shape.text},
                                               {"count", shape.count},
                                               {"rows_read", shape.rows_read},
                                               {"total_us", shape.total_us},
                                               {"slowest_us", shape.slowest_us},
                                               {"index", shape.index},
                                               {"suggested_index", shape.suggestion}});
            }
        }
        json::array unused;
        for (const mvcc::TableDefinition& table : of_.tables->all) {
            for (const mvcc::IndexDefinition& each : table.indexes) {
                if (shows(&table) &&
                    std::ranges::count(log.uses, each.id, &access::IndexUse::id) == 0) {
                    unused.push_back(
                        json::object{{"table", table.name}, {"name", each.index.name}});
                }
            }
        }
        body_["queries"] = std::move(queries);
        body_["unused_indexes"] = std::move(unused);
        body_["missing"] = json::value_from(answers.missing);
        co_return Status();
    }

    Call& call_;
    const TablesOfCall& of_;
    const Bytes prefix_;
    json::object body_;
    bool is_sampled_ = false;
};

Reply show_report(Call* call) {
    KVSTORE_CO_TRY(const TablesOfCall of, co_await load_tables(call, "a report"));
    const Bytes prefix = call->fields().text("prefix");
    const security::KeyRange range{.from = prefix, .to = prefix_end(prefix)};
    const Status allowed = call->services().access.authorizer().check_range(
        call->context(), of.keyspace->info().name, security::Verb::kRead, range);
    KVSTORE_CO_TRY_OK(allowed.with_context("a report reads all keys of its keyspace or prefix"));
    Report report(*call, of);
    co_return co_await report.make();
}

}  // namespace

std::vector<Operation> report_operations() {
    // clang-format off
    return {
        {.name = "getReport", .permission = kLogin, .handler = show_report,
         .route = "GET /v1/report", .help = "Show what the keys are like, and how they are used",
         .fields = {kKeyspaceInQuery, {"prefix", kBytes, "only keys with this prefix", kQuery}},
         .http = kTableOptions},
    };
    // clang-format on
}

}  // namespace kvstore::admin

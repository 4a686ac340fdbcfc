#include "query/testing/model_table.h"

#include <algorithm>
#include <cstdlib>
#include <sstream>

#include "base/fields.h"
#include "base/hash.h"
#include "base/parse.h"
#include "query/json_query.h"
#include "query/plan.h"
#include "query/sql.h"

namespace kvstore::query::testing {

ModelTable::ModelTable(const std::vector<std::string>& indexes, std::size_t shard_count)
    : shards_(shard_count) {
    for (const std::string& name : indexes) {
        Index index{.name = name};
        std::istringstream paths(name);
        for (std::string path; std::getline(paths, path, ',');) {
            index.indexed.push_back(*Field::parse(path));
        }
        KVSTORE_ASSERT(check_index(index).ok());
        for (Shard& shard : shards_) {
            shard.entries[name];
        }
        indexes_.push_back(std::move(index));
    }
}

Row ModelTable::row_of(const Bytes& key, const Bytes& value) {
    return {.key = key, .object = parse_object(parser_, value), .size = value.size()};
}

void ModelTable::put(const Bytes& key, const Bytes& value) {
    Shard& shard = shards_[hash64(key) % shards_.size()];
    const bool is_new = shard.values.emplace(key, value).second;
    KVSTORE_ASSERT(is_new);
    for (const Index& index : indexes_) {
        for (Bytes& entry : entries_of(index, row_of(key, value))) {
            shard.entries[index.name].emplace(std::move(entry), key);
        }
    }
}

Result<Partial> ModelTable::read_shard(const Shard& shard,
                                       const Query& query,
                                       const PageRequest& request,
                                       std::span<const Index> indexes) {
    Collector collector(query, request);
    const std::optional<Plan> plan = plan_query(query, indexes, request.after);
    if (!plan) {
        const Range keys = key_range(query, request.after);
        for (auto row = shard.values.lower_bound(keys.from);
             row != shard.values.end() && (keys.to.empty() || row->first < keys.to) &&
             !collector.is_beyond(lowest_sort_key_of_scan(query, row->first));
             ++row) {
            KVSTORE_TRY_OK(collector.add(row_of(row->first, row->second)));
        }
        return collector.take_partial();
    }
    const std::map<Bytes, Bytes>& all = shard.entries.at(plan->index->name);
    for (const EntryRange& range : plan->ranges) {
        auto first = all.lower_bound(range.from);
        auto end = all.lower_bound(range.to);
        while (first != end) {
            const auto& [entry, key] = plan->is_reversed ? *--end : *first++;
            if (collector.is_beyond(plan->lowest_sort_key(range, entry))) {
                break;
            }
            KVSTORE_TRY_OK(collector.add(row_of(key, shard.values.at(key))));
        }
    }
    return collector.take_partial();
}

Result<Outcome> ModelTable::run(const Query& query, const RunOptions& options) {
    const std::span<const Index> indexes(indexes_.data(),
                                         options.uses_indexes ? indexes_.size() : 0);
    const std::optional<Plan> plan = plan_query(query, indexes, {});
    Outcome outcome{.index = plan ? plan->index->name : ""};
    // Both cross the network as bytes.
    KVSTORE_TRY(const Query sent, decode_fields<Query>(encode_fields(query), "a query"));
    KVSTORE_TRY_OK(check_query(sent));
    std::string cursor;
    do {
        KVSTORE_TRY(PageRequest request, PageRequest::of(query, cursor, options.page_rows));
        request.bytes_max = options.page_bytes;
        Collector merger(query, request);
        for (const Shard& shard : shards_) {
            KVSTORE_TRY(const Partial partial, read_shard(shard, sent, request, indexes));
            KVSTORE_TRY_OK(
                merger.merge(*decode_fields<Partial>(encode_fields(partial), "a result")));
        }
        KVSTORE_TRY(Page page, merger.take_page());
        std::ranges::move(page.rows, std::back_inserter(outcome.rows));
        outcome.read_count += page.counts.read;
        ++outcome.page_count;
        cursor = std::move(page.cursor);
    } while (!cursor.empty());
    return outcome;
}

Result<Outcome> ModelTable::run_sql(std::string_view sql, const RunOptions& options) {
    KVSTORE_TRY(const Query query, parse_sql(sql));
    return run(query, options);
}

Result<Query> query_of(std::string_view json) {
    JsonParser parser;
    KVSTORE_TRY(const Json body, parser.parse(json));
    return parse_json_query(body);
}

std::uint64_t first_seed() {
    // NOLINTNEXTLINE(concurrency-mt-unsafe): tests have one thread
    const char* const text = std::getenv("KVSTORE_SEED");
    return parse_uint64(text != nullptr ? text : "").value_or(1);
}

}  // namespace kvstore::query::testing

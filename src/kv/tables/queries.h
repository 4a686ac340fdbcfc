// Runs a query on the shards of a key range, and merges what they find.
#pragma once

#include <cstdint>
#include <vector>

#include "kv/shard/shard_query.h"

namespace kvstore::kv {

// What happens at QueryTask::rows_max, which counts all shards together.
enum class AtRowLimit : std::uint8_t {
    kStop,    // the result has no rows
    kSample,  // each shard reads its share, and the result is of those
};

struct QueryResult {
    mvcc::QueryOutcome::End end = mvcc::QueryOutcome::End::kComplete;
    query::Page page{};
    std::uint64_t tables_version = 0;  // the highest that a shard has
    std::uint64_t index_id = 0;        // that a shard has used; 0: none has
    std::uint64_t shard_count = 0;     // that were read
    std::uint64_t scanned_count = 0;   // of those, without an index
    std::uint64_t extra_count = 0;     // of keys read, beyond the rows in `page.counts`
    // With QueryTask::split_bytes: these include the first keys of shards, and rise.
    std::vector<Bytes> split_keys{};
};

// Each shard is read at a moment of its own. If one fails, the query fails.
// Requires: the context has a deadline. Errors: those of query_shard() and of query::Collector.
async::Task<Result<QueryResult>> run_query(ShardClient* reader,
                                           CallContext context,
                                           KeyspaceHandle keyspace,
                                           const mvcc::QueryTask* task,
                                           AtRowLimit at_limit);

struct IndexSummary {
    std::uint64_t shard_count = 0;
    std::uint64_t ready_count = 0;  // of shards
    std::uint64_t built_count = 0;  // of keys, in the shards that are not ready
};

// One for each index of the table, in its order. Requires and errors: as run_query().
async::Task<Result<std::vector<IndexSummary>>> summarize_indexes(
    ShardClient* reader,
    CallContext context,
    KeyspaceHandle keyspace,
    const mvcc::TableDefinition* table);

}  // namespace kvstore::kv

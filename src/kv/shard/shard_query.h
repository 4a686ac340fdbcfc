// Runs a query on one shard, wherever its replica is.
//
// A call to another node is short, and a query may be long. So that node runs it as a job, and the
// same request is repeated until the result is there. A job that is not polled ends.
#pragma once

#include <cstdint>
#include <vector>

#include "base/fields.h"
#include "kv/shard/shard_client.h"
#include "mvcc/table/query_scan.h"

namespace kvstore::kv {

struct IndexProgress {
    std::uint64_t id = 0;
    bool is_ready = false;
    std::uint64_t built_count = 0;  // of keys

    static auto fields(auto& it) { return field_list(it.id, it.is_ready, it.built_count); }
};

struct QueryResponse {
    bool is_pending = false;  // only between nodes: ask again
    std::uint64_t tables_version = 0;
    mvcc::QueryOutcome outcome{};          // of kRun
    std::vector<IndexProgress> indexes{};  // of kIndexes

    static auto fields(auto& it) {
        return field_list(it.is_pending, it.tables_version, it.outcome, it.indexes);
    }
};

struct QueryRequest {
    // Shares its numbers with the request types in read_codec.cc.
    enum class Kind : std::uint8_t {
        kRun = 96,
        kIndexes = 97,
        kRunWithOmissions = 98,  // from level 4 on: omissions and counts follow the response
    };
    using Response = QueryResponse;
    [[nodiscard]] static ReadPolicy policy() {
        return {.target = ReadPolicy::Target::kAnyReplica, .has_large_response = true};
    }
    async::Task<Status> run(LocalRead* here, Response* response) const;

    Kind kind = Kind::kRun;
    mvcc::QueryTask task{};
    // Only between nodes.
    std::uint64_t job = 0;
    std::uint64_t timeout_ms = 0;

    static auto fields(auto& it) { return field_list(it.kind, it.task, it.job, it.timeout_ms); }
};

// A QueryRequest from another node. It starts or polls a job, which waits for its own barrier.
struct PollQuery {
    using Response = Bytes;  // of encode_query_response()
    [[nodiscard]] static ReadPolicy policy() { return {.target = ReadPolicy::Target::kReceiver}; }
    async::Task<Status> run(LocalRead* here, Response* response) const;

    QueryRequest query{};
};

// Requires: the context has a deadline.
// Errors:   those of Reads::get() and of mvcc::QueryScan.
async::Task<Result<QueryResponse>> query_shard(ShardClient* client,
                                               const CallContext* context,
                                               ShardHandle shard,
                                               QueryRequest request);

}  // namespace kvstore::kv

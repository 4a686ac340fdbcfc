// Queries in one keyspace, for one caller.
//
// A query needs `read` on all keys of its range, since counts and times would otherwise tell of
// hidden keys. It uses an index only with `read` on the whole table, for the same reason.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "access/access.h"
#include "kv/tables/queries.h"
#include "services/query_request.h"

namespace kvstore::services {

// Lifetime  Serves one call, and outlives it.
// Errors    Those of Authorizer and of kv::run_query(). kNotFound: there is no such table.
//           kUnimplemented: a quorum keyspace, or a cluster below level 3.
class Queries {
public:
    Queries(access::Access& access, kv::CallContext context, kv::KeyspaceHandle keyspace);

    // Errors: also kTooLarge: it reads too many rows. kInvalidArgument: it lacks a required index.
    async::Task<Result<QueryAnswer>> run(const QueryRequest* request);
    // As run(), but at the limit of rows it answers for the first keys of each shard.
    // Requires: it is of the present.
    async::Task<Result<QueryAnswer>> sample(const QueryRequest* request);
    // Divides the keys of a table or prefix into ranges of about so many bytes.
    async::Task<Result<std::vector<security::KeyRange>>> split(QueryRequest request,
                                                               std::uint64_t bytes);

    // Whether the caller may learn that the table exists, and its definition.
    [[nodiscard]] bool may_see(const mvcc::TableDefinition& table) const;
    [[nodiscard]] bool may_read_all(ByteView prefix) const;
    // Errors: kNotFound, also if the caller may not see it.
    [[nodiscard]] Result<const mvcc::TableDefinition*> find_table(
        const mvcc::TableDefinitions& tables, std::string_view name) const;

private:
    // Sets `tables_`, `table_` and `task_`, and authorizes the task.
    async::Task<Status> prepare(const QueryRequest* request);
    Status make_task(const QueryRequest& request);
    Status choose_indexes(const QueryRequest& request);
    async::Task<Result<kv::QueryResult>> read(const QueryRequest* request, kv::AtRowLimit at_limit);
    // Reads on while `offset` skips all rows of a page.
    async::Task<Result<kv::QueryResult>> read_beyond_offset(const QueryRequest* request);
    async::Task<Result<kv::QueryResult>> read_past(const QueryRequest* request);
    // Adds rows of the past to the collector. Returns: false: the query's own page is full.
    async::Task<Result<bool>> collect(mvcc::ScanPage* page,
                                      const kv::Position* position,
                                      mvcc::ReadTime time,
                                      query::Collector* collector);
    async::Task<Result<QueryAnswer>> explain(const QueryRequest* request);
    [[nodiscard]] QueryAnswer answer_of(kv::QueryResult result) const;
    // The end of an error message: the index that would help, or else `otherwise`.
    [[nodiscard]] std::string advice(std::string_view otherwise) const;
    // The fields of each index that would help, if all of them are created.
    [[nodiscard]] std::vector<std::string> suggested_fields() const;
    [[nodiscard]] std::vector<query::Index> table_indexes() const;
    // Of the table's shards in which a planned index is not ready.
    async::Task<Result<std::uint64_t>> count_building();
    [[nodiscard]] std::vector<std::string> warnings_of(const QueryRequest& request,
                                                       const query::Counts& counts) const;
    void record(const QueryAnswer& answer,
                std::uint64_t index_id,
                const query::Omissions& omissions);

    access::Access& access_;
    kv::Kv* kv_ = nullptr;  // set once prepare() has admitted the caller
    kv::CallContext context_;
    const kv::KeyspaceHandle keyspace_;
    const MonotonicTime began_;
    bool has_own_deadline_ = false;  // that of `query.timeout`

    kv::TablesHandle tables_;
    const mvcc::TableDefinition* table_ = nullptr;  // that has all keys of the range; may be null
    std::vector<const mvcc::IndexDefinition*> planned_;  // empty: it scans
    bool is_past_ = false;
    mvcc::QueryTask task_;
};

}  // namespace kvstore::services

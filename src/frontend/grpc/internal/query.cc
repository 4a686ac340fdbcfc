// QueryService.
#include <utility>

#include "frontend/grpc/internal/messages.h"
#include "frontend/grpc/internal/methods.h"
#include "frontend/grpc/internal/translate.h"
#include "kvstore/v1/query.pb.h"
#include "services/queries.h"

namespace kvstore::grpc {

async::Task<Status> run_query(Shared* shared, http::Exchange* exchange) {
    // Below the 4 MiB that gRPC clients take by default.
    constexpr std::size_t kQueryPageBytes = 3U << 20U;
    v1::QueryRequest request;
    env::ReadLoan loan(exchange->head().account);
    KVSTORE_CO_TRY(const Target target,
                   co_await begin_call(&shared->access, exchange, &request, &loan));
    KVSTORE_CO_TRY(auto query,
                   services::QueryRequest::parse(request.query_json(), shared->access.now_ms()));
    query.page_bytes = kQueryPageBytes;
    services::Queries queries(shared->access, target.context, target.keyspace);
    KVSTORE_CO_TRY(services::QueryAnswer answer, co_await queries.run(&query));

    v1::QueryResponse reply;
    reply.mutable_columns()->Add(answer.columns.begin(), answer.columns.end());
    for (std::string& row : answer.rows) {
        reply.add_rows_json(std::move(row));
    }
    reply.set_cursor(answer.cursor);
    reply.set_plan(answer.plan);
    reply.mutable_warnings()->Add(answer.warnings.begin(), answer.warnings.end());
    reply.set_session(target.session());
    v1::QueryStats& stats = *reply.mutable_stats();
    stats.set_index(answer.stats.index);
    stats.set_rows_read(answer.stats.rows_read);
    stats.set_not_json(answer.stats.not_json);
    stats.set_shards(answer.stats.shards);
    stats.set_shards_scanned(answer.stats.shards_scanned);
    stats.set_elapsed_us(answer.stats.elapsed_us);
    co_return write_if_room(*exchange, reply);
}

}  // namespace kvstore::grpc

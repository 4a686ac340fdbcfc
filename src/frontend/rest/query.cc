// POST /v1/query.
#include <utility>

#include "frontend/rest/internal/answer.h"
#include "frontend/rest/internal/route.h"
#include "services/queries.h"

namespace kvstore::rest {
namespace {

Reply run_query(const Backend* backend, http::Request request, kv::CallContext context) {
    KVSTORE_CO_TRY(const auto query,
                   services::QueryRequest::parse(request.body, backend->access.now_ms()));
    KVSTORE_CO_TRY(kv::KeyspaceHandle keyspace, backend->keyspace_of(request));
    services::Queries queries(backend->access, std::move(context), std::move(keyspace));
    KVSTORE_CO_TRY(const services::QueryAnswer answer, co_await queries.run(&query));
    co_return http::Response{.content_type = std::string(kJsonType), .body = answer.json()};
}

}  // namespace

std::vector<Route> query_routes() {
    return {as_read(row("POST /v1/query", kKeys, run_query, kRefused, {kData, ". !"}))};
}

}  // namespace kvstore::rest

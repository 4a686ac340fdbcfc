// POST /v1/query.
#include <utility>

#include "frontend/rest/internal/answer.h"
#include "frontend/rest/service.h"
#include "services/queries.h"

namespace kvstore::rest {

RestService::Reply RestService::run_query(http::Request request, kv::CallContext context) {
    KVSTORE_CO_TRY(const auto query, services::QueryRequest::parse(request.body, access_.now_ms()));
    KVSTORE_CO_TRY(kv::KeyspaceHandle keyspace, keyspace_of(request));
    services::Queries queries(access_, std::move(context), std::move(keyspace));
    KVSTORE_CO_TRY(const services::QueryAnswer answer, co_await queries.run(&query));
    http::Response response;
    response.content_type = kJsonType;
    response.body = answer.json();
    co_return response;
}

}  // namespace kvstore::rest

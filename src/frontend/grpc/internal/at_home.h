// Typed methods of admin operations. They run on the main core, with the operation's permission.
#pragma once

#include <string>
#include <utility>

#include "admin/dispatch.h"
#include "env/on_core.h"
#include "frontend/grpc/internal/messages.h"
#include "frontend/grpc/internal/methods.h"
#include "frontend/grpc/internal/translate.h"

namespace kvstore::grpc {

// Returns: a context whose caller is shared with nothing on this core.
inline async::Task<Result<kv::CallContext>> admit_operation(Shared* shared,
                                                            http::Exchange* exchange,
                                                            const admin::Operation* operation,
                                                            std::string action) {
    kv::CallContext context;
    context.deadline = exchange->deadline();
    KVSTORE_CO_TRY_OK(co_await log_in(&shared->access, &exchange->head(), &context));
    KVSTORE_CO_TRY_OK(admin::admit(shared->access, *operation, context, action));
    co_return context;
}

template <typename Request, typename Reply>
using HomeMethod = async::Task<Status> (*)(const admin::Call* call,
                                           const Request* request,
                                           Reply* reply);

template <typename Request, typename Reply>
Ending answer_at_home(Shared* shared, http::Exchange* exchange, HomeMethod<Request, Reply> method) {
    const admin::Operation* const operation = find_method(exchange->head().path)->operation;
    auto context = co_await admit_operation(shared, exchange, operation, exchange->head().path);
    if (!context.ok()) {
        co_return end_of(context.status());
    }
    const admin::Call call(shared->admin, *operation, *std::move(context));
    Request request;
    Reply reply;
    Status done = co_await read_only_request(exchange, &request);
    if (done.ok()) {
        done = co_await env::on_core(
            &shared->access.env(), env::kHomeCore, method(&call, &request, &reply));
    }
    if (done.ok()) {
        exchange->write(reply.SerializeAsString());
    }
    co_return end_of(done);
}

// Requires: the table has `operation`.
template <auto Answer>
Method typed(std::string_view path,
             std::string_view operation,
             Method::Timed timed = Method::Timed::kNo) {
    const auto answer = [](Shared* shared, http::Exchange* exchange) {
        return answer_at_home(shared, exchange, Answer);
    };
    const admin::Operation* const row = admin::find_operation(operation);
    KVSTORE_ASSERT(row != nullptr);
    return {.path = path, .need = Need::kLogin, .answer = answer, .timed = timed, .operation = row};
}

}  // namespace kvstore::grpc

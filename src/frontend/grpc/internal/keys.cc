// Put and Delete.
#include <memory>
#include <optional>
#include <type_traits>
#include <utility>

#include <kvstore/v1/kv.pb.h>

#include "frontend/grpc/internal/messages.h"
#include "frontend/grpc/internal/methods.h"
#include "frontend/grpc/internal/route_hint.h"
#include "frontend/grpc/internal/translate.h"

namespace kvstore::grpc {
namespace {

// Once its client has cancelled a direct call, only the limit on writes in progress counts it.
constexpr std::size_t kDirectWriteBytesMax = 16U << 10U;

void put_quorum(const Target& target, const kv::CommandOutcome& outcome, v1::QuorumWrite& to) {
    const kv::KeyspaceOptions& options = target.keyspace->info().options;
    const kv::Consistency level = target.context.consistency;
    const auto high = level == kv::Consistency::kAll ? v1::CONSISTENCY_ALL : v1::CONSISTENCY_QUORUM;
    to.set_version(outcome.stamp.raw());
    to.set_level(kv::is_linearizable(level) ? high : v1::CONSISTENCY_ONE);
    to.set_stand_in(outcome.is_stand_in);
    to.set_warning(options.quorum.warning(options.replication_factor));
}

template <typename Request>
constexpr bool kIsPut = std::is_same_v<Request, v1::PutRequest>;

// The command views the request.
template <typename Request>
Result<mvcc::Command> command_of_key(const Request& request) {
    mvcc::Operation operation{
        .kind = kIsPut<Request> ? mvcc::OperationKind::kPut : mvcc::OperationKind::kDelete,
        .wants_previous = request.previous(),
        .key = request.key()};
    mvcc::accept_any_previous(operation);
    if constexpr (kIsPut<Request>) {
        operation.argument = request.value();
        KVSTORE_TRY_OK(set_lifetime(request.ttl_ms(), request.lease(), operation));
    }
    if (request.has_only_if()) {
        KVSTORE_TRY(operation.condition, condition_of(request.only_if()));
    }
    return mvcc::Command{.operations = {operation}};
}

template <typename Request>
http::UnaryEnd answer_of(Shared& shared,
                         const http::Request& head,
                         const Target& target,
                         const mvcc::Operation& operation,
                         Result<kv::CommandOutcome> outcome) {
    if (!outcome.ok()) {
        return {.end = end_of(outcome.status())};
    }
    add_route_hint(shared.access, head, target.context, *target.keyspace, operation.key);
    kv::OperationOutcome& done = outcome->operations.front();
    std::conditional_t<kIsPut<Request>, v1::PutResponse, v1::DeleteResponse> reply;
    reply.set_revision(outcome->revision.value());
    reply.set_session(target.session());
    reply.set_repeated_request(outcome->is_repeat);
    if (target.keyspace->has(kv::Capability::kQuorums)) {
        put_quorum(target, *outcome, *reply.mutable_quorum());
    }
    if constexpr (kIsPut<Request>) {
        reply.set_created(!done.had_previous);
    } else {
        reply.set_deleted(done.number > 0);
    }
    const Code code = done.code;
    v1::Outcome told;
    ReplyRoom room(head);
    put_outcome(operation, std::move(done), Revision(), room, told);
    if (told.has_error()) {
        const bool is_done = told.error().effect() == v1::EFFECT_DONE;
        return {.end = end_of(is_done ? http::CallCode::kUnknown : http::call_code_of({code, ""}),
                              told.error())};
    }
    if (told.has_record()) {
        *reply.mutable_previous() = std::move(*told.mutable_record());
    }
    shared.writes.add();
    return {.reply = reply.SerializeAsString()};
}

template <typename Request>
async::Task<Result<http::CallEnd>> change_key(Shared* shared, http::Exchange* exchange) {
    Request request;
    KVSTORE_CO_TRY_OK(co_await read_only_request(exchange, &request));
    KVSTORE_CO_TRY(const mvcc::Command command, command_of_key(request));
    KVSTORE_CO_TRY(const Target target,
                   co_await target_of(&shared->access, &request.call(), exchange, nullptr));
    auto outcome = co_await shared->access.execute(target.context, target.keyspace, &command);
    http::UnaryEnd answer = answer_of<Request>(
        *shared, exchange->head(), target, command.operations.front(), std::move(outcome));
    if (answer.end.code == http::CallCode::kOk) {
        exchange->write(answer.reply);
    }
    co_return std::move(answer.end);
}

// Requires: `command` views `request`. `head` and `shared` last until `answer` is set.
template <typename Request>
async::Task<void> change_key_directly(Shared* shared,
                                      const http::Request* head,
                                      [[maybe_unused]] std::unique_ptr<Request> request,
                                      mvcc::Command command,
                                      Target target,
                                      http::UnaryAnswer* answer) {
    shared->meter.count();
    shared->meter.count_kind(kv::RequestKind::kWrite);
    const MonotonicTime begin = shared->access.env().clock.now();
    trace::Span span = shared->begin_span(*head);
    target.context.trace = span.context();
    auto outcome = co_await shared->access.execute(target.context, target.keyspace, &command);
    http::UnaryEnd end =
        answer_of<Request>(*shared, *head, target, command.operations.front(), std::move(outcome));
    shared->meter.record_since(begin, kv::RequestKind::kWrite);
    shared->note_error(status_of(end.end).code(), span);
    span.end();
    answer->set(std::move(end));
}

template <typename Request>
bool try_begin_change(Shared& shared,
                      const http::Request& head,
                      ByteView message,
                      async::Deadline deadline,
                      http::UnaryAnswer& answer) {
    auto request = std::make_unique<Request>();
    if (message.size() > kDirectWriteBytesMax || !parse_request(message, *request).ok()) {
        return false;
    }
    Result<mvcc::Command> command = command_of_key(*request);
    std::optional<Target> target = find_target(shared.access, request->call(), head, deadline);
    if (!command.ok() || !target) {
        return false;
    }
    async::spawn(change_key_directly(
        &shared, &head, std::move(request), *std::move(command), *std::move(target), &answer));
    return true;
}

}  // namespace

bool try_begin_put(Shared& shared,
                   const http::Request& head,
                   ByteView message,
                   async::Deadline deadline,
                   http::UnaryAnswer& answer) {
    return try_begin_change<v1::PutRequest>(shared, head, message, deadline, answer);
}

bool try_begin_erase(Shared& shared,
                     const http::Request& head,
                     ByteView message,
                     async::Deadline deadline,
                     http::UnaryAnswer& answer) {
    return try_begin_change<v1::DeleteRequest>(shared, head, message, deadline, answer);
}

Ending put(Shared* shared, http::Exchange* exchange) {
    return with_end<change_key<v1::PutRequest>>(shared, exchange);
}

Ending erase(Shared* shared, http::Exchange* exchange) {
    return with_end<change_key<v1::DeleteRequest>>(shared, exchange);
}

}  // namespace kvstore::grpc

// POST /v1/command: one Redis command.
#include <utility>

#include "admin/command_runner.h"
#include "frontend/rest/internal/answer.h"
#include "frontend/rest/internal/call_headers.h"
#include "frontend/rest/internal/redis_reply.h"
#include "frontend/rest/internal/route.h"

namespace kvstore::rest {
namespace {

namespace json = boost::json;

constexpr std::size_t kCommandArgumentsMax = 10'000;
// As JSON in memory, a reply of many small items takes 30 times its size.
constexpr std::size_t kCommandReplyBytesMax = 2U << 20U;

Result<admin::RedisCommand> read_command(const json::object& body) {
    admin::RedisCommand command;
    KVSTORE_TRY(const auto database, http::number_member(body, "database", 0, kv::kDatabaseMax));
    command.database = static_cast<unsigned>(database.value_or(0));
    KVSTORE_TRY(const json::array* const items,
                http::array_member(body, "arguments", kCommandArgumentsMax));
    for (const json::value& item : *items) {
        Result<std::optional<Bytes>> bytes = std::optional<Bytes>();
        if (item.is_string()) {
            bytes = std::optional(Bytes(item.as_string()));
        } else if (item.is_object() && item.as_object().size() == 1) {
            bytes = http::bytes_member(item.as_object(), "value");
        }
        if (!bytes.ok() || !bytes->has_value()) {
            return invalid("argument " + std::to_string(command.arguments.size()) +
                           " must be a string, or an object with 'value' or 'value_base64'");
        }
        command.arguments.push_back(**std::move(bytes));
    }
    if (command.arguments.empty()) {
        return invalid("'arguments' must begin with the name of a command");
    }
    return command;
}

Reply run_command(const Backend* backend, http::Request request, kv::CallContext context) {
    KVSTORE_CO_TRY(const json::object body, take_json_body(request));
    KVSTORE_CO_TRY(admin::RedisCommand command, read_command(body));
    if (backend->admin.commands == nullptr) {
        co_return Status(Code::kUnimplemented, "this node has no Redis front end");
    }
    command.context = std::move(context);
    command.context.is_monitored = !is_from_console(request);
    KVSTORE_CO_TRY(command.context.request, request_id_of(request));
    command.peer = request.peer.address();
    KVSTORE_CO_TRY(const Bytes reply,
                   co_await backend->admin.commands->run_command(std::move(command)));
    Result<json::value> shown = Status(Code::kTooLarge, "the reply is larger than 2 MiB");
    if (reply.size() <= kCommandReplyBytesMax) {
        shown = redis_reply_as_json(reply);
    }
    if (!shown.ok()) {
        co_return shown.status()
            .with_context("the command has run, but only a Redis client can get its reply")
            .with_unknown_effect();
    }
    json::object answer;
    answer["reply"] = *std::move(shown);
    http::Response response = json_response(200, answer);
    response.headers.emplace_back("Cache-Control", "no-store");
    co_return response;
}

}  // namespace

std::vector<Route> command_routes() {
    return {row("POST /v1/command",
                kLogin,
                run_command,
                kRefused,
                {"Idempotency-Key:", ". arguments database"})};
}

}  // namespace kvstore::rest

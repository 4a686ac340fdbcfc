#include "simulation/internal/remote_client.h"

#include <string>
#include <utility>
#include <vector>

#include "simulation/internal/plan.h"

namespace kvstore::simulation::internal {
namespace {

using history::MaybeValue;
using history::OperationKind;
using history::Outcome;

// What a Redis error says when a write may have happened; others certainly did nothing.
constexpr std::string_view kOutcomeUnknown = "outcome unknown";
constexpr std::string_view kEffectNone = R"("effect":"none")";
// What a node answers that does not show the keyspace yet.
constexpr std::string_view kNoKeyspace = "keyspace not found";
constexpr std::string_view kRaw = "application/octet-stream";

constexpr std::string_view kSessionHeader = "Kvstore-Session";

std::string milliseconds_text(Duration span) {
    return std::to_string(span / std::chrono::milliseconds(1)) + "ms";
}

// Makes the connection read as the call wants it.
RespCommand level_command(const kv::CallContext& context) {
    RespCommand command{"CLIENT", "CONSISTENCY", Bytes(kv::consistency_name(context.consistency))};
    if (context.consistency == kv::Consistency::kBounded) {
        command.push_back(milliseconds_text(context.max_staleness));
    }
    return command;
}

RespCommand words_of(const history::Operation& question) {
    switch (question.kind) {
        case OperationKind::kWrite: return {"SET", question.key, question.argument.value_or("")};
        case OperationKind::kDelete: return {"DEL", question.key};
        case OperationKind::kIncrement:
            return {"INCRBY", question.key, std::to_string(question.delta)};
        case OperationKind::kAppend:
            return {"APPEND", question.key, question.argument.value_or("")};
        case OperationKind::kRead:
        case OperationKind::kCompareAndSet: break;
    }
    return {"GET", question.key};
}

RespCommand words_of(const Attempt& attempt) {
    RespCommand words = words_of(attempt.question);
    if (attempt.time_to_live) {
        words.emplace_back("PX");
        words.push_back(std::to_string(*attempt.time_to_live / std::chrono::milliseconds(1)));
    }
    return words;
}

http::ClientRequest request_of(const Attempt& attempt) {
    const history::Operation& question = attempt.question;
    const Place place = place_of(question.key);
    http::ClientRequest request;
    request.target = "/v1/keys/" + Bytes(place.key);
    char separator = '?';
    const auto add = [&request, &separator](std::string_view name, std::string_view value) {
        request.target += separator + std::string(name) + "=" + std::string(value);
        separator = '&';
    };
    if (!place.keyspace.empty()) {
        add("keyspace", place.keyspace);
    }
    const kv::Consistency level = attempt.context.consistency;
    if (question.kind == OperationKind::kRead && level != kv::Consistency::kLinearizable) {
        add("consistency", kv::consistency_name(level));
        if (attempt.context.consistency == kv::Consistency::kBounded) {
            add("max_staleness", milliseconds_text(attempt.context.max_staleness));
        }
    }
    if (attempt.time_to_live) {
        add("ttl_seconds", std::to_string(*attempt.time_to_live / std::chrono::seconds(1)));
    }
    switch (question.kind) {
        case OperationKind::kWrite:
            request.method = http::Method::kPut;
            request.body = question.argument.value_or("");
            request.headers.emplace_back("Content-Type", kRaw);
            break;
        case OperationKind::kDelete: request.method = http::Method::kDelete; break;
        default: request.headers.emplace_back("Accept", kRaw); break;
    }
    return request;
}

Answer answer_of(const redis_protocol::Reply& reply, OperationKind kind) {
    Answer answer{.outcome = Outcome::kOk};
    switch (reply.kind) {
        case redis_protocol::Reply::Kind::kError:
            return internal::answer_of(
                Status(Code::kUnavailable,
                       reply.text.find(kOutcomeUnknown) == Bytes::npos ? Effect::kNone
                                                                       : Effect::kUnknown,
                       reply.text),
                kind);
        case redis_protocol::Reply::Kind::kText:
            if (kind == OperationKind::kRead) {
                answer.observed = MaybeValue(reply.text);
            }
            break;
        case redis_protocol::Reply::Kind::kNull: answer.observed = MaybeValue(); break;
        case redis_protocol::Reply::Kind::kNumber: answer.number = reply.number; break;
        case redis_protocol::Reply::Kind::kArray: break;
    }
    return answer;
}

Answer answer_of(const http::Response& response, OperationKind kind) {
    constexpr unsigned kOk = 200;
    constexpr unsigned kCreated = 201;
    constexpr unsigned kNotFound = 404;
    Answer answer{.outcome = Outcome::kOk};
    const bool is_known = response.body.find(kNoKeyspace) == Bytes::npos;
    if (kind == OperationKind::kRead && response.status == kNotFound && is_known) {
        answer.observed = MaybeValue();
        return answer;
    }
    if (response.status != kOk && response.status != kCreated) {
        const bool is_none = response.body.find(kEffectNone) != Bytes::npos;
        return internal::answer_of(
            Status(Code::kUnavailable, is_none ? Effect::kNone : Effect::kUnknown, response.body),
            kind);
    }
    if (kind == OperationKind::kRead) {
        answer.observed = MaybeValue(response.body);
    }
    return answer;
}

}  // namespace

bool RemoteClient::can(Protocol protocol, OperationKind kind) {
    switch (kind) {
        case OperationKind::kRead:
        case OperationKind::kWrite:
        case OperationKind::kDelete: return true;
        case OperationKind::kIncrement:
        case OperationKind::kAppend: return protocol != Protocol::kRest;
        case OperationKind::kCompareAndSet: return protocol == Protocol::kDirect;
    }
    return false;
}

bool RemoteClient::can(Protocol protocol, WideKind kind) {
    if (kind == WideKind::kPipeline) {
        return protocol == Protocol::kResp;
    }
    return protocol == Protocol::kDirect ||
           (protocol == Protocol::kResp && kind == WideKind::kBatch);
}

async::Task<void> RemoteClient::call(env::Address node, std::shared_ptr<Attempt> attempt) {
    auto calling = protocol_ == Protocol::kResp ? call_resp(std::move(node), attempt.get())
                                                : call_rest(std::move(node), attempt.get());
    Answer answer = co_await std::move(calling);
    attempt->finish(std::move(answer));
}

async::Task<void> RemoteClient::call(env::Address node, std::shared_ptr<WideAttempt> attempt) {
    if (attempt->kind == WideKind::kPipeline) {
        return call_pipeline(std::move(node), std::move(attempt));
    }
    return call_transaction(std::move(node), std::move(attempt));
}

async::Task<void> RemoteClient::call_pipeline(env::Address node,
                                              std::shared_ptr<WideAttempt> attempt) {
    std::vector<RespCommand> commands;
    commands.push_back(level_command(attempt->context));
    for (const history::Operation& question : attempt->questions) {
        commands.push_back(words_of(question));
    }
    const auto replies =
        co_await send_resp(std::move(node), std::move(commands), attempt->context.deadline);
    if (!replies.ok()) {
        attempt->finish(replies.status());
        co_return;
    }
    // Where the level was refused, the reads were at another.
    const bool is_refused = replies->front().kind == redis_protocol::Reply::Kind::kError;
    std::vector<Answer> answers;
    for (std::size_t i = 0; i < attempt->questions.size(); ++i) {
        const OperationKind kind = attempt->questions[i].kind;
        const bool is_void = is_refused && kind == OperationKind::kRead;
        answers.push_back(answer_of(is_void ? replies->front() : (*replies)[i + 1], kind));
    }
    attempt->finish(std::move(answers));
}

async::Task<void> RemoteClient::call_transaction(env::Address node,
                                                 std::shared_ptr<WideAttempt> attempt) {
    std::vector<RespCommand> commands;
    commands.push_back({"MULTI"});
    for (const history::Operation& question : attempt->questions) {
        commands.push_back(words_of(question));
    }
    commands.push_back({"EXEC"});
    const std::size_t at = commands.size() - 1;
    const auto replies =
        co_await send_resp(std::move(node), std::move(commands), attempt->context.deadline);
    if (!replies.ok()) {
        attempt->finish(replies.status());
        co_return;
    }
    const redis_protocol::Reply& done = (*replies)[at];
    std::vector<Answer> answers;
    for (std::size_t i = 0; i < attempt->questions.size(); ++i) {
        const bool is_told =
            done.kind == redis_protocol::Reply::Kind::kArray && i < done.items.size();
        answers.push_back(answer_of(is_told ? done.items[i] : done, attempt->questions[i].kind));
    }
    const bool is_whole =
        done.kind == redis_protocol::Reply::Kind::kError ||
        (done.kind == redis_protocol::Reply::Kind::kArray && done.items.size() == answers.size());
    attempt->finish(std::move(answers),
                    is_whole ? "" : "EXEC returned the wrong number of results");
}

// With a session, the last reply is its token: it is taken, and not handed on.
async::Task<Result<std::vector<redis_protocol::Reply>>> RemoteClient::send_resp(
    env::Address node, std::vector<RespCommand> commands, async::Deadline deadline) {
    if (resp_ == nullptr || resp_->server().host != node.host) {
        resp_ = std::make_unique<RespLink>(env_, std::move(node));
    }
    std::vector<RespCommand> greeting;
    if (!token_.empty()) {
        greeting.push_back({"CLIENT", "SESSION", token_});
    }
    if (session_ == Session::kKept) {
        commands.push_back({"CLIENT", "SESSION"});
    }
    auto replies = co_await resp_->call(std::move(commands), std::move(greeting), deadline);
    if (replies.ok() && session_ == Session::kKept) {
        if (replies->back().kind == redis_protocol::Reply::Kind::kText) {
            token_ = replies->back().text;
        }
        replies->pop_back();
    }
    co_return replies;
}

async::Task<Answer> RemoteClient::call_resp(env::Address node, Attempt* attempt) {
    const OperationKind kind = attempt->question.kind;
    std::vector<RespCommand> commands;
    if (kind == OperationKind::kRead) {
        commands.push_back(level_command(attempt->context));
    }
    commands.push_back(words_of(*attempt));
    const auto replies =
        co_await send_resp(std::move(node), std::move(commands), attempt->context.deadline);
    if (!replies.ok()) {
        co_return internal::answer_of(replies.status(), kind);
    }
    // Where the level was refused, the read was at another.
    const bool is_refused = replies->front().kind == redis_protocol::Reply::Kind::kError;
    co_return answer_of(is_refused ? replies->front() : replies->back(), kind);
}

async::Task<Answer> RemoteClient::call_rest(env::Address node, Attempt* attempt) {
    if (rest_ == nullptr || rest_->server().host != node.host) {
        rest_ = std::make_unique<http::Client>(env_, std::move(node));
    }
    const OperationKind kind = attempt->question.kind;
    auto request = request_of(*attempt);
    if (!token_.empty()) {
        request.headers.emplace_back(kSessionHeader, token_);
    }
    const auto response = co_await rest_->request(std::move(request), attempt->context.deadline);
    if (!response.ok()) {
        co_return internal::answer_of(response.status(), kind);
    }
    const auto token = http::find_header(response->headers, kSessionHeader);
    if (session_ == Session::kKept && token) {
        token_ = *token;
    }
    co_return answer_of(*response, kind);
}

}  // namespace kvstore::simulation::internal

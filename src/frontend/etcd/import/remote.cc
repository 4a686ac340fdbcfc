#include "frontend/etcd/import/remote.h"

#include <utility>

#include <etcd/auth.pb.h>

#include "async/all_of.h"
#include "env/retry.h"

namespace kvstore::etcd {
namespace {

using http::CallCode;

Status status_of(const Result<http::CallAnswer>& answer) {
    if (!answer.ok()) {
        return answer.status();
    }
    const std::string& text = answer->end.message;
    switch (answer->end.code) {
        case CallCode::kOk: return {};
        case CallCode::kOutOfRange: return {Code::kCompacted, text};
        case CallCode::kUnauthenticated: return {Code::kUnauthenticated, text};
        case CallCode::kPermissionDenied: return {Code::kPermissionDenied, text};
        case CallCode::kUnimplemented: return {Code::kUnimplemented, text};
        case CallCode::kFailedPrecondition: return {Code::kConflict, text};
        case CallCode::kUnavailable:
        case CallCode::kDeadlineExceeded:
        case CallCode::kResourceExhausted: return {Code::kUnavailable, text};
        default: return {Code::kInvalidArgument, text};
    }
}

}  // namespace

async::Task<Status> Remote::log_in(Client client, async::Deadline deadline) {
    etcdserverpb::AuthenticateRequest request;
    request.set_name(endpoint_.user);
    request.set_password(endpoint_.password);
    http::CallRequest call{.path = "/etcdserverpb.Auth/Authenticate",
                           .message = request.SerializeAsString(),
                           .deadline = deadline};
    const Result<http::CallAnswer> answer = co_await client->call(std::move(call));
    const Status status = status_of(answer);
    etcdserverpb::AuthenticateResponse response;
    if (status.ok() && !answer->messages.empty() &&
        response.ParseFromString(answer->messages.front())) {
        client->set_authorization(response.token());
    }
    co_return status.code() == Code::kConflict ? Status() : status;  // it needs no login
}

async::Task<Result<Remote::Client>> Remote::connect(async::Deadline deadline) {
    co_await connecting_.acquire();
    Status opened;
    Client client = client_;
    if (client == nullptr || !client->is_open()) {
        client = std::make_shared<http::CallClient>(
            *endpoint_.env, endpoint_.address, endpoint_.authorization);
        opened = co_await client->connect(deadline);
        if (opened.ok() && !endpoint_.user.empty()) {
            opened = co_await log_in(client, deadline);
        }
        client_ = opened.ok() ? client : nullptr;
    }
    connecting_.release();
    KVSTORE_CO_TRY_OK(opened);
    co_return client;
}

async::Task<Result<std::vector<Bytes>>> Remote::stream(std::string path,
                                                       const google::protobuf::Message* request,
                                                       IsLast* is_last) {
    env::Clock& clock = endpoint_.env->clock;
    const Bytes message = request->SerializeAsString();
    env::Retry retry(*endpoint_.env,
                     {.deadline = async::Deadline::after(clock.now(), endpoint_.timeout)});
    for (;;) {
        http::CallRequest call{.path = path,
                               .message = message,
                               .deadline = async::Deadline::after(clock.now(), endpoint_.timeout)};
        if (is_last != nullptr) {
            call.is_last = [is_last](ByteView response) {
                return (*is_last)(response);
            };
        }
        const Result<Client> client = co_await connect(call.deadline);
        Result<http::CallAnswer> answer = http::CallAnswer();
        if (client.ok()) {
            answer = co_await (*client)->call(std::move(call));
        }
        const Status status = client.ok() ? status_of(answer) : client.status();
        has_answered_ = has_answered_ || (client.ok() && answer.ok());
        if (status.ok()) {
            co_return std::move(answer->messages);
        }
        const bool has_token_expired =
            status.code() == Code::kUnauthenticated && !endpoint_.user.empty();
        client_ = has_token_expired ? nullptr : client_;
        const bool is_outage =
            status.code() == Code::kUnavailable || status.code() == Code::kDeadlineExceeded;
        const bool tries_again =
            co_await retry.wait_if(has_answered_ && (is_outage || has_token_expired));
        if (!tries_again) {
            co_return status.with_context(endpoint_.name);
        }
    }
}

async::Task<Status> Remote::run_all(std::vector<async::Task<Status>> steps) const {
    const std::vector<Status> done =
        co_await async::all_of(&endpoint_.env->scheduler, std::move(steps));
    const auto failed = std::ranges::find(done, false, &Status::ok);
    co_return failed != done.end() ? *failed : Status();
}

async::Task<Status> Remote::call(std::string path,
                                 const google::protobuf::Message* request,
                                 google::protobuf::Message* response) {
    KVSTORE_CO_TRY(const std::vector<Bytes> responses,
                   co_await stream(path, request, /*is_last=*/nullptr));
    if (responses.size() != 1 || !response->ParseFromString(responses.front())) {
        co_return Status(Code::kCorruption,
                         endpoint_.name + " gave an unreadable response to " + path);
    }
    co_return Status();
}

}  // namespace kvstore::etcd

#include "simulation/internal/etcd/client.h"

#include <algorithm>
#include <array>
#include <chrono>
#include <optional>
#include <utility>

#include "base/log.h"

namespace kvstore::simulation::internal::etcd {
namespace {

using history::Outcome;
using std::chrono::milliseconds;

// Nullopt: no fault explains this status.
std::optional<Outcome> outcome_of(const http::CallEnd& end) {
    constexpr std::array<std::string_view, 6> kWithoutEffect{
        "etcdserver: no leader",
        "etcdserver: too many requests",
        "etcdserver: mvcc: database space exceeded",
        "etcdserver: mvcc: required revision has been compacted",
        "etcdserver: requested lease not found",
        "mutex: session is expired"};
    if (end.code == http::CallCode::kOk) {
        return Outcome::kOk;
    }
    if (std::ranges::find(kWithoutEffect, end.message) != kWithoutEffect.end()) {
        return Outcome::kFailed;
    }
    return end.code == http::CallCode::kUnavailable || end.code == http::CallCode::kDeadlineExceeded
               ? std::optional(Outcome::kUnknown)
               : std::nullopt;
}

}  // namespace

async::Task<Result<http::CallAnswer>> Client::send(http::CallRequest request) {
    transactions::Caller& caller = shared_.caller;
    const std::uint64_t choice = caller.random().below(16);
    // Some calls end in the middle of the work, and some outlast the retries of the server.
    const Duration timeout = choice == 0   ? caller.some(Duration(1), milliseconds(10))
                             : choice == 1 ? milliseconds(8'000)
                                           : caller.some(milliseconds(300), milliseconds(2'000));
    request.deadline = async::Deadline::after(caller.env().clock.now(), timeout);
    if (connection_ == nullptr || !connection_->is_open() || caller.random().chance(1, 3)) {
        const Member* const member = caller.fleet().choose(caller.random(), &Member::is_up);
        if (member == nullptr) {
            co_return Status(Code::kUnavailable, "no node is up");
        }
        node_ = member->number;
        connection_ = std::make_unique<http::CallClient>(caller.env(), member->config.grpc_addr);
        KVSTORE_CO_TRY_OK(co_await connection_->connect(request.deadline));
    }
    const std::string path = request.path;
    Result<http::CallAnswer> reply = co_await connection_->call(std::move(request));
    if (reply.ok() && !outcome_of(reply->end)) {
        caller.fail(path + " failed with \"" + reply->end.message + "\"");
    }
    if (!reply.ok() || reply->end.code != http::CallCode::kOk) {
        log_info("simulation: a call failed",
                 {{"call", path},
                  {"error", reply.ok() ? reply->end.message : reply.status().to_string()}});
    }
    co_return reply;
}

async::Task<history::Call> Client::exchange(std::string_view path,
                                            const google::protobuf::MessageLite* request,
                                            google::protobuf::MessageLite* response) {
    history::Call call{.called = shared_.caller.stamp()};
    http::CallRequest encoded{
        .path = std::string(path), .message = request->SerializeAsString(), .deadline = {}};
    const Result<http::CallAnswer> reply = co_await send(std::move(encoded));
    call.node = node_;
    call.returned = shared_.caller.stamp();
    call.outcome = reply.ok() ? outcome_of(reply->end).value_or(Outcome::kUnknown)
                              : transactions::outcome_of(reply.status());
    if (call.is_ok() &&
        (reply->messages.size() != 1 || !response->ParseFromString(reply->messages.front()))) {
        shared_.caller.fail(std::string(path) + " has no valid response");
        call.outcome = Outcome::kUnknown;
    }
    co_return call;
}

void Client::check_revision(std::string_view path, std::int64_t revision, std::int64_t minimum) {
    if (revision < minimum) {
        shared_.caller.fail(std::string(path) + " answered at revision " +
                            std::to_string(revision) + ", after a response at revision " +
                            std::to_string(minimum));
    }
    shared_.newest = std::max(shared_.newest, revision);
}

}  // namespace kvstore::simulation::internal::etcd

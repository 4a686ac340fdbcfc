#include "frontend/grpc/client.h"

#include <kvstore/v1/kv.pb.h>

#include "frontend/grpc/internal/messages.h"

namespace kvstore::grpc {
namespace {

constexpr std::size_t kPageBytes = 4U << 20U;

void put_call(const ClientCall& call, v1::Call& to) {
    to.set_keyspace(call.keyspace);
    switch (call.consistency) {
        case kv::Consistency::kLinearizable: break;
        case kv::Consistency::kCausal: to.set_consistency(v1::CONSISTENCY_CAUSAL); break;
        case kv::Consistency::kBounded: to.set_consistency(v1::CONSISTENCY_BOUNDED); break;
        case kv::Consistency::kEventual: to.set_consistency(v1::CONSISTENCY_EVENTUAL); break;
        case kv::Consistency::kAll: to.set_consistency(v1::CONSISTENCY_ALL); break;
    }
}

template <typename Request>
http::CallRequest call_of(std::string_view method, const ClientCall& call, Request& request) {
    put_call(call, *request.mutable_call());
    return {.path = "/kvstore.v1.KvService/" + std::string(method),
            .message = request.SerializeAsString(),
            .deadline = call.deadline};
}

// Returns: at least one reply.
template <typename Reply>
async::Task<Result<std::vector<Reply>>> ask(http::CallClient* calls, http::CallRequest request) {
    KVSTORE_CO_TRY(const http::CallAnswer answer, co_await calls->call(std::move(request)));
    KVSTORE_CO_TRY_OK(status_of(answer.end));
    std::vector<Reply> replies;
    bool are_valid = !answer.messages.empty();
    for (const Bytes& message : answer.messages) {
        are_valid = are_valid && replies.emplace_back().ParseFromString(message);
    }
    if (!are_valid) {
        co_return Status(Code::kInternal, Effect::kUnknown, "the reply is missing or malformed");
    }
    co_return replies;
}

}  // namespace

async::Task<Status> Client::open(async::Deadline deadline) {
    KVSTORE_CO_TRY_OK(co_await calls_.connect(deadline));
    http::CallRequest nothing{
        .path = "/kvstore.v1.KvService/Batch", .message = std::nullopt, .deadline = deadline};
    const Result<http::CallAnswer> answer = co_await calls_.call(std::move(nothing));
    const Status why = answer.ok() ? status_of(answer->end) : answer.status();
    co_return why.ok() ? why
                       : Status(why.code(), std::string(why.message())).with_reason(why.reason());
}

async::Task<Status> Client::get(ClientCall call, Bytes key) {
    v1::GetRequest request;
    request.set_key(std::move(key));
    const auto replies = co_await ask<v1::GetResponse>(&calls_, call_of("Get", call, request));
    co_return replies.status();
}

async::Task<Status> Client::put(ClientCall call, Bytes key, Bytes value) {
    v1::PutRequest request;
    request.set_key(std::move(key));
    request.set_value(std::move(value));
    const auto replies = co_await ask<v1::PutResponse>(&calls_, call_of("Put", call, request));
    co_return replies.status();
}

async::Task<Result<ClientPage>> Client::scan(ClientCall call, ClientScan scan) {
    v1::ScanRequest request;
    request.mutable_range()->set_prefix(std::move(scan.range.prefix));
    request.mutable_range()->set_start(std::move(scan.range.start));
    request.mutable_range()->set_end(std::move(scan.range.end));
    request.mutable_range()->set_cursor(scan.range.cursor);
    request.set_limit(scan.limit);
    request.set_reverse(scan.reverse);
    request.set_keys_only(scan.keys_only);
    request.set_count_only(scan.count_only);
    http::CallRequest asked = call_of("Scan", call, request);
    asked.is_last = [bytes = std::size_t{0}](ByteView reply) mutable {
        bytes += reply.size() + sizeof(Bytes);
        return bytes >= kPageBytes;
    };
    KVSTORE_CO_TRY(auto replies, co_await ask<v1::ScanResponse>(&calls_, std::move(asked)));
    ClientPage page;
    for (v1::ScanResponse& reply : replies) {
        page.count += reply.count();
        for (v1::Record& record : *reply.mutable_records()) {
            page.rows.push_back({.key = record.key(),
                                 .value = std::move(*record.mutable_value()),
                                 .value_type = record.value_type(),
                                 .length = record.length()});
        }
    }
    if (replies.back().has_rest()) {
        const v1::Range& rest = replies.back().rest();
        page.rest = {.prefix = rest.prefix(),
                     .start = rest.start(),
                     .end = rest.end(),
                     .cursor = rest.cursor()};
    }
    co_return page;
}

}  // namespace kvstore::grpc

// The messages of the API as kv's terms, and back.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

#include <kvstore/v1/types.pb.h>

#include "access/access.h"
#include "async/task.h"
#include "frontend/grpc/internal/messages.h"
#include "http/call.h"
#include "kv/types/position.h"
#include "kv/types/summary.h"

namespace kvstore::grpc {

// Of the values that one request reads, or asks for as `previous`. With keys and numbers they fit
// a message of 32 MiB.
inline constexpr std::size_t kReplyValuesBytesMax = 28U << 20U;

// Level and session. Errors: kInvalidArgument, kUnimplemented.
Result<kv::CallContext> context_of(const v1::Call& call);

// Null when this node knows none of that name.
[[nodiscard]] kv::KeyspaceHandle find_keyspace(access::Access& access, const v1::Call& call);

// Sets the context's caller where that needs no waiting. Returns: false: use log_in().
[[nodiscard]] bool try_log_in(access::Access& access,
                              const http::Request& head,
                              kv::CallContext& context);
// Errors: those of access::Access::log_in().
async::Task<Status> log_in(access::Access* access,
                           const http::Request* head,
                           kv::CallContext* context);

// The token for the reply.
[[nodiscard]] std::string session_text(const kv::CallContext& context);

struct Target {
    kv::CallContext context;
    kv::KeyspaceHandle keyspace;

    [[nodiscard]] std::string session() const { return session_text(context); }
};
// As target_of(), without a wait. Returns: nullopt where that would wait or fail.
[[nodiscard]] std::optional<Target> find_target(access::Access& access,
                                                const v1::Call& call,
                                                const http::Request& head,
                                                async::Deadline deadline);
// `loan` outlives the target.
// Errors: those of context_of(), log_in() and Keyspaces::find_newest().
async::Task<Result<Target>> target_of(access::Access* access,
                                      const v1::Call* call,
                                      const http::Exchange* exchange,
                                      env::ReadLoan* loan);

// Reads the only request of a call, and finds its target.
template <typename Request>
async::Task<Result<Target>> begin_call(access::Access* access,
                                       http::Exchange* exchange,
                                       Request* request,
                                       env::ReadLoan* loan = nullptr) {
    KVSTORE_CO_TRY_OK(co_await read_only_request(exchange, request));
    co_return co_await target_of(access, &request->call(), exchange, loan);
}

// As Reads::get(), but the loan and `bytes_max` are asked before the value is copied.
async::Task<Result<std::optional<kv::OwnedRecord>>> read_key(access::Access* access,
                                                             const Target* target,
                                                             Bytes key,
                                                             std::size_t bytes_max);

// These view their messages. Errors: kInvalidArgument.
Result<mvcc::Condition> condition_of(const v1::Test& test);
// Errors: also kNoLease.
Status set_lifetime(std::uint64_t ttl_ms, std::uint64_t lease, mvcc::Operation& put);
Result<mvcc::Operation> operation_of(const v1::Operation& operation);

// Lets the target read the snapshot that `text` names, if any, which `*kept` then holds.
// Errors: kInvalidArgument.
Status read_at(const std::string& text, std::uint64_t revision, kv::Position* kept, Target& target);

// Errors: kTooLarge.
Status check_operation_count(std::size_t count, const kv::Limits& limits);

// Sets `from` and `to` alone.
[[nodiscard]] mvcc::ScanRequest bounds_of(const v1::Range& range);

// Gives the summary of a collection, whose header is `value`.
void put_record(ByteView key, Bytes value, const mvcc::Record& record, v1::Record& to);
[[nodiscard]] Status no_room_status();
// `revision` is that of the operation's command.
void put_outcome(const mvcc::Operation& operation,
                 kv::OperationOutcome outcome,
                 Revision revision,
                 ReplyRoom& room,
                 v1::Outcome& to);

}  // namespace kvstore::grpc

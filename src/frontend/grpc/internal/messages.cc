#include "frontend/grpc/internal/messages.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include <google/protobuf/wire_format_lite.h>

#include "base/clean_text.h"
#include "base/coding.h"
#include "base/reason.h"

namespace kvstore::grpc {
namespace {

using google::protobuf::internal::WireFormatLite;

// A smaller reply is written without asking the budget first.
constexpr std::size_t kAskedReplyBytes = 64U << 10U;
constexpr std::size_t kErrorTextBytesMax = 600;
constexpr std::uint32_t kRetryPauseMs = 100;

v1::Reason reason_of(Code code) {
    switch (code) {
        case Code::kOk: return v1::REASON_UNSPECIFIED;
        case Code::kNotFound: return v1::REASON_NOT_FOUND;
        case Code::kAlreadyExists: return v1::REASON_ALREADY_EXISTS;
        case Code::kInvalidArgument: return v1::REASON_INVALID_ARGUMENT;
        case Code::kTooLarge: return v1::REASON_TOO_LARGE;
        case Code::kConflict: return v1::REASON_CONFLICT;
        case Code::kWrongType: return v1::REASON_WRONG_TYPE;
        case Code::kOutOfRange: return v1::REASON_OUT_OF_RANGE;
        case Code::kCompacted: return v1::REASON_COMPACTED;
        case Code::kFutureRevision: return v1::REASON_FUTURE_REVISION;
        case Code::kMoved:
        case Code::kNotLeader:
        case Code::kUnavailable:
        case Code::kIoError: return v1::REASON_UNAVAILABLE;
        case Code::kOverloaded: return v1::REASON_OVERLOADED;
        case Code::kDeadlineExceeded: return v1::REASON_DEADLINE_EXCEEDED;
        case Code::kDiskFull: return v1::REASON_DISK_FULL;
        case Code::kMemoryFull: return v1::REASON_MEMORY_FULL;
        case Code::kReadOnly: return v1::REASON_READ_ONLY;
        case Code::kCorruption: return v1::REASON_CORRUPTION;
        case Code::kUnauthenticated: return v1::REASON_UNAUTHENTICATED;
        case Code::kPermissionDenied: return v1::REASON_PERMISSION_DENIED;
        case Code::kUnimplemented: return v1::REASON_UNIMPLEMENTED;
        case Code::kInternal: return v1::REASON_INTERNAL;
        case Code::kLocked: return v1::REASON_LOCKED;
        case Code::kNoLease: return v1::REASON_NO_LEASE;
    }
    return v1::REASON_INTERNAL;
}

void put_bytes_field(Bytes& to, int number, ByteView content) {
    put_varint(to, WireFormatLite::MakeTag(number, WireFormatLite::WIRETYPE_LENGTH_DELIMITED));
    put_length_prefixed(to, content);
}

// The first of that number. Nullopt: there is none, or the message is malformed.
std::optional<ByteView> find_bytes_field(ByteView message, int number) {
    for (Decoder from(message); from.ok() && !from.at_end();) {
        const std::uint64_t tag = from.varint();
        if ((tag & 7U) == WireFormatLite::WIRETYPE_VARINT) {
            from.varint();
        } else if (const ByteView content = from.length_prefixed();
                   from.ok() && tag == WireFormatLite::MakeTag(
                                           number, WireFormatLite::WIRETYPE_LENGTH_DELIMITED)) {
            return content;
        }
    }
    return std::nullopt;
}

}  // namespace

async::Task<Result<std::size_t>> read_request(http::Exchange* exchange,
                                              Message* request,
                                              const std::size_t* held_bytes) {
    KVSTORE_CO_TRY(const std::optional<Bytes> bytes, co_await exchange->read());
    if (!bytes) {
        co_return std::size_t{0};
    }
    KVSTORE_CO_TRY(const std::size_t memory_bytes, parse_request(*bytes, *request));
    if (memory_bytes > env::ClientBudget::kExemptBytes) {
        KVSTORE_CO_TRY_OK(exchange->head().make_room(memory_bytes));
    }
    exchange->hold(*held_bytes + memory_bytes);
    co_return memory_bytes;
}

async::Task<Status> read_only_request(http::Exchange* exchange, Message* request) {
    const std::size_t none = 0;
    KVSTORE_CO_TRY(const std::size_t bytes, co_await read_request(exchange, request, &none));
    KVSTORE_CO_TRY(const std::optional<Bytes> second, co_await exchange->read());
    if (bytes == 0 || second) {
        co_return Status(Code::kInvalidArgument, "this method takes exactly one request");
    }
    co_return Status();
}

Status ReplyRoom::take(std::size_t bytes) {
    if (const std::size_t sum = bytes_ + bytes; sum > kAskedReplyBytes) {
        // Its first part is in the socket's output too.
        KVSTORE_TRY_OK(head_.make_room(sum + std::min(sum, 2 * env::Connection::kOutputHighWater)));
    }
    bytes_ += bytes;
    return {};
}

Status write_if_room(http::Exchange& exchange, const Message& reply) {
    KVSTORE_TRY_OK(ReplyRoom(exchange.head()).take(reply.ByteSizeLong()));
    exchange.write(reply.SerializeAsString());
    return {};
}

void put_error(const Status& why, v1::Error& error) {
    error.set_reason(reason_of(why.code()));
    // It may quote what a client sent.
    error.set_message(clean_text(why.message().substr(0, kErrorTextBytesMax)));
    error.set_effect(why.effect() == Effect::kNone ? v1::EFFECT_NONE : v1::EFFECT_UNKNOWN);
    if (why.code() == Code::kAlreadyExists && why.effect() == Effect::kUnknown) {
        error.set_effect(v1::EFFECT_DONE);  // see kv::CallContext::request
    }
    const bool may_pass = error.reason() == v1::REASON_LOCKED ||
                          error.reason() == v1::REASON_UNAVAILABLE ||
                          error.reason() == v1::REASON_OVERLOADED;
    error.set_retry_after_ms(may_pass && why.effect() == Effect::kNone ? kRetryPauseMs : 0);
}

http::CallEnd end_of(const Status& why) {
    if (why.ok()) {
        return {};
    }
    v1::Error error;
    put_error(why, error);
    return end_of(http::call_code_of(why), error);
}

// No package has google.rpc.Status: code = 1, message = 2, and details = 3, each an Any.
http::CallEnd end_of(http::CallCode code, const v1::Error& error) {
    Bytes any;
    put_bytes_field(any, 1, "type.googleapis.com/" + error.GetTypeName());
    put_bytes_field(any, 2, error.SerializeAsString());
    Bytes status;
    put_varint(status, WireFormatLite::MakeTag(1, WireFormatLite::WIRETYPE_VARINT));
    put_varint(status, static_cast<std::uint64_t>(code));
    put_bytes_field(status, 2, error.message());
    put_bytes_field(status, 3, any);
    return {.code = code, .message = error.message(), .details = std::move(status)};
}

Status status_of(const v1::Error& error) {
    Code code = error.reason() == v1::REASON_UNAVAILABLE ? Code::kUnavailable : Code::kInternal;
    for (auto number = static_cast<unsigned>(Code::kNotFound);
         code == Code::kInternal && number <= static_cast<unsigned>(Code::kReadOnly);
         ++number) {
        code = reason_of(static_cast<Code>(number)) == error.reason() ? static_cast<Code>(number)
                                                                      : code;
    }
    const Effect effect = error.effect() == v1::EFFECT_NONE ? Effect::kNone : Effect::kUnknown;
    return recover_reason(Status(code, effect, error.message()));
}

Status status_of(const http::CallEnd& end) {
    if (end.code == http::CallCode::kOk) {
        return {};
    }
    const ByteView any = find_bytes_field(end.details, 3).value_or("");
    v1::Error error;
    if (find_bytes_field(any, 1).value_or("").ends_with("/" + error.GetTypeName()) &&
        error.ParseFromString(Bytes(find_bytes_field(any, 2).value_or("")))) {
        return status_of(error);
    }
    const bool is_late = end.code == http::CallCode::kDeadlineExceeded;
    return {is_late ? Code::kDeadlineExceeded : Code::kUnavailable,
            Effect::kUnknown,
            "gRPC status " + std::to_string(static_cast<unsigned>(end.code)) + ": " +
                clean_text(end.message)};
}

}  // namespace kvstore::grpc

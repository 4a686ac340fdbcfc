#include "fault.h"

#include <array>
#include <utility>

#include "text.h"

namespace kvstore {

std::string_view name_of(Code code) {
    constexpr std::array kNames{"NotFound",
                                "Conflict",
                                "Unavailable",
                                "DeadlineExceeded",
                                "UnknownOutcome",
                                "Unauthenticated",
                                "PermissionDenied",
                                "InvalidArgument",
                                "TooLarge",
                                "Busy",
                                "Compacted",
                                "LeaseLost",
                                "Closed",
                                "Unsupported",
                                "Internal",
                                "Cancelled",
                                "ReadOnly"};
    const auto index = static_cast<std::size_t>(code) - static_cast<std::size_t>(Code::kNotFound);
    return index < kNames.size() ? kNames[index] : "Internal";
}

std::string Error::text() const {
    return std::string(name_of(code)) + " (KVSTORE-" + std::to_string(static_cast<int>(code)) +
           "): " + message;
}

namespace detail {
namespace {

struct Meaning {
    Code code = Code::kInternal;
    bool may_pass = false;
    bool is_verdict = false;
};

// By the numbers of kvstore.v1.Reason.
constexpr std::array<Meaning, 23> kReasons{{
    {.code = Code::kInternal},                             // UNSPECIFIED
    {.code = Code::kInvalidArgument},                      // NOT_FOUND
    {.code = Code::kInvalidArgument},                      // ALREADY_EXISTS
    {.code = Code::kInvalidArgument, .is_verdict = true},  // INVALID_ARGUMENT
    {.code = Code::kTooLarge, .is_verdict = true},         // TOO_LARGE
    {.code = Code::kConflict, .is_verdict = true},         // CONFLICT
    {.code = Code::kInvalidArgument, .is_verdict = true},  // WRONG_TYPE
    {.code = Code::kInvalidArgument, .is_verdict = true},  // OUT_OF_RANGE
    {.code = Code::kCompacted},                            // COMPACTED
    {.code = Code::kInvalidArgument},                      // FUTURE_REVISION
    {.code = Code::kUnavailable, .may_pass = true},        // UNAVAILABLE
    {.code = Code::kBusy, .may_pass = true},               // OVERLOADED
    {.code = Code::kDeadlineExceeded, .may_pass = true},   // DEADLINE_EXCEEDED
    {.code = Code::kBusy},                                 // DISK_FULL
    {.code = Code::kBusy},                                 // MEMORY_FULL
    {.code = Code::kInternal},                             // CORRUPTION
    {.code = Code::kUnauthenticated},                      // UNAUTHENTICATED
    {.code = Code::kPermissionDenied},                     // PERMISSION_DENIED
    {.code = Code::kUnsupported},                          // UNIMPLEMENTED
    {.code = Code::kInternal},                             // INTERNAL
    {.code = Code::kBusy, .may_pass = true},               // LOCKED
    {.code = Code::kLeaseLost},                            // NO_LEASE
    {.code = Code::kReadOnly},                             // READ_ONLY
}};

std::optional<std::int64_t> find_server_ms(std::string_view message) {
    constexpr std::string_view kLead = "the server's time is ";
    const std::size_t at = message.find(kLead);
    if (at == std::string_view::npos) {
        return std::nullopt;
    }
    message.remove_prefix(at + kLead.size());
    cut(message, ' ');
    const auto time = parse_number<std::int64_t>(message);
    return time > 0 && time < (1LL << 48U) ? time : std::nullopt;
}

}  // namespace

Fault server_fault(std::uint64_t reason, std::uint64_t effect, std::string message) {
    constexpr std::uint64_t kEffectNone = 1;
    constexpr std::uint64_t kEffectDone = 3;
    const Meaning meaning = reason < kReasons.size() ? kReasons[reason] : Meaning();
    Fault fault{
        .code = meaning.code, .message = std::move(message), .may_be_done = effect != kEffectNone};
    fault.server_ms = find_server_ms(fault.message);
    fault.may_pass = meaning.may_pass && effect != kEffectDone;
    fault.is_verdict = meaning.is_verdict && !fault.may_be_done && !fault.server_ms;
    // No upgrade adds what a quorum keyspace lacks.
    if (fault.code == Code::kUnsupported && !fault.message.contains("quorum keyspace")) {
        fault.message += " (the client has version " KVSTORE_VERSION
                         "; `kvstore cluster status` shows the server's)";
    }
    return fault;
}

Fault status_fault(unsigned status, const std::string& message) {
    Fault fault = lost_fault("gRPC status " + std::to_string(status) + ": " + message);
    switch (status) {
        case 3: return {.code = Code::kInvalidArgument, .message = fault.message};
        case 4: fault.code = Code::kDeadlineExceeded; break;
        case 7: return {.code = Code::kPermissionDenied, .message = fault.message};
        case 8: fault.code = Code::kBusy; break;
        case 12: return server_fault(/*reason=*/18, /*effect=*/1, fault.message);
        case 16: return {.code = Code::kUnauthenticated, .message = fault.message};
        default: break;
    }
    return fault;
}

Fault lost_fault(std::string message) {
    return {.message = std::move(message), .may_be_done = true, .may_pass = true};
}

Fault garbage_fault() {
    return lost_fault("the response is malformed; check that this is the gRPC port of kvstore");
}

Error invalid(std::string message) {
    return {.code = Code::kInvalidArgument, .message = std::move(message)};
}

Error unknown_outcome(Error cause) {
    cause.code = Code::kUnknownOutcome;
    cause.message = "the write may have been applied: " + cause.message +
                    (cause.request_id.empty()
                         ? "; read the keys to find out"
                         : "; to find out, retry it with the request id " + cause.request_id);
    return cause;
}

bool is_passing(Code code) {
    return code == Code::kUnavailable || code == Code::kDeadlineExceeded || code == Code::kBusy;
}

}  // namespace detail
}  // namespace kvstore

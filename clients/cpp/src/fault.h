// The failure of one attempt, and what the client may do about it.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "kvstore/options.h"

// Returns the error of a Result from the enclosing function.
#define KVSTORE_CHECK(result)                                \
    do {                                                     \
        if (const auto& checked = (result); !checked.ok()) { \
            return checked.error();                          \
        }                                                    \
    } while (false)

namespace kvstore::detail {

struct Fault {
    Code code = Code::kUnavailable;
    std::string message{};
    bool may_be_done = false;
    bool may_pass = false;  // a repeat can succeed
    // Every attempt with this request id gets the same answer, so it also settles earlier ones.
    bool is_verdict = false;
    std::uint64_t revision = 0;
    Milliseconds pause{};
    std::optional<std::int64_t> server_ms{};  // told with a request id that is too old or too new

    [[nodiscard]] Error error() const {
        return {.code = code, .message = message, .revision = revision};
    }
};

// `reason` and `effect` are those of kvstore.v1.Error.
Fault server_fault(std::uint64_t reason, std::uint64_t effect, std::string message);
// For a gRPC status without details, which may come from a proxy.
Fault status_fault(unsigned status, const std::string& message);
// For an attempt that was sent and got no usable answer.
Fault lost_fault(std::string message);
Fault garbage_fault();

Error invalid(std::string message);
Error unknown_outcome(Error cause);
// Whether a later call may succeed where this one has used up its time.
bool is_passing(Code code);

}  // namespace kvstore::detail

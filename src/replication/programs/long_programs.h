// What the sender of a batch and the leader tell each other about long programs.
#pragma once

#include <cstdint>
#include <string>

#include "base/level.h"
#include "base/status.h"
#include "replication/replica/lock_queue.h"

namespace kvstore::replication {

inline constexpr Level kLongProgramLevel{4};

// Bits of the `delta` of a kRun, beside kAlwaysLogged, from kLongProgramLevel on.
// If the first program turns out long, the batch is refused with long_program_status().
inline constexpr std::int64_t kReturnsLongProgram = 2;
// The first program has turned out long.
inline constexpr std::int64_t kIsLongProgram = 4;

[[nodiscard]] inline Status long_program_status() {
    return {Code::kLocked, "the program needs a batch of its own"};
}

// For a batch whose first program writes a key that a long program has locked. Its sender retries,
// and in the end reports busy_status().
[[nodiscard]] inline Status locked_by_program_status() {
    return {Code::kLocked, std::string(busy_status().message())};
}

}  // namespace kvstore::replication

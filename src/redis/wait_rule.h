// What a blocking command waits for.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>

#include "base/bytes.h"
#include "base/time.h"
#include "mvcc/record.h"

namespace kvstore::redis {

struct WaitRule {
    // The arguments that are its keys.
    std::size_t first_key = 1;
    std::size_t key_count = 1;
    // A list or sorted set wakes a client when it has elements, and a stream when it changes.
    mvcc::ValueKind kind = mvcc::ValueKind::kList;
    Duration timeout{};  // zero: none
    // Clients of one group compete for the elements, so they are woken in their order.
    ByteView group{};
    // It takes nothing away from other clients, so it is woken whatever they do.
    bool only_reads = false;
};

// A timeout that the clock could not hold counts as none.
[[nodiscard]] inline Duration wait_timeout_of(std::uint64_t milliseconds) {
    constexpr auto kLongest = std::chrono::milliseconds(std::chrono::years(100)).count();
    return std::chrono::milliseconds(
        milliseconds <= std::uint64_t{kLongest} ? static_cast<std::int64_t>(milliseconds) : 0);
}

}  // namespace kvstore::redis

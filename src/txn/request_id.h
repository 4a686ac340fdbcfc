// A client's name for a write, by which a shard does it once however often it is sent.
#pragma once

#include <compare>
#include <cstddef>
#include <cstdint>
#include <string_view>

#include "base/status.h"

namespace kvstore::txn {

// A UUID of version 7 as it is, or a hash of any other name, whose time is 0.
struct RequestId {
    static constexpr std::size_t kTextBytesMax = 255;

    std::uint64_t high = 0;
    std::uint64_t low = 0;

    // Errors: kInvalidArgument: empty or too long.
    static Result<RequestId> parse(std::string_view text);

    [[nodiscard]] bool is_set() const { return high != 0 || low != 0; }
    // When its client made it, in ms since 1970.
    [[nodiscard]] std::uint64_t time_ms() const { return high >> 16U; }

    friend auto operator<=>(const RequestId&, const RequestId&) = default;
};

}  // namespace kvstore::txn

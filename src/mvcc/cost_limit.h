// The limit on the memory that one command may need when it is applied.
//
// The limit depends on the leader's memory, but all replicas must decide alike. So the leader logs
// it in front of the command:
//
//     1 byte   0x84
//     8 bytes  the limit, little-endian
//     rest     the command (command.cc)
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>

#include "base/bytes.h"
#include "base/coding.h"
#include "base/level.h"
#include "mvcc/command.h"

namespace kvstore::mvcc {

inline constexpr Level kCostLimitLevel{4};
// A limit of this size is not logged.
inline constexpr std::uint64_t kNoCostLimit = std::uint64_t{1} << 40U;
inline constexpr char kCostLimitTag = '\x84';
inline constexpr std::size_t kCostLimitBytes = 1 + sizeof(std::uint64_t);

inline void put_cost_limit(Bytes& to, std::uint64_t bytes_max) {
    to.push_back(kCostLimitTag);
    put_fixed(to, bytes_max);
}

[[nodiscard]] inline std::optional<std::uint64_t> find_cost_limit(ByteView encoded) noexcept {
    if (encoded.size() < kCostLimitBytes || encoded.front() != kCostLimitTag) {
        return std::nullopt;
    }
    return load_fixed<std::uint64_t>(&encoded[1]);
}

[[nodiscard]] inline ByteView without_cost_limit(ByteView encoded) noexcept {
    encoded.remove_prefix(find_cost_limit(encoded) ? kCostLimitBytes : 0);
    return encoded;
}

// The bytes of records that are read from the disk before a single command is applied. A command
// that needs more reads one record at a time, and blocks the core for that.
[[nodiscard]] inline std::size_t prefetch_bytes_max(ByteView encoded) noexcept {
    constexpr std::size_t kDefaultBytes = 64U << 20U;
    return find_cost_limit(encoded).value_or(kDefaultBytes);
}

// Whether a leader should log the limit with `command`. A single operation is always allowed, and
// the writes of programs were limited when they ran.
[[nodiscard]] bool needs_cost_limit(const Command& command, std::uint64_t bytes_max);

}  // namespace kvstore::mvcc

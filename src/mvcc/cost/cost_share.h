// The parts of a transaction share one cost limit, because one node may have all their shards.
//
// A prepare has no mark. Its coordinator puts a varint there, by which the leader divides its limit.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>

#include "base/bytes.h"
#include "base/coding.h"
#include "mvcc/command.h"
#include "mvcc/cost_limit.h"

namespace kvstore::mvcc {

// What a record costs in addition to its key and value.
inline constexpr std::uint64_t kRowCostBytes = 64;

[[nodiscard]] inline Bytes encode_cost_divisor(std::uint64_t divisor) {
    Bytes mark;
    put_varint(mark, divisor);
    return mark;
}

// The limit that a leader logs with `command`, if it needs one.
[[nodiscard]] inline std::optional<std::uint64_t> choose_cost_limit(const Command& command,
                                                                    std::uint64_t bytes_max) {
    const std::uint64_t divisor = command.control && command.control->step == Step::kPrepare
                                      ? Decoder(command.control->mark).varint()
                                      : 1;
    if (divisor <= 1 || bytes_max >= kNoCostLimit) {
        return needs_cost_limit(command, bytes_max) ? std::optional(bytes_max) : std::nullopt;
    }
    // The values in the request were admitted as a whole. They may replace values of their size.
    std::uint64_t sent = 0;
    for (const Operation& operation : command.operations) {
        if (operation.kind == OperationKind::kEdit) {
            return std::nullopt;  // the program was limited when it ran
        }
        sent += (2 * (kRowCostBytes + operation.key.size())) + (operation.argument.size() * 3 / 2);
    }
    return std::clamp(sent, bytes_max / divisor, bytes_max);
}

}  // namespace kvstore::mvcc

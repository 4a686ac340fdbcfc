// The cause of a kPut, for keyspace events. It travels in the operation's `delta`.
#pragma once

#include <cstdint>

#include "base/level.h"
#include "mvcc/change.h"
#include "mvcc/command.h"

namespace kvstore::mvcc {

inline constexpr Level kPutCauseLevel{4};

[[nodiscard]] constexpr std::int64_t put_delta_of(Change::Cause cause) {
    return 256 + static_cast<std::int64_t>(cause);  // lower values concern leases
}

// Does nothing in a cluster that may have older nodes.
// Requires: the put names no lease, and `cause` is one that event_of() knows.
constexpr void set_put_cause(Operation& put, Change::Cause cause, Level cluster_level) {
    if (cluster_level >= kPutCauseLevel) {
        put.delta = put_delta_of(cause);
    }
}

// The cause of the record that an operation writes.
[[nodiscard]] constexpr Change::Cause event_of(const Operation& operation) {
    if (operation.delta != 0 && operation.kind == OperationKind::kPut) [[unlikely]] {
        using enum Change::Cause;
        for (const Change::Cause cause : {kCopiedTo, kRestored, kKeptExpiry}) {
            if (operation.delta == put_delta_of(cause)) {
                return cause;
            }
        }
    }
    return traits_of(operation.kind).event;
}

}  // namespace kvstore::mvcc

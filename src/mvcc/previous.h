// Whether a put or delete with `wants_previous` may end a collection. Redis' GETSET and GETDEL must
// not. The other protocols do, and show a summary of the previous record.
//
// The choice travels in `value_bytes_max`, which these two kinds do not use otherwise. So the
// operation needs no newer level: a shard that is too old to read the choice has no collections.
#pragma once

#include "mvcc/command.h"

namespace kvstore::mvcc {

[[nodiscard]] constexpr bool is_put_or_delete(const Operation& operation) noexcept {
    return operation.kind == OperationKind::kPut || operation.kind == OperationKind::kDelete;
}

// Leaves other operations as they are. Requires: `kind` and `wants_previous` are set.
constexpr void accept_any_previous(Operation& operation) noexcept {
    if (operation.wants_previous && is_put_or_delete(operation)) {
        operation.value_bytes_max = 1;
    }
}

[[nodiscard]] constexpr bool accepts_any_previous(const Operation& operation) noexcept {
    return is_put_or_delete(operation) && operation.value_bytes_max != 0;
}

// Makes each read of a collection a failed operation, which stops an all-or-nothing command.
inline void require_string_reads(Command& command) noexcept {
    for (auto* const operations : {&command.operations, &command.else_operations}) {
        for (Operation& operation : *operations) {
            operation.wants_previous |= operation.kind == OperationKind::kGet;
        }
    }
}

}  // namespace kvstore::mvcc

#include "mvcc/cost_limit.h"

#include <algorithm>

namespace kvstore::mvcc {

bool needs_cost_limit(const Command& command, std::uint64_t bytes_max) {
    const auto has = [&command](OperationKind kind) {
        const auto is_of_kind = [kind](const Operation& operation) {
            return operation.kind == kind;
        };
        return std::ranges::any_of(command.operations, is_of_kind) ||
               std::ranges::any_of(command.else_operations, is_of_kind);
    };
    const std::size_t count = std::max(command.operations.size(), command.else_operations.size());
    if (count <= 1 || bytes_max >= kNoCostLimit || has(OperationKind::kEdit)) {
        return false;
    }
    // An operation on keys reads at most two values, and writes one.
    return count * 3 * kValueBytesMax > bytes_max || has(OperationKind::kDeleteRange);
}

}  // namespace kvstore::mvcc

// Which writes a memory limit refuses.
#pragma once

#include <algorithm>

#include "mvcc/command.h"

namespace kvstore::mvcc {

[[nodiscard]] inline bool adds_data(const Operation& operation) {
    switch (operation.kind) {
        case OperationKind::kPut:
        case OperationKind::kIncrement:
        case OperationKind::kIncrementFloat:
        case OperationKind::kAppend:
        case OperationKind::kSetRange:
        case OperationKind::kCopy: return true;
        default: return false;
    }
}

[[nodiscard]] inline bool adds_data(const Command& command) {
    const auto adds = [](const Operation& operation) {
        return adds_data(operation);
    };
    return std::ranges::any_of(command.operations, adds) ||
           std::ranges::any_of(command.else_operations, adds);
}

}  // namespace kvstore::mvcc

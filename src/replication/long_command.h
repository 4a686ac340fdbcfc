// Commands that only a node which is alone takes.
//
// Such a command is one entry, and one message to each other member. While that is on its way, or
// applied, none gets a heartbeat through: a network or a machine that is busy would lose its leader
// to it, and the command with it, again and again.
#pragma once

#include <algorithm>
#include <cstddef>
#include <string>

#include "base/status.h"
#include "mvcc/command.h"

namespace kvstore::replication {

[[nodiscard]] inline std::size_t operation_count(const mvcc::Command& command) {
    return std::max(
        {command.conditions.size(), command.operations.size(), command.else_operations.size()});
}

// Whether it has only what programs log. Their clients cannot divide them.
[[nodiscard]] inline bool is_of_programs(const mvcc::Command& command) {
    const auto is_computed = [](const mvcc::Operation& operation) {
        return operation.kind == mvcc::OperationKind::kEdit ||
               (operation.kind == mvcc::OperationKind::kDeleteRange && operation.key.empty() &&
                operation.argument.empty());
    };
    return command.else_operations.empty() && std::ranges::all_of(command.operations, is_computed);
}

// `bytes`: of the encoded command.
[[nodiscard]] inline bool is_long(const mvcc::Command& command, std::size_t bytes) {
    return bytes > mvcc::kShortCommandBytesMax ||
           (operation_count(command) > mvcc::kShortCommandOperationsMax &&
            !is_of_programs(command));
}

// The error for its proposer where other nodes would have to receive it.
[[nodiscard]] inline Status long_command_status(const mvcc::Command& command, std::size_t bytes) {
    if (is_of_programs(command)) {
        return {Code::kTooLarge,
                "the writes of the request take " + std::to_string(bytes) +
                    " bytes, but a cluster accepts at most " +
                    std::to_string(mvcc::kShortCommandBytesMax) + "; divide it into several"};
    }
    return {Code::kTooLarge,
            "a command of " + std::to_string(operation_count(command)) + " operations and " +
                std::to_string(bytes) + " bytes, but a cluster accepts at most " +
                std::to_string(mvcc::kShortCommandOperationsMax) + " and " +
                std::to_string(mvcc::kShortCommandBytesMax) + "; divide it into several"};
}

}  // namespace kvstore::replication

// Which writes wait while a leader's deletion of replaced collections is behind.
// docs/internals/collections.md has the rule.
#pragma once

#include <cstddef>

#include "mvcc/command.h"
#include "mvcc/page_key.h"

namespace kvstore::replication {

// Smaller writes do not outrun the deletion, and their clients should not notice it.
[[nodiscard]] inline bool writes_many_pages(const mvcc::Command& command) {
    constexpr std::size_t kSmallWriteBytesMax = 8U << 10U;
    std::size_t bytes = 0;
    for (const mvcc::Operation& operation : command.operations) {
        if (operation.kind == mvcc::OperationKind::kEdit && mvcc::is_page_key(operation.key)) {
            bytes += operation.argument.size();
        }
    }
    return bytes > kSmallWriteBytesMax;
}

}  // namespace kvstore::replication

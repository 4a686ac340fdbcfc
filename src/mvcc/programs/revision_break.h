// Lets the edits of one batch of programs take several revisions.
//
// A plain write that travels as a program then has its own revision and version, as it has on its
// own. The batch is still one command, which is applied whole or not at all.
#pragma once

#include <cstdint>

#include "base/level.h"
#include "mvcc/command.h"

namespace kvstore::mvcc {

// Below this level, an edit with the bit is invalid.
inline constexpr Level kRevisionBreakLevel{4};
// In the `delta` of a kEdit (edit.h): it begins a new revision.
inline constexpr std::int64_t kRevisionBreak = std::int64_t{1} << 61U;

[[nodiscard]] constexpr bool begins_revision(const Operation& operation) {
    return operation.kind == OperationKind::kEdit && (operation.delta & kRevisionBreak) != 0;
}

inline void remove_revision_breaks(Command& command) {
    for (Operation& operation : command.operations) {
        if (begins_revision(operation)) {
            operation.delta &= ~kRevisionBreak;
        }
    }
}

}  // namespace kvstore::mvcc

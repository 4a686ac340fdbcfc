// Lets the edits of one batch of programs take several revisions.
//
// A plain write that travels as a program then has its own revision and version, as it has on its
// own. The batch is still one command, which is applied whole or not at all.
#pragma once

#include "base/level.h"
#include "mvcc/command.h"

namespace kvstore::mvcc {

inline constexpr Level kRevisionBreakLevel =
    level_of(Operation{.kind = OperationKind::kEdit, .delta = kRevisionBreak});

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

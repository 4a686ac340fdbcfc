// Whether the result of an operation whose condition fails has the key's value.
//
// HTTP shows that value. Redis needs only the failure, and a large value would travel to its node.
// The choice is in the `revision` of a condition that does not use it otherwise.
#pragma once

#include "base/level.h"
#include "mvcc/command.h"

namespace kvstore::mvcc {

inline constexpr Level kOmittedValueLevel{4};
inline constexpr Revision kOmitsValue{1};

[[nodiscard]] constexpr bool ignores_revision(const Condition& condition) {
    using enum ConditionKind;
    return condition.kind == kAbsent || condition.kind == kValue || condition.kind == kValueNot ||
           condition.kind == kAbsentOrValueNot;
}

// Does nothing in a cluster that may have older nodes. Requires: the condition is set.
constexpr void omit_value_on_failure(Operation& operation, Level cluster_level) {
    if (ignores_revision(operation.condition) && cluster_level >= kOmittedValueLevel) {
        operation.condition.revision = kOmitsValue;
    }
}

[[nodiscard]] constexpr bool omits_value_on_failure(const Operation& operation) {
    return !operation.wants_previous && ignores_revision(operation.condition) &&
           operation.condition.revision == kOmitsValue;
}

}  // namespace kvstore::mvcc

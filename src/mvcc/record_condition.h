// Conditions that a reader can check without the shard.
#pragma once

#include "mvcc/command.h"
#include "mvcc/record.h"

namespace kvstore::mvcc {

// Whether the record that a read returns is enough to decide it.
[[nodiscard]] constexpr bool is_decided_by_record(ConditionKind kind) {
    return kind < ConditionKind::kRange || kind == ConditionKind::kAbsentOrValueNot;
}

// Such a condition applies only to a string.
[[nodiscard]] constexpr bool compares_value(const Condition& condition) {
    return condition.kind == ConditionKind::kValue || condition.kind == ConditionKind::kValueNot ||
           condition.kind == ConditionKind::kAbsentOrValueNot;
}

// `record` is null if the key is absent. Requires: is_decided_by_record().
[[nodiscard]] bool holds_for(const Condition& condition, const Record* record);

}  // namespace kvstore::mvcc

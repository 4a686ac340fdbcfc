#include "mvcc/internal/condition.h"

#include "base/assert.h"
#include "mvcc/edit.h"
#include "mvcc/record_condition.h"

namespace kvstore::mvcc::internal {

bool holds(const Condition& condition, const Found& found) {
    const Record absent;
    const Record& record = found.present ? found.record : absent;
    const bool is_string = found.present && record.kind == ValueKind::kString;
    switch (condition.kind) {
        case ConditionKind::kNone: return true;
        case ConditionKind::kAbsent: return !found.present;
        case ConditionKind::kPresent: return found.present;
        case ConditionKind::kModRevision: return record.mod_revision == condition.revision;
        case ConditionKind::kValue: return is_string && record.value == condition.value;
        case ConditionKind::kVersionCount:
            return record.version_count == condition.revision.value();
        case ConditionKind::kCreateRevision: return record.create_revision == condition.revision;
        case ConditionKind::kModRevisionLess: return record.mod_revision < condition.revision;
        case ConditionKind::kModRevisionGreater: return record.mod_revision > condition.revision;
        case ConditionKind::kValueNot: return is_string && record.value != condition.value;
        case ConditionKind::kAbsentOrValueNot:
            return !found.present || (is_string && record.value != condition.value);
        case ConditionKind::kFingerprint:
            return condition.revision == Revision()
                       ? !found.present
                       : found.exists && fingerprint_of(found.record) == condition.revision.value();
        case ConditionKind::kRange:
        case ConditionKind::kMissingSince:
        case ConditionKind::kBeforeDate:
        case ConditionKind::kShardRevision: break;  // not of one record
    }
    return false;
}

}  // namespace kvstore::mvcc::internal

namespace kvstore::mvcc {

bool holds_for(const Condition& condition, const Record* record) {
    KVSTORE_ASSERT(is_decided_by_record(condition.kind));
    internal::Found found;
    if (record != nullptr) {
        found.record = *record;
        found.exists = found.present = true;
    }
    return internal::holds(condition, found);
}

}  // namespace kvstore::mvcc

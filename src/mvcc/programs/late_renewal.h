// A renewal is late if the key or field has expired between its program's time and the commit.
// Another client may have seen it as gone, so the program runs again.
#pragma once

#include <cstdint>
#include <vector>

#include "mvcc/command.h"

namespace kvstore::mvcc {

// After so many retries a late renewal is committed. A program that renews many keys with close
// deadlines may have one in every attempt.
inline constexpr unsigned kLateRenewalsMax = 2;

// Whether it belongs to a renewal of a field that expires by `date_ms`.
[[nodiscard]] inline bool is_renewal_due_by(const KeyCondition& test, std::uint64_t date_ms) {
    return test.condition.kind == ConditionKind::kBeforeDate &&
           test.condition.revision.value() <= date_ms;
}

inline void allow_late_renewals(Command& command) {
    std::erase_if(command.conditions,
                  [](const KeyCondition& test) { return is_renewal_due_by(test, UINT64_MAX); });
}

}  // namespace kvstore::mvcc

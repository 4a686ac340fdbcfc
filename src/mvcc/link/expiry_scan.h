// Where a leader searches for expired keys or fields, in a shard with the copy of a link.
//
// Only the source removes the fields of a copy. In an ordered copy it also removes the collections
// with pages, since a late change may renew one and bring only its changed pages. Reads hide both
// meanwhile. Their rows stay in the expiry table, so a search must not read them again and again.
#pragma once

#include <cstddef>

#include "base/bytes.h"
#include "mvcc/link/link_rules.h"

namespace kvstore::mvcc {

// One search passes at most so many rows that are left to a source.
inline constexpr std::size_t kCopyRowsPassedMax = 4096;

struct ExpiryScan {
    LinkRules links{};
    // The search starts at this row of the expiry table, and moves it past rows that it leaves.
    Bytes floor{};
};

}  // namespace kvstore::mvcc

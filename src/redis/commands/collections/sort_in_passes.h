// Sorts more than a command should hold, by going through its input several times.
#pragma once

#include <cstddef>
#include <cstdint>

#include "base/bytes.h"
#include "base/callback.h"
#include "collection/range.h"
#include "redis/programs/collection_call.h"

namespace kvstore::redis {

// Items are ordered by weight, and then by text. Equal ones keep the order of the input.
struct SortItem {
    double weight = 0;
    ByteView text{};
    ByteView payload{};
};

// Returns: false if no further item should follow.
using TakeSortItem = Callback<bool(const SortItem& item)>;

// Shows the `wanted` part of the sorted items to `visitor`, which is not called within `produce`.
// `produce` gives the same items each time. It is called at least once, and at most about a dozen times.
void sort_in_passes(CollectionCall& call,
                    collection::Direction direction,
                    collection::Range wanted,
                    Callback<void(TakeSortItem& take)> produce,
                    TakeSortItem visitor);

}  // namespace kvstore::redis

// A sort that lets a long-running command yield.
#pragma once

#include <algorithm>
#include <cstddef>

#include "base/callback.h"

namespace kvstore::collection {

// Sorts to the end even if `keep_running` returns false.
template <typename Items, typename Less>
void sort_in_steps(Items& items, Less less, Callback<bool()>& keep_running) {
    constexpr std::size_t kComparisonsInAStep = 16;
    std::size_t comparisons = 0;
    std::sort(items.begin(), items.end(), [&](const auto& one, const auto& other) {
        if (++comparisons % kComparisonsInAStep == 0) {
            keep_running();
        }
        return less(one, other);
    });
}

}  // namespace kvstore::collection

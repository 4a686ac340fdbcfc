// What the asking node needs to know of a query's plan.
#pragma once

#include <cstdint>

namespace kvstore::query {

enum class PlanKind : std::uint8_t {
    kMayScan,  // there is no plan, or only a part of the table's keys is queried
    kLookup,
    kOrderedLookup,  // it can stop when the page is full
};

}  // namespace kvstore::query

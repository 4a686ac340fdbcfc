#include "storage/row_bounds.h"

#include <algorithm>
#include <cstdint>
#include <ranges>

#include "storage/engine.h"

namespace kvstore::storage {

const RowBounds::Interval* RowBounds::find_at_or_after(ByteView key) const {
    const auto found = std::ranges::find_if(
        records, [key](const Interval& each) { return each.to.empty() || key < each.to; });
    return found != records.end() ? &*found : nullptr;
}

const RowBounds::Interval* RowBounds::find_at_or_before(ByteView key) const {
    const auto after = std::ranges::upper_bound(
        records, key, {}, [](const Interval& each) { return ByteView(each.from); });
    return after != records.begin() ? &*std::prev(after) : nullptr;
}

bool RowBounds::has_record(ByteView key) const {
    const Interval* const interval = find_at_or_after(key);
    return interval != nullptr && key >= interval->from;
}

bool RowBounds::has_row(Table table, ByteView key, ByteView value) const {
    if (table != Table::kExpiry) {
        return table == Table::kCurrent ? has_record(key)
                                        : table == Table::kLookup && has_record(value);
    }
    key.remove_prefix(key.starts_with(timer_prefix) ? timer_prefix.size() : 0);
    return has_record(key.substr(std::min(key.size(), sizeof(std::uint64_t))));
}

std::vector<RowBounds::Interval> RowBounds::gaps() const {
    std::vector<Interval> all;
    Bytes from;
    for (const Interval& interval : records) {
        if (from < interval.from) {
            all.push_back({.from = from, .to = interval.from});
        }
        if (interval.to.empty()) {
            return all;
        }
        from = interval.to;
    }
    all.push_back({.from = from, .to = {}});
    return all;
}

}  // namespace kvstore::storage

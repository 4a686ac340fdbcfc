#include "admin/monitor/series_copies.h"

#include <algorithm>
#include <bit>
#include <cmath>
#include <limits>

namespace kvstore::admin {

SeriesSample SeriesSample::of(std::uint64_t time_ms, const SeriesValues& values) {
    SeriesSample sample{.time_ms = time_ms, .values = {}};
    for (const float value : values.all) {
        sample.values.push_back(std::bit_cast<std::uint32_t>(value));
    }
    return sample;
}

std::vector<NodeId> choose_copy_holders(NodeId self, std::vector<NodeId> candidates) {
    std::erase(candidates, self);
    std::ranges::sort(candidates);
    std::ranges::rotate(candidates, std::ranges::upper_bound(candidates, self));
    candidates.resize(std::min(candidates.size(), kSeriesCopyCount));
    return candidates;
}

void fill_gaps(SeriesTable& table, const SeriesTable& copy) {
    if (table.empty()) {
        table = copy;
    }
    for (std::size_t row = 0; row < std::min(table.size(), copy.size()); ++row) {
        for (std::size_t at = 0; at < std::min(table[row].size(), copy[row].size()); ++at) {
            if (std::isnan(std::bit_cast<float>(table[row][at]))) {
                table[row][at] = copy[row][at];
            }
        }
    }
}

void SeriesCopies::add(NodeId node, const SeriesSample& sample, std::uint64_t now_ms) {
    std::erase_if(copies_, [now_ms](const auto& entry) {
        return entry.second.received_ms + SeriesStore::kWindowMsMax < now_ms;
    });
    // Another release may have more series, or fewer.
    SeriesValues values;
    values.all.fill(std::numeric_limits<float>::quiet_NaN());
    for (std::size_t at = 0; at < std::min(values.all.size(), sample.values.size()); ++at) {
        values.all.at(at) = std::bit_cast<float>(sample.values[at]);
    }
    Copy& copy = copies_[node];
    copy.store.record(sample.time_ms, values);
    copy.received_ms = now_ms;
}

std::vector<NodeTable> SeriesCopies::read(const SeriesQuery& query) const {
    std::vector<NodeTable> tables;
    tables.reserve(copies_.size());
    for (const auto& [node, copy] : copies_) {
        tables.push_back({.node = node, .table = copy.store.read(query)});
    }
    return tables;
}

}  // namespace kvstore::admin

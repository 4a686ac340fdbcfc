// A copy of the system shard, which holds the cluster's metadata.
#pragma once

#include <algorithm>
#include <optional>
#include <span>
#include <utility>
#include <vector>

#include "base/bytes.h"
#include "base/id.h"

namespace kvstore::metadata {

// Every row of the system shard at one of its revisions.
struct SystemRows {
    using Row = std::pair<Bytes, Bytes>;

    MapVersion version;
    std::vector<Row> rows;  // sorted by key

    [[nodiscard]] std::optional<Bytes> find(ByteView key) const {
        const auto found = std::ranges::lower_bound(
            rows, key, {}, [](const Row& row) { return ByteView(row.first); });
        return found != rows.end() && found->first == key ? std::optional(found->second)
                                                          : std::nullopt;
    }
    [[nodiscard]] std::span<const Row> with_prefix(ByteView prefix) const {
        return std::ranges::equal_range(rows, prefix, {}, [prefix](const Row& row) {
            return ByteView(row.first).substr(0, prefix.size());
        });
    }

    friend bool operator==(const SystemRows&, const SystemRows&) = default;
};

}  // namespace kvstore::metadata

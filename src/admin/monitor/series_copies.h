// Copies of other nodes' series, which remain when such a node fails or restarts.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <vector>

#include "admin/monitor/series.h"
#include "base/fields.h"
#include "base/id.h"
#include "base/level.h"

namespace kvstore::admin {

inline constexpr Level kSeriesCopiesLevel{4};
inline constexpr std::size_t kSeriesCopyCount = 2;

// One measurement of a node.
struct SeriesSample {
    [[nodiscard]] static SeriesSample of(std::uint64_t time_ms, const SeriesValues& values);

    std::uint64_t time_ms = 0;
    std::vector<std::uint32_t> values;  // the bits of floats, in the order of Series

    static auto fields(auto& it) { return field_list(it.time_ms, it.values); }
};

struct NodeTable {
    NodeId node;
    SeriesTable table;

    static auto fields(auto& it) { return field_list(it.node, it.table); }
};

// The nodes that get the samples of `self`: the next ones by number, in a circle.
[[nodiscard]] std::vector<NodeId> choose_copy_holders(NodeId self, std::vector<NodeId> candidates);

// Gives the steps of `table` that have no value those of `copy`. An empty table takes all.
void fill_gaps(SeriesTable& table, const SeriesTable& copy);

class SeriesCopies {
public:
    // Also drops the copies that have had no sample for SeriesStore::kWindowMsMax before `now_ms`.
    void add(NodeId node, const SeriesSample& sample, std::uint64_t now_ms);
    [[nodiscard]] std::vector<NodeTable> read(const SeriesQuery& query) const;

private:
    struct Copy {
        SeriesStore store;
        std::uint64_t received_ms = 0;
    };

    std::map<NodeId, Copy> copies_;
};

}  // namespace kvstore::admin

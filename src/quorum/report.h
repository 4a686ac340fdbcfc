// How a node stands with a ring, for the control loop and for people.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <vector>

#include "quorum/holding.h"

namespace kvstore::quorum {

struct PartitionReport {
    Holding holding = Holding::kNone;
    bool has_copied = false;  // at the partition's present epoch
    std::uint64_t sum = 0;    // of its hash tree
};

// Of one slice, or of all slices of a node.
struct Report {
    Epoch epoch{};      // of the ring that it has on its disk; 0: it is damaged
    Epoch confirmed{};  // the last Ring::comparing that it has finished
    std::uint64_t now_ms = 0;
    Version highest{};  // of all that it ever stored
    std::uint64_t rows = 0;
    std::uint64_t mortal_rows = 0;  // that a mark can take away
    std::uint64_t stand_in_rows = 0;
    std::uint64_t repaired_rows = 0;  // since the start
    std::uint64_t open_repairs = 0;   // comparisons that were asked for and have not ended
    bool lacks_memory = false;
    std::map<NodeId, std::uint64_t> hints{};
    std::vector<PartitionReport> partitions{};

    // Adds the report of the next slice.
    void add(const Report& next);
    [[nodiscard]] bool knows(const Ring& ring) const {
        return epoch == ring.epoch && partitions.size() == ring.partitions.size();
    }
    [[nodiscard]] bool has(Holding holding) const {
        return std::ranges::find(partitions, holding, &PartitionReport::holding) !=
               partitions.end();
    }
    // Whether it keeps rows that their replicas may lack.
    [[nodiscard]] bool has_strays() const { return stand_in_rows > 0 || has(Holding::kEmptying); }
};

// Of the nodes that have answered.
using Reports = std::map<NodeId, Report>;

// Null: the node has not answered, or goes by another ring.
[[nodiscard]] const Report* find_report(const Reports& reports, const Ring& ring, NodeId node);
// The partitions that are not known to be the same on all their replicas.
[[nodiscard]] std::size_t count_differing(const Ring& ring, const Reports& reports);

}  // namespace kvstore::quorum

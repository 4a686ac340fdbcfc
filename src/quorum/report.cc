#include "quorum/report.h"

namespace kvstore::quorum {

void Report::add(const Report& next) {
    epoch = std::min(epoch, next.epoch);
    confirmed = std::min(confirmed, next.confirmed);
    now_ms = std::min(now_ms, next.now_ms);
    highest = std::max(highest, next.highest);
    rows += next.rows;
    mortal_rows += next.mortal_rows;
    stand_in_rows += next.stand_in_rows;
    repaired_rows += next.repaired_rows;
    open_repairs += next.open_repairs;
    lacks_memory = lacks_memory || next.lacks_memory;
    for (const auto& [node, count] : next.hints) {
        hints[node] += count;
    }
    partitions.insert(partitions.end(), next.partitions.begin(), next.partitions.end());
}

const Report* find_report(const Reports& reports, const Ring& ring, NodeId node) {
    const auto found = reports.find(node);
    return found != reports.end() && found->second.knows(ring) ? &found->second : nullptr;
}

std::size_t count_differing(const Ring& ring, const Reports& reports) {
    std::size_t count = 0;
    for (std::size_t i = 0; i < ring.partitions.size(); ++i) {
        const std::vector<NodeId>& nodes = ring.partitions[i].readers().nodes;
        const Report* const first = find_report(reports, ring, nodes.front());
        const auto is_alike = [&](NodeId node) {
            const Report* const report = find_report(reports, ring, node);
            return first != nullptr && report != nullptr &&
                   report->partitions[i].holding == Holding::kFull &&
                   report->partitions[i].sum == first->partitions[i].sum;
        };
        count += std::ranges::all_of(nodes, is_alike) ? 0U : 1U;
    }
    return count;
}

}  // namespace kvstore::quorum

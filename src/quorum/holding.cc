#include "quorum/holding.h"

#include <algorithm>

#include "quorum/planted_bugs.h"

namespace kvstore::quorum {

Holding follow(Holding before,
               const Ring& ring,
               const Partition& partition,
               NodeId node,
               std::uint64_t confirmed_ms) {
    if (before == Holding::kNone) {
        return partition.is_on(node) ? Holding::kFilling : Holding::kNone;
    }
    const bool has_missed_mark = ring.floor.gc_watermark_ms > confirmed_ms &&
                                 !planted_bug(bugs::kQuorumMergesStaleReplica) &&
                                 !planted_bug(bugs::kQuorumMarksByTime);
    return has_missed_mark || !partition.is_on(node) ? Holding::kEmptying : before;
}

bool is_filled(const Ring& ring, const Partition& partition, std::span<const Source> sources) {
    const Replicas& readers = partition.readers();
    const auto count_from = [&](Holding least) {
        return readers.count([&](NodeId node) {
            const auto found = std::ranges::find(sources, node, &Source::node);
            return found != sources.end() && found->holding >= least &&
                   ring.find_member(node) != nullptr;
        });
    };
    if (count_from(Holding::kFull) >= readers.r) {
        return true;
    }
    // Or no other copy is left anywhere. But W replicas that have lost their rows may have been the
    // only ones with an acknowledged write. An operator has to accept that.
    const std::uint32_t left =
        readers.count([&ring](NodeId node) { return ring.find_member(node) != nullptr; });
    const std::uint32_t empty = left - count_from(Holding::kDoubted);
    return are_all_left(ring, partition, sources) &&
           (left == 0 || empty < std::min(left, std::max(readers.w, 2U)));
}

bool are_all_left(const Ring& ring, const Partition& partition, std::span<const Source> sources) {
    return std::ranges::all_of(partition.readers().nodes, [&](NodeId node) {
        const auto found = std::ranges::find(sources, node, &Source::node);
        return ring.find_member(node) == nullptr ||
               (found != sources.end() && takes_rows(found->holding));
    });
}

}  // namespace kvstore::quorum

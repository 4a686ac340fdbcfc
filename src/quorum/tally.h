// When enough replicas have answered, and which replicas count. `has` tells for a node whether it
// has answered.
#pragma once

#include <algorithm>
#include <cstdint>

#include "quorum/planted_bugs.h"
#include "quorum/ring.h"

namespace kvstore::quorum {

enum class Wanted : std::uint8_t { kOne, kQuorum, kAll };

// Of one set of replicas.
struct Tally {
    std::uint32_t answered = 0;
    std::uint32_t needed = 0;
    std::uint32_t replicas = 0;

    [[nodiscard]] bool is_enough() const { return answered >= needed; }
};

template <typename Has>
[[nodiscard]] Tally tally(const Replicas& replicas, Wanted level, std::uint32_t quorum, Has has) {
    const std::uint32_t needed = level == Wanted::kAll ? replicas.size() : quorum;
    return {.answered = replicas.count(has),
            .needed = level == Wanted::kOne ? 1 : needed,
            .replicas = replicas.size()};
}

template <typename Has>
[[nodiscard]] Tally tally_read(const Partition& partition, Wanted level, Has has) {
    return tally(partition.readers(), level, partition.readers().r, has);
}

// Returns: the tally of the set that decides.
template <typename Has>
[[nodiscard]] Tally tally_write(const Partition& partition, Wanted level, Has has) {
    if (!partition.is_moving() || planted_bug(bugs::kQuorumCountsOneSet)) {
        return tally(partition.readers(), level, partition.readers().w, has);
    }
    const Tally old = tally(partition.replicas, level, partition.replicas.w, has);
    const bool decides = level == Wanted::kOne ? old.is_enough() : !old.is_enough();
    return decides ? old : tally(partition.next, level, partition.next.w, has);
}

// Whether a read may show a row that these nodes have, without writing it back first.
template <typename Has>
[[nodiscard]] bool is_settled(const Partition& partition, Wanted level, Has has) {
    const auto meets_every_read = [level, &has](const Replicas& replicas) {
        return (level == Wanted::kQuorum && !replicas.overlap()) ||
               tally(replicas, level, replicas.size() - replicas.r + 1, has).is_enough();
    };
    return level == Wanted::kOne || planted_bug(bugs::kQuorumSkipsWriteBack) ||
           (meets_every_read(partition.replicas) &&
            (!partition.is_moving() || meets_every_read(partition.next)));
}

// Whether every read and every write of an older ring meets one of these nodes, which refuses it.
template <typename Knows>
[[nodiscard]] bool do_enough_know(const Replicas& replicas, Knows knows) {
    const std::uint32_t least =
        replicas.overlap() ? std::min(replicas.r, replicas.w) : (replicas.size() / 2) + 1;
    return replicas.count(knows) + least > replicas.size();
}

// Whether a replica at epoch `own` of a partition serves a request of epoch `asked`.
[[nodiscard]] inline bool serves(Epoch own, Epoch asked) {
    return own == asked || (own > asked && planted_bug(bugs::kQuorumTakesOlderEpoch));
}
// The same for a copy. A source that does not know of a move still takes writes that miss it.
[[nodiscard]] inline bool gives_copy(Epoch own, Epoch asked) {
    return own == asked || planted_bug(bugs::kQuorumCopiesBeforeKnown);
}

}  // namespace kvstore::quorum

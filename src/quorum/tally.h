// When enough replicas have answered, and which replicas count. `has` tells for a node whether it
// has answered.
#pragma once

#include <algorithm>
#include <cstdint>

#include "quorum/planted_bugs.h"
#include "quorum/ring.h"

namespace kvstore::quorum {

enum class Wanted : std::uint8_t { kOne, kQuorum, kAll };

// Of one set of holders.
struct Tally {
    std::uint32_t answered = 0;
    std::uint32_t needed = 0;
    std::uint32_t holders = 0;

    [[nodiscard]] bool is_enough() const { return answered >= needed; }
};

template <typename Has>
[[nodiscard]] Tally tally(const Holders& holders, Wanted level, std::uint32_t quorum, Has has) {
    const std::uint32_t needed = level == Wanted::kAll ? holders.size() : quorum;
    return {.answered = holders.count(has),
            .needed = level == Wanted::kOne ? 1 : needed,
            .holders = holders.size()};
}

template <typename Has>
[[nodiscard]] Tally tally_read(const Part& part, Wanted level, Has has) {
    return tally(part.readers(), level, part.readers().r, has);
}

// Returns: the tally of the set that decides.
template <typename Has>
[[nodiscard]] Tally tally_write(const Part& part, Wanted level, Has has) {
    if (!part.is_moving() || planted_bug(bugs::kQuorumCountsOneSet)) {
        return tally(part.readers(), level, part.readers().w, has);
    }
    const Tally old = tally(part.holders, level, part.holders.w, has);
    const bool decides = level == Wanted::kOne ? old.is_enough() : !old.is_enough();
    return decides ? old : tally(part.next, level, part.next.w, has);
}

// Whether a read may show a row that these nodes have, without writing it back first.
template <typename Has>
[[nodiscard]] bool is_settled(const Part& part, Wanted level, Has has) {
    const auto meets_every_read = [level, &has](const Holders& holders) {
        return (level == Wanted::kQuorum && !holders.overlap()) ||
               tally(holders, level, holders.size() - holders.r + 1, has).is_enough();
    };
    return level == Wanted::kOne || planted_bug(bugs::kQuorumSkipsWriteBack) ||
           (meets_every_read(part.holders) && (!part.is_moving() || meets_every_read(part.next)));
}

// Whether every read and every write of an older ring meets one of these nodes, which refuses it.
template <typename Knows>
[[nodiscard]] bool do_enough_know(const Holders& holders, Knows knows) {
    const std::uint32_t least =
        holders.overlap() ? std::min(holders.r, holders.w) : (holders.size() / 2) + 1;
    return holders.count(knows) + least > holders.size();
}

// Whether a replica at epoch `own` of a part serves a request of epoch `asked`.
[[nodiscard]] inline bool serves(Epoch own, Epoch asked) {
    return own == asked || (own > asked && planted_bug(bugs::kQuorumTakesOlderEpoch));
}
// The same for a copy. A source that does not know of a move still takes writes that miss it.
[[nodiscard]] inline bool gives_copy(Epoch own, Epoch asked) {
    return own == asked || planted_bug(bugs::kQuorumCopiesBeforeKnown);
}

}  // namespace kvstore::quorum

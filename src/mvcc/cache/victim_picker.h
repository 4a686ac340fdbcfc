// Chooses the keys that a cache evicts, while its leader walks them in order, pass after pass.
//
// Each pass samples the ranks of the keys. The next pass evicts the keys that rank in the
// lowest eighth of that sample. Comparing only neighbours would be simpler, but keys with a common
// prefix are often equally popular, and each prefix would then lose the same share.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "base/random.h"
#include "mvcc/cache/cache_options.h"
#include "mvcc/cache/read_table.h"
#include "mvcc/record.h"

namespace kvstore::mvcc {

class VictimPicker {
public:
    // Reads before `since_ms` are not known.
    VictimPicker(CachePolicy policy, std::uint64_t since_ms, std::uint64_t seed)
        : policy_(policy), since_ms_(since_ms), random_(seed) {}

    [[nodiscard]] CachePolicy policy() const { return policy_; }

    // For the next key of the pass that may be evicted. The first pass evicts none.
    bool should_evict(const Record& record, ReadTable::Reads reads, std::uint64_t now_ms);
    // Returns: whether the pass has seen any key.
    bool end_pass();

private:
    // The lowest is evicted first.
    struct Rank {
        std::uint64_t uses = 0;
        std::uint64_t time_ms = 0;
        std::uint64_t tie_break = 0;

        friend auto operator<=>(const Rank&, const Rank&) = default;
    };

    static constexpr std::size_t kSampleSize = 512;
    static constexpr std::size_t kKeysForEachVictim = 8;

    Rank rank_of(const Record& record, ReadTable::Reads reads, std::uint64_t now_ms);

    CachePolicy policy_;
    std::uint64_t since_ms_;
    Random random_;
    std::optional<Rank> cutoff_;
    std::vector<Rank> sample_;  // uniform among the keys that this pass has seen
    std::uint64_t seen_count_ = 0;
};

}  // namespace kvstore::mvcc

// The writer's side of patches: which large records the newest file can rebuild, and at what cost.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <unordered_map>

#include "base/id.h"
#include "storage/history/piece.h"
#include "storage/history_options.h"
#include "storage/splice.h"

namespace kvstore::storage::history {

// A chain is a whole record and the patches that lead from it to the newest record of its key.
//
// Lifetime    Within one file. It holds no more chains than that file has large records.
// Invariants  to rebuild the newest record of a chain, a reader handles at most a fixed multiple
//             of its size
class PatchChains {
public:
    PatchChains(const HistoryOptions& options, std::uint64_t salt)
        : span_bytes_(options.span_bytes),
          step_bytes_(options.patched_bytes_min / 2),
          salt_(salt) {}

    // The entry at `offset` has a whole record, or is a patch that holds its base.
    void begin(const Entry& entry, std::uint64_t offset);
    // Adds a patch at `offset` to the chain of the record that `entry` replaces.
    // Returns: the revision of its base. Nullopt: there is no such chain, or it is too long.
    [[nodiscard]] std::optional<Revision> extend(const Entry& entry,
                                                 Splices splices,
                                                 std::uint64_t offset);

    [[nodiscard]] std::uint64_t memory_bytes() const;

private:
    struct Chain {
        Revision newest;
        // The last change of the body. Changes of the head alone add no step for a reader.
        Revision base;
        std::uint64_t base_offset = 0;
        std::uint64_t read_bytes = 0;  // to rebuild the base
    };

    std::uint64_t span_bytes_;
    std::uint64_t step_bytes_;  // that a reader handles in the time of one patch
    std::uint64_t salt_;
    std::unordered_map<std::uint64_t, Chain> by_key_hash_;
};

}  // namespace kvstore::storage::history

// The state in which WATCH found a key.
#pragma once

#include <cstdint>

#include "base/id.h"

namespace kvstore::resp {

// The key's mod_revision, or the revision since which its shard knows that it is missing.
struct WatchedState {
    static constexpr std::uint64_t kMissingSinceBit = std::uint64_t{1} << 63U;

    // With 0 the key is missing, and only a key that exists at EXEC counts as changed.
    static WatchedState written_at(Revision mod_revision) { return {mod_revision.value()}; }
    // Requires: the cluster is at mvcc::kWatchMissingLevel.
    static WatchedState missing_since(Revision revision) {
        return {revision.value() | kMissingSinceBit};
    }

    [[nodiscard]] bool is_missing_since() const { return (encoded & kMissingSinceBit) != 0; }
    [[nodiscard]] Revision revision() const { return Revision(encoded & ~kMissingSinceBit); }

    friend bool operator==(WatchedState, WatchedState) = default;

    std::uint64_t encoded = 0;  // as in a program
};

}  // namespace kvstore::resp

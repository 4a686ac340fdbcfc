// A shard's part in a split or merge: its announcement, and its close.
// docs/internals/split.md has the protocol.
#pragma once

#include <cstdint>
#include <optional>

#include "base/bytes.h"
#include "base/fields.h"
#include "base/status.h"
#include "mvcc/command.h"
#include "mvcc/shard_state.h"

namespace kvstore::mvcc {

inline constexpr Level kSplitLevel{3};
// The row of kMeta that holds the SplitState (base/fields.h), while there is one.
inline constexpr ByteView kSplitKey = "split";

// The numbers of a ShardState that are sums over its records, each modulo 2^64.
struct RecordSums {
    [[nodiscard]] static RecordSums of(const ShardState& state);
    // Of one row of kCurrent. Errors: kCorruption.
    static Result<RecordSums> of_row(ByteView key, ByteView stored);
    void store_in(ShardState& state) const;

    RecordSums& operator+=(const RecordSums& other);
    RecordSums& operator-=(const RecordSums& other);

    std::uint64_t digest = 0;
    std::uint64_t key_count = 0;
    std::uint64_t expiring_key_count = 0;
    HiddenCounts hidden{};

    static auto fields(auto& it) {
        return field_list(it.digest,
                          it.key_count,
                          it.expiring_key_count,
                          it.hidden.count,
                          it.hidden.expiring_count);
    }
};

// What children inherit, as it was at the close. The shard's own values may change afterwards.
struct Closing {
    std::uint64_t stamp = 0;  // Version::raw()
    std::uint64_t history_ms = 0;
    Level level = kFirstLevel;
    std::uint64_t date_ms = 0;  // of `stamp`

    static auto fields(auto& it) {
        return field_list(it.stamp, it.history_ms, it.level, it.date_ms);
    }
};

struct SplitState {
    // Whether a row of kCurrent belongs to the upper child.
    [[nodiscard]] bool is_upper(ByteView row_key) const;

    std::uint64_t announcement = 0;  // Version::raw() of its command
    Bytes key{};                     // the first of the upper child; empty: the shard has one child
    // Of the upper child's records: their changes since the announcement; after the close, their sums.
    RecordSums upper{};
    std::optional<Closing> closing{};

    static auto fields(auto& it) {
        return field_list(it.announcement, it.key, it.upper, it.closing);
    }
};

// Errors: kCorruption.
Result<SplitState> decode_split_state(ByteView stored);

// The answer of a shard that was closed for a split or merge. Nothing was done.
[[nodiscard]] inline Status moved_status() {
    return {Code::kMoved, "the shard is being split or merged; try again"};
}

// Whether such a shard still takes the command. None of these changes a record, a lease or a request.
[[nodiscard]] bool is_allowed_after_close(const Command& command);

}  // namespace kvstore::mvcc

// The first state of a shard that a split or merge makes.
//
// It depends only on the child's range and on what its parents were at their close. So every
// replica computes the same, at any later time.
#pragma once

#include <cstdint>
#include <map>

#include "mvcc/ledger/leases.h"
#include "mvcc/link/link_rules.h"
#include "mvcc/programs/recorded_ranges.h"
#include "mvcc/shard/shard.h"
#include "mvcc/split/split_state.h"
#include "mvcc/table/index_states.h"
#include "storage/engine.h"

namespace kvstore::mvcc {

// The rows of the keys from `from` on and before `to` (empty: to the last), with their pages.
[[nodiscard]] storage::RowBounds bounds_of(ByteView from, ByteView to);

// Runs on  One core at a time. It keeps no pointer to a parent.
class ChildState {
public:
    ChildState(Bytes from, Bytes to) : from_(std::move(from)), to_(std::move(to)) {}

    // Requires: it is superseded, and parents are added in the order of their keys.
    // Errors:   kCorruption. kLocked: it still has rows that a delete of all keys has cleared.
    Status add_parent(Shard& parent);

    [[nodiscard]] storage::RowBounds bounds() const { return bounds_of(from_, to_); }
    // Requires: all parents were added.
    [[nodiscard]] storage::FirstState first_state(Index applied) const;

private:
    [[nodiscard]] bool contains(ByteView key) const;
    [[nodiscard]] bool is_home_of(std::uint64_t lease) const;
    void add_leases(const Leases& leases);
    Status add_ledger_rows(storage::Engine& engine);

    Bytes from_;
    Bytes to_;
    ShardState state_;
    bool has_parent_ = false;
    std::map<std::uint64_t, Lease> leases_;
    std::map<Bytes, Bytes> ledger_rows_;
    std::map<Bytes, std::uint64_t> horizons_ms_;  // by the keys of their rows
    LinkRules links_;
    RecordedRanges recorded_;
    TableDefinitions tables_;
    IndexStates indexes_;
};

}  // namespace kvstore::mvcc

// The part of a shard's record that splits and merges need. docs/internals/split.md has the protocol.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/bytes.h"
#include "base/fields.h"
#include "base/id.h"

namespace kvstore::cluster {

// A shard from which another was made. This entry outlives the parent's own record.
struct ShardParent {
    ShardId id;
    Revision last;  // at its close
    Bytes range_start{};
    Bytes range_end{};

    static auto fields(auto& it) {
        return field_list(it.id, it.last, it.range_start, it.range_end);
    }
    friend bool operator==(const ShardParent&, const ShardParent&) = default;
};

// What an operator or another replica has asked of a shard's leader.
enum class ReshardRequest : std::uint8_t {
    kNone = 0,
    kSplit = 1,          // at Resharding::requested_key
    kMerge = 2,          // with the shard before it
    kRetire = 3,         // of a closed parent: remove it without waiting for its history to expire
    kSplitForReads = 4,  // as kSplit, but the bound counts as automatic
    kChangeCore = 5,     // replace it by one child, for which each node chooses a core again
};

// All empty in a keyspace that was never set to split.
struct Resharding {
    // The revision at which it began; 0 without parents.
    [[nodiscard]] Revision first_revision() const {
        Revision first;
        for (const ShardParent& parent : parents) {
            first = std::max(first, parent.last);
        }
        return first;
    }
    [[nodiscard]] bool is_closed() const { return closed_at.has_value(); }
    // Its close may be under way, so commands for it must be ready to be routed again.
    [[nodiscard]] bool is_closing() const { return announcement != 0; }

    [[nodiscard]] bool asks_for_split() const {
        return request == ReshardRequest::kSplit || request == ReshardRequest::kSplitForReads;
    }

    // ---- its origin; these never change ----
    std::vector<ShardParent> parents{};  // in the order of their keys
    std::uint64_t born_ms = 0;           // the date of its last parent's close
    bool has_automatic_start = false;    // no user has named its first key as a bound

    // ---- its end ----
    std::uint64_t announcement = 0;       // mvcc::ShardState::announcement that may close it
    ShardId partner{};                    // with which it is being merged
    std::optional<Revision> closed_at{};  // its children hold its keys
    std::uint64_t closed_ms = 0;

    // ---- written by its leader, and by operators ----
    std::uint64_t bytes = 0;    // of one replica, roughly; 0: it is balanced by count
    bool follows_left = false;  // its replicas move to the nodes of the shard before it
    ReshardRequest request = ReshardRequest::kNone;
    Bytes requested_key{};
    std::string refusal{};  // why it was last not split or merged

    // ---- written by its busiest replica ----
    std::uint64_t load = 0;  // as cluster::Activity counts it; 0: the shard is not busy
    NodeId load_reporter{};

    static auto fields(auto& it) {
        return field_list(it.parents,
                          it.born_ms,
                          it.has_automatic_start,
                          it.announcement,
                          it.partner,
                          it.closed_at,
                          it.closed_ms,
                          it.bytes,
                          it.follows_left,
                          it.request,
                          it.requested_key,
                          it.refusal,
                          it.load,
                          it.load_reporter);
    }
    friend bool operator==(const Resharding&, const Resharding&) = default;
};

}  // namespace kvstore::cluster

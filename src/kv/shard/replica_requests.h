// Requests for the state of a shard's replica.
#pragma once

#include <cstdint>

#include "base/fields.h"
#include "kv/shard/shard_call.h"
#include "kv/types/keyspace.h"

namespace kvstore::kv {

struct ShardRevisions {
    Revision revision{};
    Revision compacted{};
    bool has_write_locks = false;
};

// Needs level 2.
struct GetRevisions {
    using Response = ShardRevisions;
    [[nodiscard]] ReadPolicy policy() const { return {.accepts_closed = accepts_closed}; }
    static async::Task<Status> run(LocalRead* here, Response* response);

    [[nodiscard]] static GetRevisions even_if_closed(const KeyspaceShard& shard) {
        // Below level 3, no keyspace splits.
        return {.accepts_closed = shard.first_unknown_id() != ShardId()};
    }

    bool accepts_closed = false;  // needs level 3
};

struct ReplicaStatus {
    Revision revision;
    Revision compacted;   // as mvcc::ShardState::compacted_revision
    Revision retained;    // as mvcc::Shard::retained_from(); the leader may have more
    Revision read_floor;  // as mvcc::Ledger::read_floor
    Term term;
    NodeId leader;  // 0: not known
    Index applied;
    std::uint64_t stored_bytes = 0;

    static auto fields(auto& it) {
        return field_list(it.revision,
                          it.compacted,
                          it.retained,
                          it.read_floor,
                          it.term,
                          it.leader,
                          it.applied,
                          it.stored_bytes);
    }
};

// Needs level 3.
struct GetReplicaStatus {
    using Response = ReplicaStatus;
    [[nodiscard]] static ReadPolicy policy() { return {.accepts_closed = true}; }
    static async::Task<Status> run(LocalRead* here, Response* response);
};

inline constexpr Level kLeaderDateLevel{4};

// The date in milliseconds by which the confirmed leader judges expiry. Needs kLeaderDateLevel.
struct GetLeaderDate {
    using Response = std::uint64_t;
    [[nodiscard]] static ReadPolicy policy() { return {.target = ReadPolicy::Target::kLeader}; }
    static async::Task<Status> run(LocalRead* here, Response* response);
};

}  // namespace kvstore::kv

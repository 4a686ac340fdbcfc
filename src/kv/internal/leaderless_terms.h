// Levels, places and records of Kv in the terms of quorum keyspaces.
#pragma once

#include <bit>
#include <utility>

#include "kv/kv.h"
#include "replication/quorum/calls.h"
#include "replication/quorum/slice_id.h"

namespace kvstore::kv::leaderless {

// Errors: kUnimplemented: the context asks for what a quorum keyspace does not have.
[[nodiscard]] inline Result<quorum::Wanted> level_of(const CallContext& context) {
    if (context.at != nullptr) {
        return needs_strong("a snapshot");
    }
    switch (context.consistency) {
        case Consistency::kLinearizable: return quorum::Wanted::kQuorum;
        case Consistency::kAll: return quorum::Wanted::kAll;
        case Consistency::kCausal:
        case Consistency::kEventual: return quorum::Wanted::kOne;
        case Consistency::kBounded: break;
    }
    return needs_strong("level `bounded`", "level one, quorum or all");
}

[[nodiscard]] inline Status check_no_request(const CallContext& context) {
    return context.request.is_set() ? needs_strong("a request id", "the write without one")
                                    : Status();
}

[[nodiscard]] inline ShardId slice_of(const KeyspaceInfo& info, quorum::Token token) {
    const auto bits = static_cast<unsigned>(std::countr_zero(info.options.quorum.slices));
    return replication::slices::slice_id(info.shard, quorum::piece_of(token, bits));
}

[[nodiscard]] inline OwnedRecord record_of(quorum::Shown shown) {
    OwnedRecord owned{.value = std::move(shown.value), .record = {}};
    owned.record.version = shown.version;
    owned.record.expires_at_ms = shown.end_ms;
    return owned;
}

}  // namespace kvstore::kv::leaderless

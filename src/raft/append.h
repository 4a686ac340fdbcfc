// Log replication and commitment (thesis 3.5, 3.6), with the flow control that keeps a
// slow peer from filling memory (10.2).
#pragma once

#include <vector>

#include "raft/internal/core.h"

namespace kvstore::raft {

// Appends entries of this term to the leader's own log. False when that would pass the
// limit on uncommitted bytes; nothing is appended then.
[[nodiscard]] bool append_own(ConsensusState& core, std::vector<Entry> entries);

void broadcast_append(ConsensusState& core);
// The same, now or with the next Ready (Config::coalesce_appends).
void request_broadcast(ConsensusState& core);
void flush_broadcast(ConsensusState& core);
// Sends what the peer lacks, or an empty append when it lacks nothing.
void send_append(ConsensusState& core, NodeId to);
enum class WhenEmpty : bool { kSkip, kSend };
bool maybe_send_append(ConsensusState& core, NodeId to, WhenEmpty when_empty);

void broadcast_heartbeat(ConsensusState& core);

// Commits what a majority holds, if that is an entry of this term. True when the commit
// index rose.
bool maybe_commit(ConsensusState& core);

// A peer, or this leader's own disk, holds everything up to `index`.
void on_match(ConsensusState& core, NodeId from, Index index);

void on_append(ConsensusState& core, Message&& message);
void on_append_reply(ConsensusState& core, const Message& message);
void on_heartbeat(ConsensusState& core, const Message& message);
void on_heartbeat_reply(ConsensusState& core, const Message& message);
void on_unreachable(ConsensusState& core, NodeId peer);
void on_forgetful(ConsensusState& core, NodeId peer);
void on_log_loaded(ConsensusState& core);

[[nodiscard]] bool has_committed_in_term(const ConsensusState& core);

// As Node::first_lacking().
[[nodiscard]] Index first_lacking(const ConsensusState& core, std::uint32_t stalled_rounds_max);

}  // namespace kvstore::raft

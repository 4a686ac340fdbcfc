// What nodes ask one another about a shard, as calls on wire::kForwardTopic. A request:
//
//     format (1 byte: 1), kind (1 byte), shard, and by kind
//         1 propose     term, and the command as mvcc::encode_command() has it
//         2 who leads   nothing
//         3 ask         whom (1 byte: 1 the leader, 2 any replica), and the question
//         4 digests     nothing
//         5 diverged    the digest that a majority holds (digest_trail.h)
//         6 reads       reads of any shards, from level 4 on. The shard only selects a core
//         7 writes, 8 more outcomes, 9 lost outcomes
//                       from level 4 on: term, and a BatchHead (docs/internals/forwarded-writes.md)
//
// From level 2 on, a traced request has format 129, and behind that byte the two halves of its
// trace id and its span id, 8 bytes each.
//
// Answers: an outcome (mvcc/outcome_codec.h); a leader (format (1 byte: 1), node, term); what the asked
// service says; digests (digest_trail.h); nothing. Integers are varints. docs/internals/wire.md
// shows an example.
#pragma once

#include <cstddef>
#include <cstdint>

#include "base/bytes.h"
#include "base/id.h"
#include "base/level.h"
#include "base/status.h"
#include "replication/group.h"

namespace kvstore::replication {

enum class ForwardKind : std::uint8_t {
    kPropose = 1,
    kWhoLeads = 2,
    kAsk = 3,
    kDigests = 4,   // of the replica on the other node
    kDiverged = 5,  // the replica on the other node differs from a majority
    kReads = 6,
    kWrites = 7,
    kMoreOutcomes = 8,  // of a batch whose first response did not have all
    kLostOutcomes = 9,  // of a batch whose response is lost
};

inline constexpr Level kWriteBatchLevel{4};
inline constexpr std::size_t kBatchWritesMax = 512;

// Names a batch of commands with consecutive sequence numbers.
struct BatchHead {
    std::uint64_t sender = 0;
    std::uint64_t first = 0;
    std::uint64_t count = 0;         // from 1 to kBatchWritesMax
    std::uint64_t acknowledged = 0;  // the sender needs no outcome below it; at most `first`
    Index committed{};               // before the batch was sent

    friend bool operator==(const BatchHead&, const BatchHead&) = default;
};

struct ForwardRequest {
    ForwardKind kind = ForwardKind::kWhoLeads;
    ShardId shard{};
    // kPropose: in which the sender believes. The leader of another term refuses.
    Term term{};
    AskWhom whom = AskWhom::kLeader;  // kAsk
    // kPropose: the command, which the leader stamps; kAsk: the question; kDiverged: the digest;
    // kReads: the reads. A view.
    ByteView body{};
    trace::Context trace{};  // only its ids travel
    // From kWrites on, with `term`. The body of kWrites has each command after its length.
    BatchHead batch{};
};

void encode_forward_request(const ForwardRequest& request, Bytes& to);
// Errors: kCorruption; kUnimplemented: a format or kind of a later version.
Result<ForwardRequest> decode_forward_request(ByteView bytes);

// A forwarded command has its Proposal::lane as the counter of its stamp, which no leader keeps.
void pack_lane(std::uint16_t lane, Bytes& command);
[[nodiscard]] inline std::uint16_t lane_of(const mvcc::Command& forwarded) {
    return forwarded.stamp.counter();
}

// The response to a request with a BatchHead.
struct BatchResponse {
    bool has_gap = false;      // see SenderProgress::has_gap()
    bool is_complete = false;  // kLostOutcomes: the other commands will never be applied
    Index committed{};
    ByteView outcomes{};  // replica/forwarded/outcome_list.h
};

void encode_batch_response(const BatchResponse& response, Bytes& to);
// Errors: kCorruption, also for a malformed list.
Result<BatchResponse> decode_batch_response(ByteView bytes);

struct LeaderAnswer {
    NodeId leader;  // 0: none is known
    Term term;
};

void encode_leader_answer(const LeaderAnswer& answer, Bytes& to);
// Errors: kCorruption.
Result<LeaderAnswer> decode_leader_answer(ByteView bytes);

}  // namespace kvstore::replication

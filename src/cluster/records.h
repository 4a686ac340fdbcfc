// What the system shard says about the cluster: its nodes, its shards, its settings. One record
// each, under a key of its own; whoever leads the system group writes them, everybody reads them.
//
//     node/<id>     NodeRecord     id with twenty digits, so that keys stand in the order of ids
//     shard/<id>    ShardRecord
//     cluster       ClusterRecord
//     ring/<id>     quorum::Ring   of level 2; quorum/ring.h has its layout
//
// Other keys of the system shard belong to others and are passed over here.
//
// Every record begins with its layout, a varint: 1, or 2 where fields follow that came after the
// first release. A record is read, changed and written back; so whoever reads layout 2 keeps what
// stands behind the fields that it knows (`later_fields`). The first release refuses that layout:
// it is written only once the cluster is at level 2 (ClusterView::level()), and what a higher level
// adds only at that.
//
// A new field goes to the end of its record, behind those of now and before `later_fields`. Where
// it and all behind it are zero or empty they are left out, so that a record has one form.
//
//     node     layout id name store peer http grpc resp zone state protocol learner
//     shard    layout id epoch keyspace start end voters learners engine history_ms preferred
//              wanted; from level 3 on "sp", a length and its Resharding, unless that is empty
//     cluster  layout cluster_id next_node next_shard replace_after_ms format_version
//
// Numbers are varints, but `store` and `cluster_id` (8 bytes, little-endian, being random). Texts
// and bounds are a length and bytes. `voters`, `learners` and `wanted` are a count and ids, rising;
// `learner` is 0 or 1.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/bytes.h"
#include "base/id.h"
#include "base/status.h"
#include "cluster/resharding.h"
#include "metadata/transaction.h"
#include "quorum/ring.h"

namespace kvstore::cluster {

// How often the replicas of a shard have changed. The first is 1.
using ShardEpoch = StrongId<struct ShardEpochTag>;

// The shard whose rows these records are.
inline constexpr ShardId kSystemShardId{1};

// Of each name, address, label and keyspace name.
inline constexpr std::size_t kRecordTextMax = 512;
// Of one shard, voters and learners together: twice the largest replication factor, and room.
inline constexpr std::size_t kReplicasMax = 16;
inline constexpr std::chrono::milliseconds kReplaceAfterMax = std::chrono::hours(24 * 3650);

enum class NodeState : std::uint8_t {
    kJoining = 1,          // has its id, serves nothing yet
    kActive = 2,           // serves, and may be given replicas and leaders
    kDraining = 3,         // keeps its replicas and leads nothing: before a restart
    kDecommissioning = 4,  // gives everything away, to be removed then
    kRemoved = 5,          // has left for good
    kReplaced = 6,         // its data directory was lost, or another node has taken its place
    kExpected = 7,         // its name is kept for a node that is yet to join
};

// Whether a node of this state has left for good: it never comes back under its id.
[[nodiscard]] constexpr bool has_left(NodeState state) {
    return state == NodeState::kRemoved || state == NodeState::kReplaced;
}
// Whether a node of this state belongs to the cluster.
[[nodiscard]] constexpr bool is_member(NodeState state) {
    return !has_left(state) && state != NodeState::kExpected;
}
// "active", "decommissioning", ...
[[nodiscard]] std::string_view node_state_name(NodeState state);

struct NodeRecord {
    NodeId id;                // never given to another node again
    std::string name;         // --id; of one member at a time
    std::uint64_t store = 0;  // drawn when the data directory was made; a wiped node has another;
                              // 0: nobody has joined under this record yet
    // "host:port" as others reach it; empty: not served.
    std::string peer_address;
    std::string http_address;
    std::string grpc_address;
    std::string resp_address;
    std::string zone;  // empty: not told
    NodeState state = NodeState::kJoining;
    // The highest level that the program understood with which it last started (base/level.h).
    std::uint32_t protocol_version = 1;
    bool is_learner = false;  // serves clients, and is given no replicas until it is promoted
    Bytes later_fields;

    friend bool operator==(const NodeRecord&, const NodeRecord&) = default;
};

// While a shard is at this epoch, the nodes that its record names may make their replicas out of
// nothing.
inline constexpr ShardEpoch kFounding{1};
inline constexpr ShardEpoch kFounded{2};

// A shard is its id; one state of it is its id and epoch. Its range never changes: a split or merge
// closes it, and adds shards with new ids.
struct ShardRecord {
    ShardId id;
    ShardEpoch epoch;
    std::string keyspace;
    Bytes range_start;             // inclusive; empty: from the first key
    Bytes range_end;               // exclusive; empty: to the last key
    std::vector<NodeId> voters;    // rising, never empty
    std::vector<NodeId> learners;  // rising, none of them a voter
    std::uint64_t engine = 0;      // as replication numbers them
    std::uint64_t history_ms = 0;  // how long old revisions are kept
    NodeId preferred_leader;       // 0: whoever it is
    // Where an operator wants the replicas, rising; empty: where placement puts them.
    std::vector<NodeId> wanted;
    Resharding resharding{};
    Bytes later_fields;

    [[nodiscard]] bool contains(ByteView key) const noexcept {
        return key >= range_start && (range_end.empty() || key < range_end);
    }

    friend bool operator==(const ShardRecord&, const ShardRecord&) = default;
};

struct ClusterRecord {
    std::uint64_t cluster_id = 0;  // drawn at the bootstrap; nodes of different clusters never mix
    NodeId next_node_id{1};
    ShardId next_shard_id{1};
    // How long a node is dead before its replicas are made anew elsewhere.
    std::chrono::milliseconds replace_after = std::chrono::minutes(5);
    // The level (base/level.h) that every node understands; raised by the step that ends the way
    // back after an upgrade.
    std::uint32_t format_version = 1;
    Bytes later_fields;

    friend bool operator==(const ClusterRecord&, const ClusterRecord&) = default;
};

inline constexpr std::string_view kNodeKeyPrefix = "node/";
inline constexpr std::string_view kShardKeyPrefix = "shard/";
inline constexpr std::string_view kClusterKey = "cluster";

[[nodiscard]] Bytes node_key(NodeId id);
[[nodiscard]] Bytes shard_key(ShardId id);

// Whether a record may be written.
// Errors: kInvalidArgument that says which field, and what it may be.
Status check_record(const NodeRecord& node);
Status check_record(const ShardRecord& shard);
Status check_record(const ClusterRecord& cluster);

// Requires: check_record() of it is ok.
[[nodiscard]] Bytes encode_node(const NodeRecord& node);
[[nodiscard]] Bytes encode_shard(const ShardRecord& shard);
[[nodiscard]] Bytes encode_cluster(const ClusterRecord& cluster);

// Each writes the record under its key. Requires: check_record() of it is ok.
void store_record(metadata::Transaction& transaction, const NodeRecord& node);
void store_record(metadata::Transaction& transaction, const ShardRecord& shard);
void store_record(metadata::Transaction& transaction, const ClusterRecord& cluster);

// What is decoded passes check_record().
// Errors: kCorruption: anything but a whole record of a layout that this program knows.
Result<NodeRecord> decode_node(ByteView stored);
Result<ShardRecord> decode_shard(ByteView stored);
Result<ClusterRecord> decode_cluster(ByteView stored);

// All records of the system shard that are about the cluster.
struct Metadata {
    std::optional<ClusterRecord> cluster;
    std::vector<NodeRecord> nodes;    // in the order of their rows
    std::vector<ShardRecord> shards;  // in the order of their rows
    std::vector<quorum::RingHandle> rings{};

    // Takes one row of the system shard in; rows under other keys are passed over.
    // Errors: kCorruption that names the key: no record, or that of another id.
    Status add_row(ByteView key, ByteView stored);

    [[nodiscard]] const NodeRecord* find_node(NodeId id) const;
    // Null: it is no quorum keyspace.
    [[nodiscard]] quorum::RingHandle find_ring(ShardId keyspace) const;
    // Whose name it is: a member's, or that of one who is expected. Who has left has given it back.
    [[nodiscard]] const NodeRecord* find_named(std::string_view name) const;
};

}  // namespace kvstore::cluster

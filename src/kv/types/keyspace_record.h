// How the catalogue keeps a keyspace: one record of the system shard, under "keyspace/<name>".
//
//     varint  format (1)
//     varint  shard id
//     varint  replication
//     varint  replication factor
//     varint  engine
//     varint  history in milliseconds
//     "rs" and the three varints of a Restoration, if it has one
//     "ev", a length, and the two varints of its CacheOptions, if it is a cache (level 3)
//     "sp", a length, and then: whether it splits, its first shard count, and the replaced children
//           of its Restoration; if one of them is set (level 3)
//     "cp", a length, and its Compression as a varint, unless that is the default (level 3)
//
// Fields are only ever added at the end, and only by a level of the cluster (base/level.h) above
// the first: that release takes what it knows, and loses the rest when it changes the record.
#pragma once

#include <chrono>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "cluster/directory.h"
#include "cluster/records.h"
#include "kv/types/keyspace.h"

namespace kvstore::kv {

inline constexpr std::string_view kKeyspacePrefix = "keyspace/";
// Where the next shard id stands, in decimal.
inline constexpr std::string_view kNextShardKey = "next_shard";
// The name of the keyspace that serves the etcd API (level 3). One row ensures that there is only
// one, and a restore under the same name keeps it.
inline constexpr std::string_view kEtcdKey = "etcd";
// With a keyspace's name, this row exists while the keyspace has a link.
inline constexpr std::string_view kLinkedRowPrefix = "linked/";
// With a keyspace's name, this row has its mvcc::RecordedRanges, from cluster version 4 on.
inline constexpr std::string_view kRecordedRowPrefix = "recorded/";

inline constexpr std::uint32_t kReplicationFactorMax = 7;
inline constexpr std::chrono::milliseconds kHistoryMax = std::chrono::hours(24 * 3650);

inline constexpr ShardId kSystemShard = cluster::kSystemShardId;
inline constexpr std::uint64_t kFirstUserShard = 16;

[[nodiscard]] Bytes keyspace_key(std::string_view name);
[[nodiscard]] Bytes encode_keyspace(const KeyspaceInfo& info);
// `stored` with the fields that this program knows as `info` has them, and the others as they were.
// Errors: kCorruption.
Result<Bytes> change_keyspace_record(ByteView stored, const KeyspaceInfo& info);
// Errors: kCorruption.
Result<KeyspaceInfo> decode_keyspace(std::string_view name, ByteView stored);

// How many replicas a keyspace asks for, by its record; 1 where there is none.
[[nodiscard]] std::uint32_t replication_factor_of(std::string_view keyspace,
                                                  const metadata::SystemRows& rows);

// Errors: kInvalidArgument that says what a name may be.
Status check_keyspace_name(std::string_view name);

// ---- records of shards (cluster/records.h) ----

using cluster::kFounded;
using cluster::kFounding;

[[nodiscard]] std::uint64_t milliseconds(Duration duration);
[[nodiscard]] bool lists(const std::vector<NodeId>& nodes, NodeId node);
// The record of a keyspace's only shard.
[[nodiscard]] cluster::ShardRecord shard_record(const KeyspaceInfo& info,
                                                cluster::ShardEpoch epoch,
                                                std::vector<NodeId> voters);
// Of a replica that is to be made; who founds it is the caller's to say.
[[nodiscard]] replication::ShardDescription description_of(const cluster::ShardRecord& record);

// ---- keyspaces of a restore (catalog/restores.h) ----

// A keyspace that a restore replaces is shelved: it has a row under this prefix.
inline constexpr std::string_view kShelfPrefix = "backup/shelf/";
[[nodiscard]] Bytes shelf_key(ShardId keyspace);
[[nodiscard]] bool is_shelved(const cluster::ClusterView& view, ShardId keyspace);
[[nodiscard]] std::string shelved_name(const std::string& name, ShardId keyspace);

[[nodiscard]] inline bool is_aside(std::string_view name) {
    return name.contains(kAsideSign);
}

}  // namespace kvstore::kv

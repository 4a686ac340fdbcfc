// Finds the key at which a shard should split.
#pragma once

#include <vector>

#include "kv/shard/shard_client.h"

namespace kvstore::kv {

// The keys that one request has changed or read.
using RequestKeys = std::vector<Bytes>;

// A key that divides the earlier requests evenly, if it divides the later ones too.
// Errors: kOutOfRange, with the reason why no split would spread these requests.
//         kUnavailable: they are too few to tell.
Result<Bytes> choose_key_for_load(const std::vector<RequestKeys>& earlier,
                                  const std::vector<RequestKeys>& later);

// The same from the shard's history, which it reads twice, a second apart.
// Errors: also those of a read.
async::Task<Result<Bytes>> find_key_for_writes(ShardClient* reader, ShardHandle shard);
// The same from two seconds of reads of the replica on this node.
// Errors: also those of Host::sample_reads().
async::Task<Result<Bytes>> find_key_for_reads(replication::ReplicaLifecycle* host,
                                              ShardId shard,
                                              std::uint64_t reads_per_second);

// The middle of the replica on this node, by bytes.
// Errors: kOutOfRange: one key holds nearly all of them. Those of Host::measure_shard().
async::Task<Result<Bytes>> find_key_for_size(replication::ReplicaLifecycle* host, ShardId shard);

}  // namespace kvstore::kv

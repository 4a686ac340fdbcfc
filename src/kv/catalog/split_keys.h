// Finds the key at which a shard should split.
#pragma once

#include <vector>

#include "kv/shard/shard_reader.h"

namespace kvstore::kv {

// The keys that one command has changed.
using WrittenKeys = std::vector<Bytes>;

// A key that divides the earlier writes evenly, if it divides the later ones too.
// Errors: kOutOfRange, with the reason why no split would spread these writes.
Result<Bytes> choose_key_for_load(const std::vector<WrittenKeys>& earlier,
                                  const std::vector<WrittenKeys>& later);

// The same from the shard's history, which it reads twice, a second apart.
// Errors: also those of a read.
async::Task<Result<Bytes>> find_key_for_load(ShardReader* reader, ShardHandle shard);

// The middle of the replica on this node, by bytes.
// Errors: kOutOfRange: one key holds nearly all of them. Those of Host::measure_shard().
async::Task<Result<Bytes>> find_key_for_size(replication::Host* host, ShardId shard);

}  // namespace kvstore::kv

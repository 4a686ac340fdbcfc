// Tells the shards of a keyspace for which keys feeds want the changes of elements.
//
// The row recorded/KEYSPACE has the mvcc::RecordedRanges. A write that was not recorded costs a feed
// a copy of its collection, so a delay here never makes a reader wrong.
#pragma once

#include <optional>
#include <string>

#include "env/worker.h"
#include "feeds/base/shared.h"

namespace kvstore::feeds {

// Sets the keyspace's row to the prefixes of its feeds, and `coming`.
void note_recorded(metadata::Transaction& rows,
                   const std::string& keyspace,
                   const std::optional<Bytes>& coming = std::nullopt);

// Logs the row in each shard of the keyspace. Errors: those of a write.
async::Task<Status> apply_recorded(Shared* shared, std::string keyspace);

// Both, for a feed that is about to take its position. It does nothing for other modes.
// Errors: kUnimplemented: the cluster is below version 4. Those of find_feed_keyspace() and a write.
async::Task<Status> start_recording(Shared* shared, const FeedDefinition* feed);

// Applies the rows again after a failure or a restore, and removes prefixes that have no feed.
// Runs on  The leader of the system shard, until `stop`.
async::Task<void> keep_recording(Shared* shared, env::Worker* stop);

}  // namespace kvstore::feeds

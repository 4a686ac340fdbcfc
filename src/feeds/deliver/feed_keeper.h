// Watches the backlog of all feeds: it stores their lag, ends the hold of one that is too far
// behind, and moves quiet ones forward.
#pragma once

#include "env/worker.h"
#include "feeds/base/shared.h"

namespace kvstore::feeds {

// Runs until `stop`, on the leader of the system shard.
async::Task<void> keep_feeds(Shared* shared, env::Worker* stop);

}  // namespace kvstore::feeds

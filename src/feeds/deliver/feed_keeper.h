// Watches the backlog of all feeds: it stores their lag, ends the hold of one that is too far
// behind, and moves quiet ones forward.
#pragma once

#include "feeds/base/shared.h"
#include "feeds/base/signal.h"

namespace kvstore::feeds {

// Runs until `stop`, on the leader of the system shard.
async::Task<void> keep_feeds(Shared* shared, Stop* stop);

}  // namespace kvstore::feeds

// Removes old tombstones and conflicts, and the stamps of keys that are no longer linked.
#pragma once

#include <string>

#include "env/worker.h"
#include "feeds/base/shared.h"

namespace kvstore::feeds {

// One pass over a range. A tombstone stays for the longest `keep_deletes` of its links, and until
// each link that this site owns has sent it (rule 3).
// Errors: those of reads and writes.
async::Task<Status> sweep_stamps(Shared* shared,
                                 std::string keyspace,
                                 security::KeyRange range,
                                 const env::Worker* stop);

// Sweeps the ranges of all links from time to time, and removes the rows of dropped links. Runs
// until `stop`, on the leader of the system shard.
async::Task<void> sweep_links(Shared* shared, env::Worker* stop);

}  // namespace kvstore::feeds

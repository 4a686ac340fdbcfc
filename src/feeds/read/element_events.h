// Turns one revision of a shard into the events of a feed of element changes.
#pragma once

#include <cstdint>
#include <span>
#include <vector>

#include "base/status.h"
#include "feeds/read/event.h"
#include "kv/watch/watch.h"

namespace kvstore::feeds {

// Views the changes from which it was made.
struct RevisionEvents {
    std::vector<Event> events;  // their parts count from 0
    // The last puts of the collections with pages whose changes were not recorded, by key. Their
    // elements have to be read from the past.
    std::vector<Event> replaced;
};

// `changes` has the records of mvcc/programs/element_records.h, as changes of the kind kElements.
// Errors: kCorruption.
Result<RevisionEvents> to_element_events(std::span<const kv::WatchEvent> changes,
                                         std::uint64_t now_ms);

}  // namespace kvstore::feeds

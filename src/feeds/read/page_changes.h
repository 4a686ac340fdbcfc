// Gives the collections of a batch the pages that the batch has changed.
#pragma once

#include <cstddef>

#include "feeds/read/event.h"
#include "kv/watch/watch.h"

namespace kvstore::feeds {

// Sets Event::pages for the events of `batch`, which are those of `delivery` from `first` on. The
// last event of a key gets its pages.
// Returns: whether a collection is left without, because its pages were staged before the batch.
bool add_page_changes(const kv::WatchBatch& batch, std::size_t first, Delivery& delivery);

}  // namespace kvstore::feeds

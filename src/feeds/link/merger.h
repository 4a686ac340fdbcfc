// Applies a chunk from another site.
#pragma once

#include <vector>

#include "feeds/base/shared.h"
#include "feeds/link/protocol.h"

namespace kvstore::feeds {

// It may be repeated. A chunk of a copy also removes or replaces the records of its range that the
// sites had exchanged before, and of which the sender has nothing as new (rule 7).
//
// Returns: for a two-way link, the tombstones against which rows have lost (rule 5).
// Errors:  kOutOfRange: a stamp is too far ahead of this site's clock; nothing was done.
//          kInvalidArgument: a key is outside the link. Those of a write.
// Runs on  The main core.
async::Task<Result<std::vector<LinkRow>>> merge_chunk(Shared* shared,
                                                      const LinkRecord* link,
                                                      const Chunk* chunk);

}  // namespace kvstore::feeds

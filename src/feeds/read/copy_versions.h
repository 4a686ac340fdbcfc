// Gives the copy of a reset feed a version above the feed's earlier events, and below its later ones.
//
// A restored record has the version of its old write, so readers would take it for a repeat.
// docs/adr/0107-restores-with-readers-and-links.md has the reasons.
#pragma once

#include <vector>

#include "feeds/read/reader.h"

namespace kvstore::feeds {

// The position of a feed that is reset. From cluster version 4 on, it has the versions of the copy.
// `earlier` is the feed's last position, or null.
// Errors: those of start_position(), and of a write.
async::Task<Result<FeedPosition>> reset_position(kv::Kv* kv,
                                                 FeedDefinition definition,
                                                 const FeedPosition* earlier);

// Replaces the versions of events that were read at `position`. `is_copy`: they are of its copy.
void raise_versions(const FeedPosition& position, bool is_copy, std::vector<Event>& events);

}  // namespace kvstore::feeds

// The receiving side of an ordered link.
//
// Runs on  The main core.
#pragma once

#include "feeds/base/shared.h"
#include "feeds/link/protocol.h"

namespace kvstore::feeds {

// Returns: a blank one if there is none. It may be that of an earlier link with the same prefix.
// Errors:  those of a read.
async::Task<Result<CopyCursor>> read_cursor(kv::Kv* kv,
                                            const LinkRecord* link,
                                            kv::Consistency consistency);
// Returns: nullopt: the link is not an ordered copy, or its cursor cannot be read now.
async::Task<std::optional<CopyStatus>> read_copy_status(kv::Kv* kv,
                                                        const LinkRecord* link,
                                                        kv::Consistency consistency);

// The ordered copies through which the keys of a link come to this site, as in a chain.
struct Upstream {
    static constexpr std::uint64_t kNone = 2;

    // Odd, and different after each time that one of them was not consistent. 0: one is not now.
    std::uint64_t id = kNone;
    std::uint64_t source_ms = UINT64_MAX;  // the oldest
};
// Errors: those of a read.
async::Task<Result<Upstream>> read_upstream(kv::Kv* kv, const LinkDefinition* link);

// Applies a chunk and its cursor in one transaction. It may be repeated. A chunk of a first copy
// also deletes the other keys of its range.
//
// Requires: the chunk has an order, and its keys are within the link.
// Suspends: also until the chunk before it is applied, on any node.
// Errors:   kCompacted: it does not fit the copy, so the link must rejoin. kUnavailable: its turn
//           has not come. Those of a write.
async::Task<Status> apply_in_order(Shared* shared,
                                   const LinkRecord* link,
                                   kv::KeyspaceHandle keyspace,
                                   const Chunk* chunk);

}  // namespace kvstore::feeds

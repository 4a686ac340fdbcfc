// The first step of an erasure, which the simulator also drives.
#pragma once

#include <cstdint>
#include <vector>

#include "feeds/deliver/impact.h"
#include "kv/kv.h"

namespace kvstore::feeds {
class Service;
}  // namespace kvstore::feeds

namespace kvstore::admin {

struct Erased {
    std::uint64_t key_count = 0;
    kv::Position position;  // up to which the nodes then rewrite their files
    std::vector<feeds::Breakage> breakages{};
};

// The feeds and links that an erasure waits for.
struct ErasedReaders {
    feeds::Service* feeds = nullptr;
    replication::LateReaders late = replication::LateReaders::kBreak;
};

// Deletes the range, and drops the history of the shards that hold it. Checks no permission.
// Errors: those of kv::Writes::delete_range(); kUnimplemented: the cluster version is below 2.
//         kConflict: with LateReaders::kFail; the keys are deleted, and the history is kept.
async::Task<Result<Erased>> erase_range(kv::Kv* kv,
                                        kv::CallContext context,
                                        kv::KeyspaceHandle keyspace,
                                        Bytes from,
                                        Bytes to,
                                        ErasedReaders readers = {});

}  // namespace kvstore::admin

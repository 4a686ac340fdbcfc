// A kv::ReadBatch that takes only keys which the caller may read.
#pragma once

#include <cstddef>
#include <span>

#include "access/access.h"
#include "base/bytes.h"
#include "base/status.h"
#include "kv/data/read_batch.h"

namespace kvstore::access {

// Keys are authorized when they are added. `verb` is kRead, or kList, which omits the values.
// The caller samples and times its reads itself (Access::activity(), Access::note_cache_read()).
//
// Lifetime  As kv::ReadBatch. Access::begin_reads() begins it.
// Runs on   The core of its Access.
class ReadBatch : private kv::ReadBatch {
public:
    // Adds one read for each of the first keys that are permitted and need no audit record.
    // Returns: how many. Pass the next key to add_together(), which audits it or reports the error.
    [[nodiscard]] std::size_t add_each(std::span<const ByteView> keys, Verb verb = Verb::kRead);
    // Adds one read of at least one key.
    // Errors: those of Authorizer; kInvalidArgument: a reserved key. Nothing is added then.
    Status add_together(std::span<const ByteView> keys, Verb verb = Verb::kRead);

    using kv::ReadBatch::advance;
    using kv::ReadBatch::catch_up;
    using kv::ReadBatch::clear;
    using kv::ReadBatch::held_bytes;
    using kv::ReadBatch::is_done;
    using kv::ReadBatch::is_waiting;
    using kv::ReadBatch::keep;
    using kv::ReadBatch::key;
    using kv::ReadBatch::keyspace;
    using kv::ReadBatch::peek;
    using kv::ReadBatch::shard;

private:
    friend class Access;

    Access* access_ = nullptr;
    const kv::CallContext* context_ = nullptr;  // valid while keys are added
};

inline void Access::begin_reads(ReadBatch& batch,
                                const kv::CallContext& context,
                                const kv::KeyspaceHandle& keyspace,
                                const kv::ReadOptions& options) {
    batch.access_ = this;
    batch.context_ = &context;
    batch.begin(reads_, context, keyspace, options);
}

}  // namespace kvstore::access

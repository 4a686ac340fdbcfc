// Which nodes serve a key, as far as a caller may know.
#pragma once

#include <optional>
#include <vector>

#include "access/access.h"
#include "base/bytes.h"
#include "base/id.h"
#include "security/permissions.h"

namespace kvstore::access {

// What this node believes, which may be out of date.
struct ShardLocation {
    security::KeyRange range;  // all or part of the shard; it contains the key
    NodeId self;
    NodeId leader;  // 0: unknown
    std::vector<NodeId> voters;
    // The keyspace has too few shards for every node to lead one.
    bool has_few_shards = false;
};

// Lifetime  The Access outlives it.
// Runs on   The core of the Access.
class ShardLocator {
public:
    explicit ShardLocator(Access& access) : access_(access) {}

    // A shard's bounds derive from stored keys. A caller who may not list the shards therefore
    // gets only a part of the range in which it may list every key. Nothing is audited.
    // Returns: nullopt if no such part has `key`, on a lone node, and for a keyspace without leaders.
    [[nodiscard]] std::optional<ShardLocation> locate(const kv::CallContext& context,
                                                      const kv::Keyspace& keyspace,
                                                      ByteView key);

private:
    Access& access_;
};

}  // namespace kvstore::access

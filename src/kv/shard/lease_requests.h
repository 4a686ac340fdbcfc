// Requests for the leases of one shard. They need level 2.
#pragma once

#include <cstddef>
#include <optional>
#include <vector>

#include "kv/shard/shard_call.h"
#include "kv/types/keyspace.h"
#include "kv/types/lease.h"

namespace kvstore::kv {

struct GetLease {
    using Response = std::optional<LeaseInfo>;  // if this shard owns it, and it is alive
    async::Task<Status> run(LocalRead* here, Response* response) const;

    LeaseId lease = 0;
};

struct ListLeases {
    using Response = std::vector<LeaseInfo>;  // one page
    async::Task<Status> run(LocalRead* here, Response* response) const;

    LeaseId after = 0;
};

// Errors: kLocked: a prepared transaction attaches a key to the lease.
struct ListLeasedKeys {
    struct Response {
        Revision revision{};
        std::vector<Bytes> keys{};  // one page
    };
    async::Task<Status> run(LocalRead* here, Response* response) const;

    LeaseId lease = 0;
    Bytes from{};
    bool is_for_delete = false;  // limits the page by count_deletable(); version 0.2.0 ignores it
};

// Every replica holds the records of a command in memory, copies them to the history, and applies
// the command again at a start. So their size is bounded, and not only their number.
//
// Returns:  how many of the first keys fit into one command; at least one, if there are any.
// Requires: the replica is on this core.
// Errors:   those of a read; of check_is_here().
async::Task<Result<std::size_t>> count_deletable(ShardHandle shard, const std::vector<Bytes>* keys);

}  // namespace kvstore::kv

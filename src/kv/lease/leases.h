// Leases: a time to live that many keys share, and that its holder renews.
//
// A put ties its key to one by mvcc::Operation::lease; it must not name an end too. When the lease
// ends its keys are deleted, never early and at most a second late. A lease belongs to one keyspace.
//
// Errors of all: those of Writes::execute(); kUnimplemented: the cluster is below level 2.
#pragma once

#include <cstdint>
#include <vector>

#include "kv/context/jobs.h"
#include "kv/shard/shard_client.h"
#include "kv/types/lease.h"

namespace kvstore::kv {

// The calls of clients, and the jobs that end leases. The leases themselves are in shards' ledgers.
//
// Lifetime  Owned by its Kv.
// Runs on   One core.
class Leases {
public:
    explicit Leases(ShardClient& reader)
        : core_(reader.core()), reader_(reader), jobs_(core_.gate()) {}

    // `wanted` is the id to use; 0: a random one.
    // Errors: kInvalidArgument: `ttl_ms` is out of bounds. kOverloaded: too many leases.
    //         kAlreadyExists: a lease has that id.
    async::Task<Result<LeaseId>> grant(CallContext context,
                                       KeyspaceHandle keyspace,
                                       std::uint64_t ttl_ms,
                                       LeaseId wanted = 0,
                                       Outages outages = Outages::kCount);

    // Restarts the time of each. It takes no request id, since repeating it does no harm.
    // Returns: for each its time to live in ms; 0: it has ended.
    async::Task<Result<std::vector<std::uint64_t>>> keep(CallContext context,
                                                         KeyspaceHandle keyspace,
                                                         std::vector<LeaseId> leases,
                                                         Outages outages = Outages::kCount);

    // Ends it, and deletes its keys before it returns. Errors: kNoLease.
    async::Task<Status> revoke(CallContext context, KeyspaceHandle keyspace, LeaseId lease);

    // Errors: kNoLease.
    async::Task<Result<LeaseInfo>> describe(CallContext context,
                                            KeyspaceHandle keyspace,
                                            LeaseId lease);

    // A page of its keys, in order, from `from` on. Empty: there are no more.
    async::Task<Result<std::vector<Bytes>>> list_keys(CallContext context,
                                                      KeyspaceHandle keyspace,
                                                      LeaseId lease,
                                                      Bytes from);

    // A page of those that are alive, in order, with ids above `after`. Empty: there are no more.
    async::Task<Result<std::vector<LeaseInfo>>> list(CallContext context,
                                                     KeyspaceHandle keyspace,
                                                     LeaseId after);

    // Asks the owner shards of the leases that puts in other shards name, and marks the puts whose
    // lease is alive (mvcc::kLeaseWasChecked). The others are left to their shards, which refuse them.
    // Errors: kInvalidArgument: a put names an expiry too. Those of a read.
    async::Task<Status> check_puts(KeyspaceHandle keyspace,
                                   std::vector<mvcc::Operation>* operations,
                                   async::Deadline deadline);

    // Starts jobs that delete the keys of leases that have ended, here or in their owner shard.
    // Requires: the shard's replica is on this core.
    void tend(const ShardHandle& shard);

private:
    CoreContext& core_;
    ShardClient& reader_;
    Jobs jobs_;
};

}  // namespace kvstore::kv

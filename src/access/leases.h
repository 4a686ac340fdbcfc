// The lease calls of kv, authorized by the keys that are attached to each lease.
#pragma once

#include <cstdint>
#include <set>
#include <vector>

#include "access/authorizer.h"
#include "kv/lease/leases.h"

namespace kvstore::access {

// Errors   Those of kv::Leases and of Authorizer.
// Runs on  One core.
class Leases {
public:
    Leases(kv::Leases& leases, Authorizer& authorizer) : leases_(leases), authorizer_(authorizer) {}

    async::Task<Result<kv::LeaseId>> grant(kv::CallContext context,
                                           kv::KeyspaceHandle keyspace,
                                           std::uint64_t ttl_ms,
                                           kv::LeaseId wanted = 0,
                                           kv::Outages outages = kv::Outages::kCount);
    async::Task<Result<std::vector<std::uint64_t>>> keep(kv::CallContext context,
                                                         kv::KeyspaceHandle keyspace,
                                                         std::vector<kv::LeaseId> leases,
                                                         kv::Outages outages = kv::Outages::kCount);
    async::Task<Status> revoke(kv::CallContext context,
                               kv::KeyspaceHandle keyspace,
                               kv::LeaseId lease);
    async::Task<Result<kv::LeaseInfo>> describe(kv::CallContext context,
                                                kv::KeyspaceHandle keyspace,
                                                kv::LeaseId lease);
    async::Task<Result<std::vector<Bytes>>> list_keys(kv::CallContext context,
                                                      kv::KeyspaceHandle keyspace,
                                                      kv::LeaseId lease,
                                                      Bytes from);
    async::Task<Result<std::vector<kv::LeaseInfo>>> list(kv::CallContext context,
                                                         kv::KeyspaceHandle keyspace,
                                                         kv::LeaseId after);

    // As Authorizer::authorize(), for a command whose puts may name leases.
    async::Task<Status> authorize(const kv::CallContext* context,
                                  kv::KeyspaceHandle keyspace,
                                  const mvcc::Command* command);

private:
    // The caller has `verb` on every key that is attached to one of the leases.
    async::Task<Status> check_all_keys(const kv::CallContext* context,
                                       kv::KeyspaceHandle keyspace,
                                       Verb verb,
                                       std::set<kv::LeaseId> leases);
    // The caller may write one of the lease's keys, or the lease has none.
    async::Task<Status> check_one_key(const kv::CallContext* context,
                                      kv::KeyspaceHandle keyspace,
                                      kv::LeaseId lease);

    kv::Leases& leases_;
    Authorizer& authorizer_;
};

}  // namespace kvstore::access

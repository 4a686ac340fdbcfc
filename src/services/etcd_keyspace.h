// The keyspace that serves the etcd API, and the calls on it that only that API has.
#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "access/access.h"
#include "kv/shard/replica_requests.h"

namespace kvstore::services {

using security::Verb;

// The coroutines with a context need is_admitted(), and have the errors of Authorizer.
//
// Lifetime  The Access outlives it.
// Runs on   The core of that Access.
class EtcdKeyspace {
public:
    explicit EtcdKeyspace(access::Access& access);

    // The caller has `observe`, `operate`, or some permission in the keyspace. Access to keys and
    // leases is checked separately.
    [[nodiscard]] bool is_admitted(const kv::CallContext& context, std::string_view keyspace);

    // Null: this core knows none that can serve.
    [[nodiscard]] const kv::KeyspaceHandle& find();
    // Creates it if there is none. `wanted` is as for Authorizer::check_keyspace().
    // Errors: those of Catalog::ensure_etcd_keyspace() and of check_may_serve_etcd().
    async::Task<Result<kv::KeyspaceHandle>> ensure(kv::CallContext context, Verb wanted);

    // At the consistency of `context`. Errors: those of a read.
    async::Task<Result<kv::ReplicaStatus>> load_status(kv::CallContext context,
                                                       kv::KeyspaceHandle keyspace);
    // Adds a revision that etcd clients do not see, if the keyspace is still at `newest`.
    // Errors: those of a write.
    async::Task<Status> add_revision(kv::CallContext context,
                                     kv::KeyspaceHandle keyspace,
                                     Revision newest);
    // Errors: kConflict: an import is going to replace the keyspace that find() gave.
    [[nodiscard]] Status check_no_import() const;
    // Raises ReplicaStatus::read_floor. It needs `write` on all keys.
    // Returns: the shard's revision. Errors: kCompacted, kFutureRevision; those of a write.
    async::Task<Result<Revision>> limit_reads(kv::CallContext context,
                                              kv::KeyspaceHandle keyspace,
                                              Revision floor);

    // These show no key and no value.
    [[nodiscard]] std::shared_ptr<const cluster::ClusterView> cluster() { return kv_.view(); }
    [[nodiscard]] NodeId self() const { return kv_.self(); }
    // Whether clients see the node as a voter. The API survives the loss of a minority of those.
    [[nodiscard]] bool is_voter(const kv::Keyspace& keyspace, NodeId node);
    // Reads the keyspace's status for a health probe. If there is no keyspace, it creates none,
    // but a linearizable probe checks that a call could.
    // Errors: those of a read, and of ensure().
    async::Task<Status> probe(kv::Consistency level, async::Deadline deadline);
    // Whether this node refuses writes because its disk or memory is full. `keyspace` may be null.
    async::Task<bool> lacks_space(kv::KeyspaceHandle keyspace);

private:
    Status check_admitted(const kv::CallContext& context, std::string_view keyspace, Verb wanted);

    access::Access& access_;
    kv::Kv& kv_;  // unchecked, since probes and metrics have no caller
    kv::KeyspaceHandle found_;
    std::string import_name_;
};

}  // namespace kvstore::services

// The store as one core uses it: the parts of this module, put together. Front ends come through
// the module `access`.
#pragma once

#include <cstdint>
#include <memory>
#include <vector>

#include "kv/catalog/catalog.h"
#include "kv/catalog/restores.h"
#include "kv/context/core_context.h"
#include "kv/cores/catalog_broadcast.h"
#include "kv/data/reads.h"
#include "kv/data/writes.h"
#include "kv/lease/leases.h"
#include "kv/past/read_point.h"
#include "kv/programs/programs.h"
#include "kv/quorum/leaderless.h"
#include "kv/shard/admission.h"
#include "kv/shard/proposer.h"
#include "kv/shard/shard_client.h"
#include "kv/tables/index_builder.h"
#include "kv/txn/snapshot.h"
#include "kv/txn/transactions.h"
#include "kv/types/keyspace.h"
#include "kv/types/options.h"
#include "kv/watch/watch.h"
#include "replication/quorum/usage.h"

namespace kvstore::kv {

class ForwardedReadServer;

// Of a replica on this node.
struct KeyspaceStatistics {
    KeyspaceInfo info;
    replication::ShardStatistics shard;
};

// Lifetime  The home core's is owned by the node, and owns those of the worker cores. stop() before
//           destruction.
// Runs on   One core. Every core has one.
class Kv final : public CoreContext,
                 private replication::AskServer,
                 private replication::ShardPolicy {
    // Only open() can create one.
    struct Key {
        explicit Key() = default;
    };

public:
    using Options = kv::Options;

    // Opens the catalogue over `host` (which outlives it) and removes shards that no keyspace
    // refers to. A single node creates `default` where it does not exist; in a cluster that has no
    // records yet, Catalog::bootstrap() does.
    // Errors: kInvalidArgument (limits that no command could keep), kCorruption (a record, or a
    //         shard that is missing, or a catalogue that is empty), kIoError, kDiskFull.
    static async::Task<Result<std::unique_ptr<Kv>>> open(env::Env* env,
                                                         replication::Host* host,
                                                         Options options);
    Kv(Key key, env::Env& env, replication::Host& host, Options options);
    Kv(Key key, env::Env& env, Kv& home, replication::CoreShards& shards);
    Kv(const Kv&) = delete;
    Kv& operator=(const Kv&) = delete;
    virtual ~Kv();

    [[nodiscard]] Admission& admission() { return admission_; }
    [[nodiscard]] ShardClient& shard_client() { return reader_; }
    [[nodiscard]] Reads& reads() { return reads_; }
    [[nodiscard]] Writes& writes() { return writes_; }
    [[nodiscard]] Programs& programs() { return programs_; }
    [[nodiscard]] Transactions& transactions() { return transactions_; }
    [[nodiscard]] Snapshots& snapshots() { return snapshots_; }
    [[nodiscard]] Watches& watches() { return watches_; }
    [[nodiscard]] Leases& leases() { return leases_; }
    [[nodiscard]] Past& past() { return past_; }

    // What this node holds of a quorum keyspace; all zero for a strong one. The figures of other
    // cores are up to a second old, until they are refreshed here and on the home core.
    [[nodiscard]] replication::slices::Usage ring_usage(ShardId keyspace);
    async::Task<void> refresh_ring_usages();

    // Only the home core may call into it.
    [[nodiscard]] Kv& home() { return home_; }
    // Any core may ask, but only `core` may use the result.
    [[nodiscard]] Kv& of(env::CoreId core) {
        return core == env::kHomeCore ? home_ : *home_.workers_[core.value() - 1];
    }

    // ---- for the home core ----

    [[nodiscard]] Catalog& catalog() {
        KVSTORE_ASSERT(is_home());
        return *catalog_;
    }
    [[nodiscard]] Restores& restores() {
        KVSTORE_ASSERT(is_home());
        return *restores_;
    }
    [[nodiscard]] std::vector<KeyspaceStatistics> statistics();
    // Refuses all calls with `why`, which has no effect, and retires the replicas: the node has left.
    void exclude(Status why);
    // Refuses new work on all cores with kUnavailable, and waits for the coroutines under way.
    async::Task<void> stop();

private:
    void start_forwarding();
    void start_workers(replication::Spread& spread);
    async::Task<void> stop_worker();
    void publish();
    // As ReshardNotices::Drain, for all cores and for this one.
    async::Task<Status> drain(ShardId shard);
    async::Task<Status> drain_here(ShardId shard);

    void on_ask(ShardId shard, rpc::Received request, rpc::Responder responder) override;
    void on_reads(const rpc::Received& reads, rpc::Responder responder) override;
    void tend_ledger(ShardId id) override;
    Revision compaction_limit(ShardId id, std::uint64_t bytes, Revision expired) override;
    replication::ProgramSite program_site(ShardId id) override;
    mvcc::CacheOptions cache_options(ShardId id) override;
    std::optional<Compression> find_compression(
        const replication::ShardDescription& description) override;

    Kv& home_;
    // Before reads_, whose batches refer to them.
    std::unique_ptr<ReadForwarder> read_forwarder_;
    std::unique_ptr<ForwardedReadServer> forwarded_read_server_;
    Admission admission_{*this, is_home() ? nullptr : &home_.admission_};
    Proposer proposer_{*this, admission_};
    ShardClient reader_{proposer_, is_home() ? nullptr : &home_.reader_};
    Leaderless leaderless_{*this, admission_};
    Leases leases_{reader_};
    Transactions transactions_{reader_, leases_};
    Snapshots snapshots_{reader_};
    Reads reads_{reader_, leaderless_};
    Writes writes_{transactions_, leaderless_};
    Programs programs_{reader_, reads_, writes_, is_home() ? nullptr : &home_.programs_};
    Watches watches_{reader_, snapshots_};
    Past past_{reader_};
    IndexBuilder index_builder_{proposer_};
    Jobs pin_jobs_{gate()};

    // Empty on a worker core.
    std::unique_ptr<Catalog> catalog_;
    std::unique_ptr<Restores> restores_;
    std::vector<std::unique_ptr<Kv>> workers_;     // of core 1, 2, ...
    std::unique_ptr<CatalogBroadcast> broadcast_;  // while there are workers
};

}  // namespace kvstore::kv

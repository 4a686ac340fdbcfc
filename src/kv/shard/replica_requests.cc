#include "kv/shard/replica_requests.h"

#include <algorithm>

#include "kv/shard/local_read.h"
#include "mvcc/ledger/ledger.h"
#include "replication/local_group.h"

namespace kvstore::kv {

async::Task<Status> GetRevisions::run(LocalRead* here, Response* response) {
    replication::LocalReplica& replica = here->replica();
    response->revision = replica.revision();
    response->compacted = replica.facts().compacted_revision;
    response->has_write_locks = replica.ledger()->parts.locks().has_writes();
    co_return Status();
}

async::Task<Status> GetReplicaStatus::run(LocalRead* here, Response* response) {
    replication::Host& host = here->core().own_host();
    const ShardId shard = here->shard()->id();
    auto* const group = dynamic_cast<replication::LocalGroup*>(host.find_group(shard));
    if (group == nullptr || group->gate().is_closing()) {
        co_return Status(Code::kUnavailable, "this node does not serve the shard now");
    }
    mvcc::Shard& replica = group->shard();
    const replication::ReplicaStanding standing = host.standing(shard);
    const storage::EngineStatistics engine = replica.engine().statistics();
    *response = {.revision = replica.state().revision,
                 .compacted = replica.state().compacted_revision,
                 .retained = replica.retained_from(),
                 .read_floor = replica.ledger().read_floor,
                 .term = standing.term,
                 .leader = standing.leader,
                 .applied = replica.applied_index(),
                 .stored_bytes = std::max(engine.disk_bytes, engine.memory_bytes)};
    co_return Status();
}

async::Task<Status> GetLeaderDate::run(LocalRead* here, Response* response) {
    KVSTORE_CO_TRY_OK(co_await here->shard()->group().read_barrier(here->context().deadline));
    KVSTORE_CO_TRY_OK(here->shard()->check_not_gone());
    if (!here->core().own_host().standing(here->shard()->id()).is_leader) {
        co_return Status(Code::kUnavailable, "this node does not lead the shard any more");
    }
    *response = here->replica().now_ms() - static_cast<std::uint64_t>(here->replica().ahead_ms());
    co_return Status();
}

}  // namespace kvstore::kv

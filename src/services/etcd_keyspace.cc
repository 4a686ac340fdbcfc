#include "services/etcd_keyspace.h"

#include <algorithm>
#include <utility>

#include "access/kv_handle.h"
#include "kv/shard/replica_requests.h"
#include "mvcc/internal_operations.h"
#include "services/etcd_import.h"

namespace kvstore::services {
namespace {

// A restore can put any keyspace under the name.
Status check_can_serve(const kv::Keyspace& keyspace, Level level) {
    KVSTORE_TRY_OK(keyspace.check_not_dropped());
    return kv::check_may_serve_etcd(keyspace.info(), keyspace.shards().size(), level);
}

kv::KeyspaceHandle find_chosen(kv::Kv& kv) {
    for (const auto& [name, keyspace] : kv.keyspaces().by_name()) {
        if (keyspace->info().options.serves_etcd) {
            return keyspace;
        }
    }
    return nullptr;
}

async::Task<bool> is_log_full(kv::Kv* home) {
    co_return home->host().log_health().code() == Code::kDiskFull;
}

async::Task<Result<kv::ReplicaStatus>> read_status(kv::Kv* kv,
                                                   const kv::CallContext* context,
                                                   kv::KeyspaceHandle keyspace) {
    const kv::Inside inside = kv->enter();
    KVSTORE_CO_TRY_OK(inside.status());
    KVSTORE_CO_TRY_OK(keyspace->check_not_dropped());
    co_return co_await kv->shard_client().read(
        *context, keyspace->shards().front(), kv::GetReplicaStatus());
}

}  // namespace

EtcdKeyspace::EtcdKeyspace(access::Access& access)
    : access_(access), kv_(*access.unchecked_kv().kv) {}

bool EtcdKeyspace::is_admitted(const kv::CallContext& context, std::string_view keyspace) {
    return access_.authorizer().may_know(context, keyspace) ||
           access_.authorizer().may(context, Verb::kOperate);
}

Status EtcdKeyspace::check_admitted(const kv::CallContext& context,
                                    std::string_view keyspace,
                                    Verb wanted) {
    return is_admitted(context, keyspace)
               ? Status()
               : access_.authorizer().check_keyspace(context, keyspace, wanted);
}

const kv::KeyspaceHandle& EtcdKeyspace::find() {
    if (found_ == nullptr || found_->is_dropped() || !found_->info().options.serves_etcd) {
        found_ = find_chosen(kv_);
        if (found_ != nullptr && !check_can_serve(*found_, kv_.level()).ok()) {
            found_ = nullptr;
        }
        import_name_ = found_ != nullptr ? EtcdImport::staged_name_of(found_->info().name) : "";
    }
    return found_;
}

Status EtcdKeyspace::check_no_import() const {
    return kv_.keyspaces().find(import_name_) == nullptr
               ? Status()
               : Status(Code::kConflict,
                        "an import is going to replace all keys; wait for its end. If it has "
                        "failed, run `kvstore keyspace drop " +
                            import_name_ + "`");
}

async::Task<Result<kv::KeyspaceHandle>> EtcdKeyspace::ensure(kv::CallContext context, Verb wanted) {
    kv::KeyspaceHandle chosen = find_chosen(kv_);
    const std::string name(chosen != nullptr ? chosen->info().name : kv::kEtcdKeyspaceName);
    KVSTORE_CO_TRY_OK(check_admitted(context, name, wanted));
    if (chosen == nullptr) {
        auto ensuring = kv_.home().catalog().ensure_etcd_keyspace(context.deadline);
        const Status ensured =
            co_await env::on_core(&kv_.env(), env::kHomeCore, std::move(ensuring));
        // Creating it again does no harm, and the caller's request has not begun.
        KVSTORE_CO_TRY_OK(ensured.ok() ? Status()
                                       : Status(ensured.code(), std::string(ensured.message())));
        chosen = find_chosen(kv_);
    }
    if (chosen == nullptr) {
        co_return Status(Code::kUnavailable, "this node does not know the etcd keyspace yet");
    }
    KVSTORE_CO_TRY_OK(check_can_serve(*chosen, kv_.level()));
    co_return chosen;
}

async::Task<Result<kv::ReplicaStatus>> EtcdKeyspace::load_status(kv::CallContext context,
                                                                 kv::KeyspaceHandle keyspace) {
    KVSTORE_CO_TRY_OK(check_admitted(context, keyspace->info().name, Verb::kRead));
    co_return co_await read_status(&kv_, &context, std::move(keyspace));
}

bool EtcdKeyspace::is_voter(const kv::Keyspace& keyspace, NodeId node) {
    const std::shared_ptr<const cluster::ClusterView> view = kv_.view();
    const cluster::ShardRecord* const shard = view->map->find(keyspace.info().shard);
    const cluster::ShardRecord* const system = view->map->find(cluster::kSystemShardId);
    if (shard == nullptr || system == nullptr) {
        return false;
    }
    std::vector<NodeId> nodes = shard->voters;
    // Logins also need a majority of the system shard.
    if (access_.is_guarded() && nodes.size() > system->voters.size()) {
        std::ranges::partition(nodes, [system](NodeId voter) {
            return std::ranges::binary_search(system->voters, voter);
        });
        nodes.resize(system->voters.size());
    }
    return std::ranges::find(nodes, node) != nodes.end();
}

async::Task<Status> EtcdKeyspace::probe(kv::Consistency level, async::Deadline deadline) {
    const bool is_linearizable = level == kv::Consistency::kLinearizable;
    if (is_linearizable && find() == nullptr) {
        KVSTORE_CO_TRY_OK(co_await kv_.keyspaces().refresh(deadline));
    }
    if (find() != nullptr) {
        const kv::CallContext context{.deadline = deadline, .consistency = level};
        const auto read = co_await read_status(&kv_, &context, found_);
        co_return read.status();
    }
    if (!is_linearizable) {
        co_return Status();
    }
    if (find_chosen(kv_) != nullptr || kv_.keyspaces().find(kv::kEtcdKeyspaceName) != nullptr) {
        co_return Status(Code::kConflict, "no keyspace serves the etcd API");
    }
    const kv::KeyspaceInfo planned{.name = std::string(kv::kEtcdKeyspaceName),
                                   .options = kv::defaults_for_etcd(kv_.options()),
                                   .shard = {}};
    co_return kv::check_may_serve_etcd(planned, 1, kv_.level());
}

// A revision needs a change, or watches and backups would see a gap. etcd has no empty key.
async::Task<Status> EtcdKeyspace::add_revision(kv::CallContext context,
                                               kv::KeyspaceHandle keyspace,
                                               Revision newest) {
    KVSTORE_CO_TRY_OK(check_admitted(context, keyspace->info().name, Verb::kRead));
    const mvcc::Command first{
        .conditions = {{.condition = {.kind = mvcc::ConditionKind::kShardRevision,
                                      .revision = newest}},
                       {.condition = {.kind = mvcc::ConditionKind::kAbsent}}},
        .operations = {{.kind = mvcc::OperationKind::kPut},
                       {.kind = mvcc::OperationKind::kDelete}}};
    const auto done =
        co_await kv_.writes().execute(std::move(context), std::move(keyspace), &first);
    // It may be repeated, and the caller's request has not begun.
    co_return done.ok() ? Status()
                        : Status(done.status().code(), std::string(done.status().message()));
}

async::Task<Result<Revision>> EtcdKeyspace::limit_reads(kv::CallContext context,
                                                        kv::KeyspaceHandle keyspace,
                                                        Revision floor) {
    KVSTORE_CO_TRY_OK(
        access_.authorizer().authorize(context, *keyspace, Verb::kWrite, security::KeyRange()));
    const mvcc::Command command{.operations = {mvcc::limit_reads(floor)}};
    KVSTORE_CO_TRY(
        const kv::CommandOutcome outcome,
        co_await kv_.writes().execute(std::move(context), std::move(keyspace), &command));
    if (const Code code = outcome.operations.at(0).code; code != Code::kOk) {
        co_return Status(code, "the revision is compacted already, or does not exist yet");
    }
    co_return outcome.revision;
}

async::Task<bool> EtcdKeyspace::lacks_space(kv::KeyspaceHandle keyspace) {
    if (keyspace != nullptr && !kv_.admission().check_room(*keyspace).ok()) {
        co_return true;
    }
    co_return co_await env::on_core(&kv_.env(), env::kHomeCore, is_log_full(&kv_.home()));
}

}  // namespace kvstore::services

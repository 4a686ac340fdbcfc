#include "server/recovery.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "cluster/meeting.h"
#include "kv/catalog/system_store.h"
#include "kv/types/keyspace_record.h"
#include "replication/host/local_host.h"
#include "replication/quorum/slice_host.h"
#include "replication/quorum/slice_id.h"
#include "replication/replica/awaited_proposal.h"
#include "replication/shard_folder.h"
#include "rpc/transport.h"
#include "server/members_file.h"
#include "server/start_hold.h"
#include "storage/wal/wal.h"

namespace kvstore::server {
namespace {

using cluster::ClusterView;
using cluster::NodeRecord;
using replication::LocalHost;
// A row without a value is deleted.
using RowChanges = std::vector<std::pair<Bytes, std::optional<Bytes>>>;

constexpr Duration kMemberTimeout = std::chrono::seconds(2);

replication::HostOptions offline_options(const DataDirectory& directory) {
    replication::HostOptions options;
    options.self = directory.number;
    options.directory_level = directory.level;
    options.has_others = true;  // one damaged replica must not keep the rest closed
    return options;
}

Result<std::shared_ptr<const ClusterView>> read_records(LocalHost& host) {
    metadata::SystemRows rows;
    if (replication::Group* const system = host.find_group(kv::kSystemShard)) {
        KVSTORE_TRY(rows, kv::read_system_rows(*system));
    }
    return ClusterView::build(std::move(rows));
}

// ---- the survey ----

// A host would give up every replica over a log that it cannot read.
async::Task<Status> check_log_is_readable(env::Env* env) {
    const auto log = co_await storage::verify_wal(env, "wal");
    if (log.ok() && log->segment_count > 0) {
        co_return Status();
    }
    co_return Status(Code::kCorruption,
                     "the log (wal/) cannot be read: " +
                         std::string(log.ok() ? "it is empty" : log.status().message()) +
                         "; recover another node, or a copy of a data directory");
}

void add_others(const ClusterView& view, NodeId self, std::vector<NodeRecord>& others) {
    for (const NodeRecord& node : view.metadata.nodes) {
        const bool is_listed = std::ranges::any_of(others, [&node](const NodeRecord& other) {
            return other.id == node.id && other.peer_address == node.peer_address;
        });
        if (node.id != self && cluster::is_member(node.state) && !is_listed) {
            others.push_back(node);
        }
    }
}

async::Task<bool> is_cluster_of_one(env::Disk* disk, const DataDirectory* directory) {
    const Status unheld = co_await check_no_hold(disk);
    const auto noted = co_await read_members(disk);
    if (!unheld.ok() || !noted.ok() || !noted->has_value()) {
        co_return false;
    }
    const auto members = ClusterView::build((*noted)->rows);
    std::vector<NodeRecord> others;
    if (members.ok()) {
        add_others(**members, directory->number, others);
    }
    co_return members.ok() && others.empty();
}

async::Task<Result<RecoverySurvey>> survey_host(env::Env* env,
                                                const DataDirectory* directory,
                                                LocalHost* host) {
    RecoverySurvey survey;
    survey.is_needed = true;
    KVSTORE_CO_TRY(survey.held, co_await replication::list_held_replicas(env, host));
    survey.damaged = host->damaged();
    KVSTORE_CO_TRY(const auto known, read_records(*host));
    survey.has_records = !known->metadata.shards.empty();
    std::vector<HeldRing> rings;
    for (const auto& [id, held] : host->slices().held_rings()) {
        rings.push_back(
            {.keyspace = held.first, .ring = held.second, .usage = host->slices().usage(id)});
    }
    survey.plan = plan_recovery(*directory, *known, survey.held, rings);
    survey.breakages = feeds::list_breakages(metadata::Transaction(known->rows),
                                             {.kind = feeds::Action::Kind::kRecover});
    add_others(*known, directory->number, survey.others);
    // The file may be newer than the replica of the system shard.
    const auto noted = co_await read_members(&env->disk);
    if (noted.ok() && noted->has_value()) {
        KVSTORE_CO_TRY(const auto members, ClusterView::build((*noted)->rows));
        add_others(*members, directory->number, survey.others);
    }
    co_return survey;
}

// Calls as a node without a number, which every member lets in. Nodes of other clusters refuse.
async::Task<Status> check_none_answers(env::Env* env,
                                       std::uint64_t cluster_id,
                                       RecoverySurvey* survey) {
    rpc::Options options;
    options.self.cluster = cluster_id;
    options.self.name = "recover";
    const auto transport = rpc::Transport::make(*env, std::move(options), rpc::AdmitPeer());
    std::string running;
    for (const NodeRecord& member : survey->others) {
        const Result<env::Address> address = env::Address::parse(member.peer_address);
        if (!address.ok()) {
            continue;
        }
        const auto deadline = async::Deadline::after(env->clock.now(), kMemberTimeout);
        const auto answer =
            co_await transport->call_address(*address, cluster::kMeetingTopic, Bytes(), deadline);
        if (answer.ok()) {
            running += (running.empty() ? "" : ", ") + member.name + " at " + member.peer_address;
        } else if (answer.status().code() == Code::kInvalidArgument) {
            survey->refusing.push_back(member.name);
        }
    }
    co_await transport->stop();
    if (running.empty()) {
        co_return Status();
    }
    co_return Status(Code::kConflict,
                     "members of the cluster are running: " + running +
                         ". If most nodes still have their data, start them all; no recovery is "
                         "needed. Otherwise stop every node first");
}

// ---- the recovery ----

async::Task<Status> set_engine_aside(env::Disk* disk, ShardId shard, std::string cluster_id) {
    const std::string engine = replication::shard_engine_folder(shard);
    KVSTORE_CO_TRY(const bool exists, co_await disk->exists(engine));
    if (!exists) {
        co_return Status();
    }
    const std::string aside = "shard-damaged-" + std::to_string(shard.value()) + "-" + cluster_id;
    KVSTORE_CO_TRY_OK(co_await disk->rename(engine, aside));
    co_return co_await disk->sync_directory("");
}

async::Task<Status> make_missing_shards(LocalHost* host, const RecoverySurvey* survey) {
    for (const cluster::ShardRecord& shard : survey->plan.shards) {
        if (find_held(survey->held, shard.id) != nullptr) {
            continue;
        }
        if (host->find_group(shard.id) != nullptr) {
            KVSTORE_CO_TRY_OK(co_await host->drop_shard(shard.id));  // it was never sent a state
        }
        if (shard.epoch == cluster::kFounding) {
            continue;  // the next start makes it out of its parents
        }
        const auto made = co_await host->create_shard(kv::description_of(shard));
        KVSTORE_CO_TRY_OK(made.status());
    }
    co_return Status();
}

async::Task<Status> write_rows(env::Env* env, LocalHost* host, RowChanges rows) {
    mvcc::Command command;
    for (const auto& [key, value] : rows) {
        mvcc::Operation& operation = command.operations.emplace_back();
        operation.kind = value ? mvcc::OperationKind::kPut : mvcc::OperationKind::kDelete;
        operation.key = key;
        operation.argument = value ? ByteView(*value) : ByteView();
    }
    replication::AwaitedProposal proposal(env->scheduler);
    KVSTORE_CO_TRY_OK(host->route(kv::kSystemShard).propose(command, &proposal));
    co_return co_await proposal.done();
}

// Takes two revisions: a start reads the file `members` as version 1 of the records, and even a new
// system shard must be ahead of that.
async::Task<Status> write_records(env::Env* env, LocalHost* host, const RecoveryPlan* plan) {
    KVSTORE_CO_TRY(const auto before, read_records(*host));
    RowChanges members;
    members.emplace_back(cluster::kClusterKey, cluster::encode_cluster(plan->cluster));
    members.emplace_back(cluster::node_key(plan->node.id), cluster::encode_node(plan->node));
    for (const NodeRecord& node : before->metadata.nodes) {
        if (node.id != plan->node.id) {
            members.emplace_back(cluster::node_key(node.id), std::nullopt);
        }
    }
    KVSTORE_CO_TRY_OK(co_await write_rows(env, host, std::move(members)));
    RowChanges shards;
    for (const cluster::ShardRecord& shard : plan->shards) {
        shards.emplace_back(cluster::shard_key(shard.id), cluster::encode_shard(shard));
    }
    for (const kv::KeyspaceInfo& keyspace : plan->rebuilt) {
        shards.emplace_back(kv::keyspace_key(keyspace.name), kv::encode_keyspace(keyspace));
    }
    for (const HeldRing& held : plan->rings) {
        if (before->metadata.find_ring(held.ring->keyspace) == nullptr) {
            shards.emplace_back(quorum::ring_key(held.ring->keyspace),
                                quorum::encode_ring(*held.ring));
        }
    }
    co_return co_await write_rows(env, host, std::move(shards));
}

// Positions and entity tags name a shard, so a new shard must not get the id of one that was lost.
// The step is random, because one copy may be recovered twice. It is at most a sixteenth of the ids
// that are left, so that later recoveries find room too.
void skip_shard_ids(env::Env& env, cluster::ClusterRecord& record) {
    constexpr std::uint64_t kStep = 10'000;
    constexpr std::uint64_t kEnd = replication::slices::kFirstSliceId;
    const std::uint64_t left = kEnd - std::min(kEnd, record.next_shard_id.value());
    const std::uint64_t choices = std::max<std::uint64_t>(1, left / 16 / kStep);
    record.next_shard_id = record.next_shard_id.plus(kStep * (1 + (env.entropy.next() % choices)));
}

async::Task<Status> finish_single_node(env::Env* env, LocalHost* host) {
    KVSTORE_CO_TRY(const auto records, read_records(*host));
    for (const replication::DamagedReplica& replica : host->damaged()) {
        if (replica.shard == kv::kSystemShard || records->map->find(replica.shard) != nullptr) {
            co_return Status(Code::kCorruption,
                             std::string(replica.why.message()) +
                                 "; put the directory back, and run the command again");
        }
    }
    std::optional<cluster::ClusterRecord> record = records->metadata.cluster;
    if (!record) {
        co_return Status();
    }
    skip_shard_ids(*env, *record);
    RowChanges rows;
    rows.emplace_back(cluster::kClusterKey, cluster::encode_cluster(*record));
    co_return co_await write_rows(env, host, std::move(rows));
}

async::Task<Result<RecoverySurvey>> take_cluster_over(env::Env* env,
                                                      const DataDirectory* directory,
                                                      LocalHost* host) {
    KVSTORE_CO_TRY(RecoverySurvey survey, co_await survey_host(env, directory, host));
    for (const replication::DamagedReplica& damaged : survey.damaged) {
        KVSTORE_CO_TRY_OK(
            co_await set_engine_aside(&env->disk, damaged.shard, directory->cluster_id));
        KVSTORE_CO_TRY_OK(co_await host->drop_shard(damaged.shard));
    }
    KVSTORE_CO_TRY_OK(co_await make_missing_shards(host, &survey));
    skip_shard_ids(*env, survey.plan.cluster);
    KVSTORE_CO_TRY_OK(co_await write_records(env, host, &survey.plan));
    KVSTORE_CO_TRY_OK(co_await host->persist_all());  // no log has the new shards' first revision
    KVSTORE_CO_TRY(const auto after, read_records(*host));
    const auto noted = co_await read_members(&env->disk);
    const std::uint64_t generation = noted.ok() && noted->has_value() ? (*noted)->generation : 0;
    KVSTORE_CO_TRY_OK(co_await write_members(&env->disk, encode_members(*after), generation + 1));
    co_return survey;
}

}  // namespace

async::Task<Result<RecoverySurvey>> survey_recovery(env::Env* env, const DataDirectory* directory) {
    // A node that is alone is not opened: that would mark a replica as damaged for good, while its
    // files may only be away.
    const bool is_alone = co_await is_cluster_of_one(&env->disk, directory);
    if (is_alone) {
        co_return RecoverySurvey();
    }
    KVSTORE_CO_TRY_OK(co_await check_log_is_readable(env));
    KVSTORE_CO_TRY(const auto host, co_await LocalHost::open(env, offline_options(*directory)));
    auto survey = co_await survey_host(env, directory, host.get());
    KVSTORE_CO_TRY_OK(co_await host->stop());
    KVSTORE_CO_TRY_OK(survey.status());
    if (survey->held.empty() && survey->plan.rings.empty()) {
        co_return Status(Code::kNotFound,
                         "this node holds no usable replica; recover another node, or a copy of a "
                         "data directory");
    }
    KVSTORE_CO_TRY_OK(
        co_await check_none_answers(env, cluster_id_of(directory->cluster_id), &*survey));
    co_return survey;
}

async::Task<Result<RecoverySurvey>> recover_alone(env::Env* env, DataDirectory* directory) {
    KVSTORE_CO_TRY_OK(co_await place_hold(
        &env->disk, "its recovery was interrupted; run `kvstore recover --yes` on it again"));
    directory->cluster_id = cluster_id_text(env->entropy.next() | 1U);
    directory->founding.clear();
    directory->has_begun = true;
    KVSTORE_CO_TRY_OK(co_await save_identity(&env->disk, directory));
    KVSTORE_CO_TRY(const auto host,
                   co_await replication::open_as_survivor(env, offline_options(*directory)));
    auto survey = co_await take_cluster_over(env, directory, host.get());
    const Status stopped = co_await host->stop();
    KVSTORE_CO_TRY_OK(survey.status());
    KVSTORE_CO_TRY_OK(stopped);
    KVSTORE_CO_TRY_OK(co_await lift_hold(&env->disk));
    co_return survey;
}

async::Task<Status> skip_used_revisions(env::Env* env, const DataDirectory* directory) {
    replication::HostOptions options = offline_options(*directory);
    options.has_others = false;
    KVSTORE_CO_TRY(const auto host,
                   co_await replication::open_as_survivor(env, std::move(options)));
    const Status finished = co_await finish_single_node(env, host.get());
    const Status stopped = co_await host->stop();
    co_return finished.ok() ? stopped : finished;
}

}  // namespace kvstore::server

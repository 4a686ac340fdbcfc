// KeyspaceService.
#include "admin/operations/keyspaces.h"

#include <chrono>
#include <utility>
#include <vector>

#include <kvstore/v1/keyspace.pb.h>

#include "frontend/grpc/internal/at_home.h"
#include "kv/types/keyspace_record.h"

namespace kvstore::grpc {
namespace {

using kv::EngineKind;

void put_keyspace(const kv::Keyspace& keyspace, v1::Keyspace& to) {
    const kv::KeyspaceOptions& options = keyspace.info().options;
    to.set_name(keyspace.info().name);
    to.set_replication(options.replication == kv::Replication::kQuorum ? v1::REPLICATION_QUORUM
                                                                       : v1::REPLICATION_STRONG);
    to.set_replication_factor(options.replication_factor);
    to.set_engine(options.engine == EngineKind::kMemory ? v1::ENGINE_MEMORY : v1::ENGINE_LSM);
    to.set_history_ms(static_cast<std::uint64_t>(options.history / std::chrono::milliseconds(1)));
    if (keyspace.may_have_split()) {
        to.set_split(options.splits ? v1::SPLIT_AUTO : v1::SPLIT_OFF);
    }
    to.set_etcd(options.serves_etcd);
    to.set_database(options.database);
    if (options.compression != kv::Compression::kDefault) {
        to.set_compression(std::string(name_of(options.compression)));
    }
    if (options.cache.is_on()) {
        to.mutable_cache()->set_max_memory_bytes(options.cache.bytes_max);
        to.mutable_cache()->set_eviction(std::string(name_of(options.cache.policy)));
    }
    if (keyspace.has(kv::Capability::kQuorums)) {
        v1::QuorumSettings& settings = *to.mutable_quorum();
        settings.set_r(options.quorum.r_of(options.replication_factor));
        settings.set_w(options.quorum.w_of(options.replication_factor));
        settings.set_virtual_nodes(options.quorum.virtual_nodes);
        settings.set_slices(options.quorum.slices);
        settings.set_grace_ms(options.quorum.grace_ms);
        to.set_warning(options.quorum.warning(options.replication_factor));
        return;
    }
    for (const kv::ShardHandle& shard : keyspace.shards()) {
        to.add_shards(shard->id().value());
    }
}

// The settings that both a new and an existing keyspace take.
template <typename Request>
Result<kv::KeyspaceChange> settings_of(const Request& request) {
    kv::KeyspaceChange change;
    if (request.history_ms() > static_cast<std::uint64_t>(kv::kHistoryMax.count())) {
        return Status(Code::kInvalidArgument, "history_ms is at most ten years");
    }
    if (request.has_history_ms()) {
        change.history = std::chrono::milliseconds(request.history_ms());
    }
    if (request.has_replication_factor()) {
        change.replication_factor = request.replication_factor();
    }
    const v1::QuorumSettings& quorum = request.quorum();
    change.quorum = {.r = quorum.r(),
                     .w = quorum.w(),
                     .virtual_nodes = quorum.virtual_nodes(),
                     .slices = quorum.slices(),
                     .grace_ms = quorum.grace_ms()};
    if (request.cache().has_max_memory_bytes()) {
        change.cache_bytes_max = request.cache().max_memory_bytes();
    }
    if (request.cache().has_eviction()) {
        KVSTORE_TRY(change.cache_policy, admin::parse_eviction(request.cache().eviction()));
    }
    if (!v1::Split_IsValid(request.split())) {
        return Status(Code::kUnimplemented, "this server does not know that value of split");
    }
    if (request.split() != v1::SPLIT_UNSPECIFIED) {
        change.splits = request.split() == v1::SPLIT_AUTO;
    }
    if (request.has_compression()) {
        KVSTORE_TRY(change.compression, admin::parse_compression(request.compression()));
    }
    if (request.has_database()) {
        change.database = request.database();
    }
    if (request.has_etcd()) {
        change.serves_etcd = request.etcd();
    }
    return change;
}

Result<kv::KeyspaceOptions> options_of(const v1::CreateKeyspaceRequest& request,
                                       const kv::Options& node) {
    if (!v1::Replication_IsValid(request.replication()) || !v1::Engine_IsValid(request.engine())) {
        return Status(Code::kUnimplemented, "this server does not know that replication or engine");
    }
    kv::KeyspaceOptions options = request.etcd() ? kv::defaults_for_etcd(node)
                                                 : kv::defaults_for(node, kv::Replication::kStrong);
    if (request.replication() == v1::REPLICATION_QUORUM) {
        KVSTORE_TRY_OK(request.history_ms() != 0 ? kv::needs_strong("history") : Status());
        options = kv::defaults_for(node, kv::Replication::kQuorum);
    }
    if (request.engine() != v1::ENGINE_UNSPECIFIED) {
        options.engine =
            request.engine() == v1::ENGINE_MEMORY ? EngineKind::kMemory : EngineKind::kLsm;
    }
    KVSTORE_TRY(const kv::KeyspaceChange settings, settings_of(request));
    return admin::with_settings(options, settings);
}

async::Task<Status> create_at_home(const admin::Call* call,
                                   const v1::CreateKeyspaceRequest* request,
                                   v1::CreateKeyspaceResponse* reply) {
    KVSTORE_CO_TRY(const kv::KeyspaceOptions options,
                   options_of(*request, call->services().access.options()));
    std::vector<Bytes> split_at(request->split_at().begin(), request->split_at().end());
    KVSTORE_CO_TRY(
        const kv::KeyspaceHandle made,
        co_await admin::create_keyspace(call, request->name(), options, std::move(split_at)));
    put_keyspace(*made, *reply->mutable_keyspace());
    co_return Status();
}

async::Task<Status> show_at_home(const admin::Call* call,
                                 const v1::GetKeyspaceRequest* request,
                                 v1::GetKeyspaceResponse* reply) {
    KVSTORE_CO_TRY(const auto found, co_await admin::find_keyspace(call, request->name()));
    put_keyspace(*found, *reply->mutable_keyspace());
    co_return Status();
}

async::Task<Status> list_at_home(const admin::Call* call,
                                 const v1::ListKeyspacesRequest* /*request*/,
                                 v1::ListKeyspacesResponse* reply) {
    const std::vector<kv::KeyspaceHandle> keyspaces = co_await admin::list_keyspaces(call);
    for (const kv::KeyspaceHandle& keyspace : keyspaces) {
        put_keyspace(*keyspace, *reply->add_keyspaces());
    }
    co_return Status();
}

async::Task<Status> change_at_home(const admin::Call* call,
                                   const v1::ChangeKeyspaceRequest* request,
                                   v1::ChangeKeyspaceResponse* reply) {
    KVSTORE_CO_TRY(const kv::KeyspaceChange change, settings_of(*request));
    KVSTORE_CO_TRY(const kv::KeyspaceHandle keyspace,
                   co_await admin::change_keyspace(call, request->name(), change));
    put_keyspace(*keyspace, *reply->mutable_keyspace());
    co_return Status();
}

async::Task<Status> drop_at_home(const admin::Call* call,
                                 const v1::DropKeyspaceRequest* request,
                                 v1::DropKeyspaceResponse* /*reply*/) {
    co_return co_await admin::drop_keyspace(call, request->name());
}

template <admin::Reshard Change, typename Request, typename Reply>
async::Task<Status> reshard_at_home(const admin::Call* call, const Request* request, Reply* reply) {
    KVSTORE_CO_TRY(const kv::KeyspaceHandle keyspace,
                   co_await admin::reshard(call, Change, request->name(), request->key()));
    put_keyspace(*keyspace, *reply->mutable_keyspace());
    co_return Status();
}

constexpr auto kSplitAtHome =
    reshard_at_home<admin::Reshard::kSplit, v1::SplitShardRequest, v1::SplitShardResponse>;
constexpr auto kMergeAtHome =
    reshard_at_home<admin::Reshard::kMerge, v1::MergeShardsRequest, v1::MergeShardsResponse>;

async::Task<Status> ring_at_home(const admin::Call* call,
                                 const v1::GetRingRequest* request,
                                 v1::GetRingResponse* reply) {
    KVSTORE_CO_TRY(const kv::RingFacts ring, co_await admin::describe_ring(call, request->name()));
    reply->set_epoch(ring.epoch);
    reply->set_parts(static_cast<std::uint32_t>(ring.partitions));
    reply->set_moving_parts(static_cast<std::uint32_t>(ring.moving_partitions));
    reply->set_differing_parts(static_cast<std::uint32_t>(ring.differing_partitions));
    reply->set_mark_ms(ring.gc_watermark_ms);
    for (const kv::RingNodeFacts& node : ring.nodes) {
        v1::RingNode& to = *reply->add_nodes();
        to.set_name(node.name);
        to.set_state(std::string(node.state));
        to.set_parts(static_cast<std::uint32_t>(node.partitions));
        to.set_rows(node.rows);
        to.mutable_hints()->insert(node.hints.begin(), node.hints.end());
        to.set_stand_in_rows(node.stand_in_rows);
    }
    co_return Status();
}

async::Task<Status> repair_at_home(const admin::Call* call,
                                   const v1::RepairRequest* request,
                                   v1::RepairResponse* reply) {
    const kv::RingRepair repair{.keyspace = request->name(),
                                .accepts_loss = request->accept_loss()};
    KVSTORE_CO_TRY(const auto rows, co_await admin::repair_ring(call, repair));
    reply->set_repaired_rows(rows);
    co_return Status();
}

}  // namespace

std::vector<Method> keyspace_methods() {
    using enum Method::Timed;
    return {
        typed<create_at_home>("/kvstore.v1.KeyspaceService/CreateKeyspace", "createKeyspace", kYes),
        typed<show_at_home>("/kvstore.v1.KeyspaceService/GetKeyspace", "getKeyspace", kYes),
        typed<list_at_home>("/kvstore.v1.KeyspaceService/ListKeyspaces", "listKeyspaces", kYes),
        typed<change_at_home>("/kvstore.v1.KeyspaceService/ChangeKeyspace", "changeKeyspace", kYes),
        typed<drop_at_home>("/kvstore.v1.KeyspaceService/DropKeyspace", "dropKeyspace", kYes),
        typed<kSplitAtHome>("/kvstore.v1.KeyspaceService/SplitShard", "splitShard"),
        typed<kMergeAtHome>("/kvstore.v1.KeyspaceService/MergeShards", "mergeShards"),
        typed<ring_at_home>("/kvstore.v1.KeyspaceService/GetRing", "getRing"),
        typed<repair_at_home>("/kvstore.v1.KeyspaceService/Repair", "repairRing"),
    };
}

}  // namespace kvstore::grpc

#include "server/recovery_plan.h"

#include <algorithm>
#include <string>
#include <string_view>
#include <utility>

#include "kv/types/keyspace_record.h"

namespace kvstore::server {
namespace {

using cluster::ShardRecord;
using replication::HeldReplica;

bool has_keyspace(const RecoveryPlan& plan, std::string_view name) {
    return std::ranges::find(plan.shards, name, &ShardRecord::keyspace) != plan.shards.end() ||
           std::ranges::find(plan.rings, name, &HeldRing::keyspace) != plan.rings.end();
}

void add_keyspace(RecoveryPlan& plan, kv::KeyspaceInfo info) {
    plan.shards.push_back(kv::shard_record(info, cluster::kFounded, {}));
    plan.rebuilt.push_back(std::move(info));
}

// The shards of a keyspace have consecutive ids in the order of their keys. Their bounds stood in
// the lost records, so each one begins at the first key that it holds.
void adopt_unlisted(RecoveryPlan& plan, const std::vector<HeldReplica>& held) {
    const HeldReplica* before = nullptr;
    for (const HeldReplica& replica : held) {
        const replication::ShardDescription& shard = replica.description;
        const bool is_name_taken = has_keyspace(plan, shard.keyspace);
        if (shard.id == kv::kSystemShard ||
            std::ranges::count(plan.shards, shard.id, &ShardRecord::id) != 0 ||
            replica.state.is_closed() || (is_name_taken && replica.state.key_count == 0)) {
            continue;
        }
        // The children of a split have newer data, and so get the name.
        const bool is_parent = replica.state.is_superseded;
        if (!is_parent && before != nullptr && before->description.keyspace == shard.keyspace &&
            before->description.engine == shard.engine && before->last_key < replica.first_key) {
            ShardRecord next = plan.shards.back();
            plan.shards.back().range_end = replica.first_key;
            next.id = shard.id;
            next.range_start = replica.first_key;
            plan.shards.push_back(std::move(next));
        } else {
            kv::KeyspaceInfo info;
            info.name = is_name_taken || is_parent ? "recovered-" + std::to_string(shard.id.value())
                                                   : shard.keyspace;
            info.shard = shard.id;
            info.first_shard_count = is_parent ? 1 : 0;  // so that it gets children again
            info.options.engine = shard.engine;
            info.options.history = std::chrono::milliseconds(replica.state.history_ms);
            add_keyspace(plan, std::move(info));
        }
        before = is_parent ? nullptr : &replica;
    }
}

bool holds_closed(const std::vector<HeldReplica>& held, ShardId id) {
    const HeldReplica* const replica = find_held(held, id);
    return replica != nullptr && replica->state.is_superseded;
}

// Whether the node lacks this child of a split or merge, and can make it out of its parents.
bool can_be_made(const ShardRecord& shard, const std::vector<HeldReplica>& held) {
    const std::vector<cluster::ShardParent>& parents = shard.resharding.parents;
    return !parents.empty() && find_held(held, shard.id) == nullptr &&
           std::ranges::all_of(
               parents, [&held](const auto& parent) { return holds_closed(held, parent.id); });
}

void list_rings(RecoveryPlan& plan, const cluster::ClusterView& known) {
    for (const auto& [key, value] : known.rows.with_prefix(kv::kKeyspacePrefix)) {
        const auto info = kv::decode_keyspace(key.substr(kv::kKeyspacePrefix.size()), value);
        if (auto ring = info.ok() ? known.metadata.find_ring(info->shard) : nullptr) {
            plan.rings.push_back({.keyspace = info->name, .ring = std::move(ring)});
        }
    }
}

// Gives records to the quorum keyspaces that only their slices know of.
void adopt_rings(RecoveryPlan& plan, const std::vector<HeldRing>& rings) {
    for (HeldRing held : rings) {
        const ShardId id = held.ring->keyspace;
        const auto listed = std::ranges::find(
            plan.rings, id, [](const HeldRing& each) { return each.ring->keyspace; });
        if (listed != plan.rings.end()) {
            listed->ring = held.ring;
            listed->usage = held.usage;
            continue;
        }
        if (has_keyspace(plan, held.keyspace)) {
            held.keyspace = "recovered-" + std::to_string(id.value());
        }
        const auto engine =
            held.ring->evicts ? replication::EngineKind::kLsm : replication::EngineKind::kMemory;
        plan.rebuilt.push_back({.name = held.keyspace,
                                .options = {.replication = kv::Replication::kQuorum,
                                            .replication_factor = held.ring->factor,
                                            .engine = engine,
                                            .history = {}},
                                .shard = id});
        plan.cluster.next_shard_id = std::max(plan.cluster.next_shard_id, id.next());
        plan.rings.push_back(std::move(held));
    }
}

// Every cluster has the system shard and the keyspace `default`.
void add_essentials(RecoveryPlan& plan, const cluster::ShardMap& listed) {
    if (listed.find(kv::kSystemShard) == nullptr) {
        kv::KeyspaceInfo system{.name = "system", .options = {}, .shard = kv::kSystemShard};
        system.options.engine = replication::EngineKind::kMemory;
        system.options.history = Duration(0);
        plan.shards.push_back(kv::shard_record(system, cluster::kFounded, {}));
    }
    if (!has_keyspace(plan, "default")) {
        add_keyspace(plan, {.name = "default", .options = {}, .shard = plan.cluster.next_shard_id});
        plan.cluster.next_shard_id = plan.cluster.next_shard_id.next();
    }
}

cluster::NodeRecord survivor_record(const DataDirectory& directory,
                                    const cluster::Metadata& known) {
    cluster::NodeRecord node;
    node.protocol_version = directory.level.value();
    if (const cluster::NodeRecord* const recorded = known.find_node(directory.number)) {
        node = *recorded;
    }
    node.id = directory.number;
    node.name = directory.node_id;
    node.store = directory.store;
    node.state = cluster::NodeState::kActive;
    node.is_learner = false;
    return node;
}

}  // namespace

const HeldReplica* find_held(const std::vector<HeldReplica>& held, ShardId id) {
    const auto found = std::ranges::find(
        held, id, [](const HeldReplica& replica) { return replica.description.id; });
    return found != held.end() ? &*found : nullptr;
}

RecoveryPlan plan_recovery(const DataDirectory& directory,
                           const cluster::ClusterView& known,
                           const std::vector<HeldReplica>& held,
                           const std::vector<HeldRing>& rings) {
    RecoveryPlan plan;
    plan.node = survivor_record(directory, known.metadata);
    plan.cluster = known.metadata.cluster.value_or(cluster::ClusterRecord());
    plan.cluster.cluster_id = cluster_id_of(directory.cluster_id);
    plan.cluster.format_version = std::max(known.level(), directory.level).value();
    plan.cluster.next_node_id = std::max(plan.cluster.next_node_id, directory.number.next());
    plan.cluster.next_shard_id =
        std::max({plan.cluster.next_shard_id,
                  ShardId(kv::kFirstUserShard),
                  held.empty() ? ShardId() : held.back().description.id.next()});
    plan.shards = known.metadata.shards;
    list_rings(plan, known);
    // A replica that has missed its close is adopted instead.
    std::erase_if(plan.shards, [&held](const ShardRecord& shard) {
        return shard.resharding.is_closed() && !holds_closed(held, shard.id);
    });
    adopt_unlisted(plan, held);
    adopt_rings(plan, rings);
    add_essentials(plan, *known.map);
    for (ShardRecord& shard : plan.shards) {
        shard.epoch = can_be_made(shard, held) ? cluster::kFounding : shard.epoch.next();
        shard.voters = {directory.number};
        shard.learners.clear();
        shard.wanted.clear();
        shard.preferred_leader = NodeId();
    }
    std::ranges::sort(plan.shards, {}, &ShardRecord::id);
    return plan;
}

}  // namespace kvstore::server

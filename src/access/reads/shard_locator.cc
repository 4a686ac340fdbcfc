#include "access/reads/shard_locator.h"

#include <algorithm>
#include <utility>

#include "access/kv_handle.h"
#include "cluster/directory.h"
#include "cluster/records.h"

namespace kvstore::access {
namespace {

std::optional<security::KeyRange> visible_shard_range(Authorizer& authorizer,
                                                      const kv::CallContext& context,
                                                      const kv::KeyspaceShard& shard,
                                                      ByteView key) {
    if (authorizer.may(context, Verb::kObserve)) {
        return security::KeyRange{.from = shard.range_start(), .to = shard.range_end()};
    }
    const security::KeyPermissions* const permissions =
        authorizer.find_permissions(context, shard.keyspace_name());
    if (permissions == nullptr) {
        return std::nullopt;
    }
    for (auto& part : permissions->of(Verb::kList).inside(shard.range_start(), shard.range_end())) {
        if (key >= part.from && (part.to.empty() || key < part.to)) {
            return std::move(part);
        }
    }
    return std::nullopt;
}

}  // namespace

std::optional<ShardLocation> ShardLocator::locate(const kv::CallContext& context,
                                                  const kv::Keyspace& keyspace,
                                                  ByteView key) {
    kv::Kv& kv = *access_.unchecked_kv().kv;
    const cluster::ClusterView& view = *kv.view();
    if (view.metadata.nodes.size() <= 1 || keyspace.is_dropped() ||
        !keyspace.has(kv::Capability::kShardLog)) {
        return std::nullopt;
    }
    const kv::KeyspaceShard& shard = *keyspace.shard_of(key);
    const cluster::ShardRecord* const record = view.map->find(shard.id());
    auto range = visible_shard_range(access_.authorizer(), context, shard, key);
    if (record == nullptr || shard.is_gone() || !range) {
        return std::nullopt;
    }
    const auto node_count = std::ranges::count(
        view.metadata.nodes, cluster::NodeState::kActive, &cluster::NodeRecord::state);
    return ShardLocation{.range = *std::move(range),
                         .self = kv.self(),
                         .leader = shard.group().known_leader(),
                         .voters = record->voters,
                         .has_few_shards = std::cmp_less(keyspace.shards().size(), node_count)};
}

}  // namespace kvstore::access

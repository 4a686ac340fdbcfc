#include "replication/cores/placement.h"

#include <algorithm>
#include <functional>
#include <tuple>
#include <utility>

#include "base/assert.h"
#include "replication/quorum/slice_id.h"

namespace kvstore::replication {

Placement::Placement(std::uint32_t core_count,
                     std::vector<ShardId> at_home,
                     Callback<std::uint64_t(ShardId)> load_of)
    : at_home_(std::move(at_home)),
      load_of_(std::move(load_of)),
      replicas_(core_count),
      routes_(core_count) {
    KVSTORE_ASSERT(core_count > 0);
    replicas_.front().count = 1;
    routes_.front().count = 1;
}

bool Placement::is_at_home(ShardId shard) const {
    return std::ranges::find(at_home_, shard) != at_home_.end();
}

std::vector<std::uint64_t> Placement::rival_loads(ShardId shard) {
    std::vector<std::uint64_t> sums(replicas_.size());
    if (load_of_ && load_of_(shard) > 0) {
        for (const auto& [id, placed] : placed_) {
            sums[placed.core.value()] += load_of_(id);
        }
    }
    return sums;
}

void Placement::deal(std::vector<Shard> shards) {
    std::ranges::sort(shards, std::greater<>(), [this](const Shard& shard) {
        return std::tuple(is_at_home(shard.id), shard.bytes, ~shard.id.value());
    });
    for (const Shard& shard : shards) {
        place(shard);
    }
}

env::CoreId Placement::place(const Shard& shard) {
    if (const std::optional<env::CoreId> known = find(shard.id)) {
        return *known;
    }
    const std::vector<Load>& loads = loads_of(shard);
    const std::vector<std::uint64_t> rivals = rival_loads(shard.id);
    // The two halves of a split have consecutive ids, and should not share a core.
    const auto rank = [&](std::uint32_t core) {
        const bool has_sibling =
            shard.bytes == 0 && (find(shard.id.next()) == env::CoreId(core) ||
                                 find(ShardId(shard.id.value() - 1)) == env::CoreId(core));
        return std::tuple(rivals[core], loads[core].count, has_sibling, loads[core].bytes);
    };
    std::uint32_t least = 0;
    for (std::uint32_t core = 1; core < loads.size(); ++core) {
        least = rank(core) < rank(least) ? core : least;
    }
    const env::CoreId core = is_at_home(shard.id) ? env::kHomeCore : env::CoreId(least);
    place_on(core, shard);
    return core;
}

void Placement::place_on(env::CoreId core, const Shard& shard) {
    const bool is_new = placed_.try_emplace(shard.id, Placed{.core = core, .shard = shard}).second;
    KVSTORE_ASSERT(is_new);
    Load& load = loads_of(shard)[core.value()];
    load.count += is_at_home(shard.id) ? 0U : 1U;
    load.bytes += shard.bytes;
    far_count_ += core != env::kHomeCore ? 1U : 0U;
}

void Placement::remove(ShardId shard) {
    const auto node = placed_.extract(shard);
    if (node.empty()) {
        return;
    }
    const Placed& placed = node.mapped();
    Load& load = loads_of(placed.shard)[placed.core.value()];
    load.count -= is_at_home(shard) ? 0U : 1U;
    load.bytes -= placed.shard.bytes;
    far_count_ -= placed.core != env::kHomeCore ? 1U : 0U;
}

std::optional<env::CoreId> Placement::find(ShardId shard) const {
    if (slices::is_slice(shard)) {
        return slices::core_of(shard, replicas_.size());
    }
    const auto found = placed_.find(shard);
    return found != placed_.end() ? std::optional(found->second.core) : std::nullopt;
}

}  // namespace kvstore::replication

// The facts of a SpreadHost: the main core's own, and the newest reports of the others.
#include <algorithm>
#include <functional>

#include "replication/cores/spread_host.h"

namespace kvstore::replication {
namespace {

// Adds what `take` gives for each replica of the reports, and sorts all by `id_of`.
template <typename T, typename Take, typename IdOf>
std::vector<T> with_reported(std::vector<T> all,
                             const std::vector<CoreReport>& reports,
                             Take take,
                             IdOf id_of) {
    for (const CoreReport& report : reports) {
        for (const std::shared_ptr<const ReplicaReport>& replica : report.replicas) {
            if (std::optional<T> one = take(*replica)) {
                all.push_back(*std::move(one));
            }
        }
    }
    std::ranges::sort(all, {}, id_of);
    return all;
}

}  // namespace

ReplicaStanding SpreadHost::standing(ShardId shard) {
    const env::CoreId core = placement_.core_of(shard);
    if (core == env::kHomeCore) {
        return home().standing(shard);
    }
    const ReplicaReport* const replica = reports_[core.value()].find(shard);
    return replica != nullptr ? replica->standing : ReplicaStanding();
}

std::vector<ShardDescription> SpreadHost::shards() const {
    const auto take = [](const ReplicaReport& replica) {
        return replica.statistics.description;
    };
    return with_reported(home().shards(), reports_, take, &ShardDescription::id);
}

std::vector<ShardStatistics> SpreadHost::statistics() {
    const auto id_of = [](const ShardStatistics& shard) {
        return shard.description.id;
    };
    return with_reported(
        home().statistics(), reports_, std::mem_fn(&ReplicaReport::statistics), id_of);
}

std::vector<DamagedReplica> SpreadHost::damaged() const {
    std::vector<DamagedReplica> all = home().damaged();
    for (const CoreReport& report : reports_) {
        all.insert(all.end(), report.damaged.begin(), report.damaged.end());
    }
    std::ranges::sort(all, {}, &DamagedReplica::shard);
    return all;
}

std::uint64_t SpreadHost::memory_bytes() const {
    std::uint64_t bytes = home().memory_bytes();
    for (const CoreReport& report : reports_) {
        bytes += report.memory_bytes;
    }
    return bytes;
}

Status SpreadHost::log_health() const {
    KVSTORE_TRY_OK(home().log_health());
    for (const CoreReport& report : reports_) {
        KVSTORE_TRY_OK(report.log_health);
    }
    return {};
}

void SpreadHost::add_sleepers(Sleepers& sleepers) const {
    for (const CoreReport& report : reports_) {
        sleepers.withdrawals += report.sleepers.withdrawals;
        for (const NodeId node : report.sleepers.with) {
            sleepers.add(node);
        }
    }
}

// ---- for the control loop ----

std::vector<cluster::LedShard> SpreadHost::led_shards() const {
    return with_reported(home().actor().led_shards(),
                         reports_,
                         std::mem_fn(&ReplicaReport::led),
                         &cluster::LedShard::id);
}

std::vector<ShardId> SpreadHost::damaged_shards() const {
    return shards_of_damaged(damaged());
}

std::vector<cluster::ReplicaLevel> SpreadHost::levels() const {
    const auto take = [](const ReplicaReport& replica) {
        return cluster::ReplicaLevel{.shard = replica.statistics.description.id,
                                     .level = replica.statistics.state.level};
    };
    return with_reported(home().actor().levels(), reports_, take, &cluster::ReplicaLevel::shard);
}

cluster::DiskState SpreadHost::disk() const {
    using cluster::DiskState;
    const DiskState own = home().actor().disk();
    // The graver first, as HostShardActor::disk() ranks them.
    for (const DiskState state :
         {DiskState::kFailed, DiskState::kHung, DiskState::kFull, DiskState::kSlow}) {
        if (own == state ||
            std::ranges::find(reports_, state, &CoreReport::disk) != reports_.end()) {
            return state;
        }
    }
    return own;
}

}  // namespace kvstore::replication

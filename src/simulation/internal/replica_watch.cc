#include "simulation/internal/replica_watch.h"

#include <algorithm>
#include <set>
#include <tuple>
#include <utility>
#include <vector>

#include "kv/types/keyspace_record.h"
#include "mvcc/shard/shard.h"

namespace kvstore::simulation::internal {
namespace {

// Far more than replicas of one shard are apart.
constexpr std::size_t kSeenMax = 4'096;

// A shard has a copy on each node, up to the factor that its keyspace has now; the system shard on
// five.
std::size_t copies_due(Fleet& fleet, std::string_view keyspace) {
    const kv::Kv& kv = fleet.members().front()->node->kv();
    const std::size_t factor =
        kv::replication_factor_of(keyspace, kv.options().cluster.directory->view()->rows);
    return std::min(factor, fleet.size());
}

bool lists(const std::vector<NodeId>& nodes, NodeId node) {
    return std::ranges::find(nodes, node) != nodes.end();
}

// What only the log decides. A replica starts with the history setting that the shard's record has
// by then, and gives up history by itself.
auto replicated_part(const mvcc::ShardState& state) {
    return std::tuple(state.whole_digest(),
                      state.revision,
                      state.record_count(),
                      state.level,
                      state.announcement,
                      state.is_superseded);
}

std::string find_in_host(replication::Host& host, ReplicaWatch::Check check) {
    for (const replication::ShardDescription& shard : host.shards()) {
        // Null where it lives on another core.
        auto* const group = dynamic_cast<replication::LocalGroup*>(host.find_group(shard.id));
        if (group == nullptr || !group->health().ok() || group->gate().is_closing()) {
            continue;
        }
        std::string found = check("shard " + std::to_string(shard.id.value()), *group);
        if (!found.empty()) {
            return found;
        }
    }
    return {};
}

}  // namespace

std::string ReplicaWatch::look(Fleet& fleet) {
    for (const std::unique_ptr<Member>& member : fleet.members()) {
        if (!member->is_up()) {
            continue;
        }
        for (const replication::ShardStatistics& shard : member->node->kv().host().statistics()) {
            if (!shard.health.ok() && !member->has_had_disk_fault()) {
                return "shard " + std::to_string(shard.description.id.value()) + " on " +
                       member->name + " is not participating, and its disk never had a fault: " +
                       shard.health.to_string();
            }
            if (!shard.health.ok() || shard.applied == Index()) {
                continue;
            }
            auto& seen = seen_[shard.description.id];
            const auto [at, is_new] =
                seen.try_emplace(shard.applied, Seen{.state = shard.state, .node = member->name});
            if (!is_new && at->second.node != member->name) {
                ++compared_count_;
            }
            if (replicated_part(at->second.state) != replicated_part(shard.state)) {
                return "shard " + std::to_string(shard.description.id.value()) + " at index " +
                       std::to_string(shard.applied.value()) + " is different on " + member->name +
                       " (revision " + std::to_string(shard.state.revision.value()) +
                       ") than it was on " + at->second.node + " (revision " +
                       std::to_string(at->second.state.revision.value()) + ")";
            }
            if (seen.size() > kSeenMax) {
                seen.erase(seen.begin());
            }
        }
    }
    return {};
}

std::string ReplicaWatch::find_unsettled(Fleet& fleet) {
    std::map<ShardId, replication::ShardStatistics> led;
    std::map<ShardId, std::size_t> copies;
    std::set<ShardId> has_live_learner;
    for (const std::unique_ptr<Member>& member : fleet.members()) {
        if (!member->is_up()) {
            return member->name + " is not up";
        }
        for (replication::ShardStatistics& shard : member->node->kv().host().statistics()) {
            if (shard.leader == member->node->kv().self()) {
                led.insert_or_assign(shard.description.id, std::move(shard));
            }
        }
    }
    for (const std::unique_ptr<Member>& member : fleet.members()) {
        for (const replication::ShardStatistics& shard : member->node->kv().host().statistics()) {
            const std::string where =
                "shard " + std::to_string(shard.description.id.value()) + " on " + member->name;
            if (!shard.health.ok()) {
                return where + " is not participating: " + shard.health.to_string();
            }
            const auto leader = led.find(shard.description.id);
            if (leader == led.end()) {
                return where + " has no leader";
            }
            if (!lists(leader->second.voters, member->node->kv().self()) &&
                !lists(leader->second.learners, member->node->kv().self())) {
                return where + " is not counted as a replica by its leader";
            }
            if (shard.applied != leader->second.applied) {
                return where + " is at index " + std::to_string(shard.applied.value()) +
                       ", and its leader at " + std::to_string(leader->second.applied.value());
            }
            if (lists(leader->second.voters, member->node->kv().self())) {
                ++copies[shard.description.id];
            } else {
                has_live_learner.insert(shard.description.id);
            }
        }
    }
    // One that is gone for good counts until it is replaced, which has a time of its own.
    const auto is_gone = [&fleet](NodeId voter) {
        return std::ranges::none_of(fleet.members(), [voter](const auto& member) {
            return member->node->kv().self() == voter;
        });
    };
    for (const auto& [id, shard] : led) {
        copies[id] += static_cast<std::size_t>(std::ranges::count_if(shard.voters, is_gone));
        // Placement promotes learners in pairs, to avoid an even number of voters. So one live
        // learner may wait for a dead one until that is replaced.
        const bool has_waiting_learner = shard.voters.size() % 2 == 1 &&
                                         std::ranges::any_of(shard.learners, is_gone) &&
                                         has_live_learner.contains(id);
        copies[id] += has_waiting_learner ? 1 : 0;
        const std::size_t due = copies_due(fleet, shard.description.keyspace);
        if (copies[id] < due) {
            return "shard " + std::to_string(id.value()) + " has " + std::to_string(copies[id]) +
                   " of " + std::to_string(due) + " copies";
        }
    }
    return {};
}

std::string ReplicaWatch::verify(Fleet& fleet) {
    return find_in_replicas(fleet, [](const std::string& name, replication::LocalGroup& group) {
        // No view really blocks on a simulated disk.
        auto& shard = group.shard();
        const Status checked =
            shard.is_in_command() ? Status() : mvcc::Shard::verify(shard.view().get());
        return checked.ok() ? std::string() : checked.with_context(name).to_string();
    });
}

std::string ReplicaWatch::find_in_replicas(Fleet& fleet, Check check) {
    for (const std::unique_ptr<Member>& member : fleet.members()) {
        for (std::uint32_t core = 0; member->is_up() && core < member->host->env().cores.count();
             ++core) {
            const auto found = find_in_host(member->node->kv(env::CoreId(core)).own_host(), check);
            if (!found.empty()) {
                return "on " + member->name + ", " + found;
            }
        }
    }
    return {};
}

}  // namespace kvstore::simulation::internal

#include "admin/monitor/cluster_health.h"

#include <algorithm>
#include <array>
#include <map>
#include <set>
#include <utility>

#include <boost/json/array.hpp>

#include "base/assert.h"

namespace kvstore::admin {
namespace {

// What the nodes report about one shard.
struct ShardReports {
    const ReplicaHealth* best = nullptr;
    int best_rank = 0;
    std::uint64_t reads_per_second = 0;
    std::vector<NodeId> damaged;
};

std::map<ShardId, ShardReports> gather_reports(const std::vector<MemberHealth>& members) {
    std::map<ShardId, ShardReports> by_shard;
    for (const MemberHealth& member : members) {
        if (!member.report) {
            continue;
        }
        for (const ReplicaHealth& replica : member.report->replicas) {
            ShardReports& reports = by_shard[replica.shard];
            reports.reads_per_second += replica.reads_per_second;
            const int rank = 1 + (replica.leader != NodeId() ? 1 : 0) +
                             (replica.leader == member.record.id ? 1 : 0);
            if (rank > reports.best_rank) {
                reports.best = &replica;
                reports.best_rank = rank;
            }
        }
        for (const ShardId shard : member.report->damaged) {
            by_shard[shard].damaged.push_back(member.record.id);
        }
    }
    return by_shard;
}

// How many more voters it can lose; negative if it has no majority.
std::ptrdiff_t spare_voters(const ShardHealth& shard) {
    const std::ptrdiff_t count = std::ssize(shard.state.voters);
    return count - std::ssize(shard.down) - ((count / 2) + 1);
}

ShardHealth assess_shard(const ClusterHealth& health,
                         const cluster::ShardRecord& record,
                         const ShardReports& reports) {
    ShardHealth shard{.record = &record,
                      .state = reports.best != nullptr ? *reports.best : ReplicaHealth()};
    shard.state.reads_per_second = reports.reads_per_second;
    if (shard.state.voters.empty()) {
        shard.state.voters = record.voters;
    }
    for (const NodeId voter : shard.state.voters) {
        const MemberHealth* const member = health.find_member(voter);
        if (member == nullptr || !member->is_up() ||
            std::ranges::count(reports.damaged, voter) > 0) {
            shard.down.push_back(voter);
        }
    }
    if (spare_voters(shard) < 0 || std::ranges::count(shard.down, shard.state.leader) > 0) {
        shard.state.leader = NodeId();
    }
    if (spare_voters(shard) < 0) {
        shard.condition = ShardCondition::kUnavailable;
    } else if (reports.best != nullptr && shard.state.leader == NodeId()) {
        shard.condition = ShardCondition::kNoLeader;
    } else if (!shard.down.empty()) {
        shard.condition = ShardCondition::kDegraded;
    } else if (reports.best != nullptr) {
        shard.condition = ShardCondition::kHealthy;
    }
    return shard;
}

void count_replicas(ClusterHealth& health) {
    for (const ShardHealth& shard : health.shards) {
        for (const NodeId voter : shard.state.voters) {
            if (const MemberHealth* const found = health.find_member(voter)) {
                MemberHealth& member =
                    health.members[static_cast<std::size_t>(found - health.members.data())];
                ++(voter == shard.state.leader ? member.leaders : member.followers);
            }
        }
    }
}

std::vector<Symptom> find_symptoms(const ClusterHealth& health, const NodeHealth& own) {
    Checkup checkup;
    boost::json::array listed;
    std::vector<Symptom> of_nodes;
    for (const MemberHealth& member : health.members) {
        listed.push_back(member_facts(member));
        if (member.report) {
            checkup.nodes.push_back(
                {.name = member.record.name, .status = {{"version", member.report->version}}});
            const std::vector<Symptom>& symptoms = member.report->symptoms;
            of_nodes.insert(of_nodes.end(), symptoms.begin(), symptoms.end());
        }
    }
    boost::json::object members{{"members", std::move(listed)}};
    if (std::ranges::any_of(health.shards, [](const ShardHealth& shard) {
            return shard.record->id == cluster::kSystemShardId && spare_voters(shard) < 0;
        })) {
        members["unconfirmed"] = true;
    }
    checkup.members = std::move(members);
    std::vector<Symptom> all = diagnose_members(checkup);
    all.insert(all.end(), of_nodes.begin(), of_nodes.end());
    all.insert(all.end(), own.job_symptoms.begin(), own.job_symptoms.end());
    std::ranges::sort(all, {}, [](const Symptom& symptom) {
        return std::tie(symptom.weight, symptom.what, symptom.node);
    });
    return all;
}

// ---- the summary ----

std::string counted(std::size_t count, const std::string& noun) {
    return std::to_string(count) + " " + noun + (count == 1 ? "" : "s");
}

// Empty if all are up.
std::string describe_down(const ClusterHealth& health) {
    constexpr std::size_t kNamedMax = 3;
    std::vector<std::string> names;
    for (const MemberHealth& member : health.members) {
        if (!member.is_up()) {
            names.push_back(member.record.name);
        }
    }
    if (names.empty()) {
        return "";
    }
    std::string text = names.size() > kNamedMax ? counted(names.size(), "node") : names.front();
    for (std::size_t at = 1; names.size() <= kNamedMax && at < names.size(); ++at) {
        text += (at + 1 == names.size() ? " and " : ", ") + names[at];
    }
    return " " + text + (names.size() == 1 ? " does" : " do") + " not respond.";
}

// The working replicas of a shard, or of a partition of a quorum keyspace.
struct Redundancy {
    std::map<std::string_view, std::ptrdiff_t> by_zone{};
    std::ptrdiff_t spare = 0;  // how many more it can lose; negative if it has too few

    [[nodiscard]] bool survives_any_zone() const {
        return std::ranges::all_of(by_zone,
                                   [this](const auto& zone) { return zone.second <= spare; });
    }
};

std::vector<Redundancy> redundancy_of_partitions(const ClusterHealth& health) {
    std::vector<Redundancy> all;
    for (const quorum::RingHandle& ring : health.view->metadata.rings) {
        for (const quorum::Partition& partition : ring->partitions) {
            Redundancy& redundancy = all.emplace_back();
            redundancy.spare -= std::max(partition.replicas.r, partition.replicas.w);
            for (const NodeId node : partition.replicas.nodes) {
                const MemberHealth* const member = health.find_member(node);
                if (member != nullptr && member->is_up()) {
                    ++redundancy.by_zone[member->record.zone];
                    ++redundancy.spare;
                }
            }
        }
    }
    return all;
}

// `all` has the partitions. Requires: each of them has a quorum, and every shard a majority.
std::string describe_tolerance(const ClusterHealth& health, std::vector<Redundancy> all) {
    for (const ShardHealth& shard : health.shards) {
        all.push_back({.spare = spare_voters(shard)});
        for (const NodeId voter : shard.state.voters) {
            if (std::ranges::count(shard.down, voter) == 0) {
                ++all.back().by_zone[health.find_member(voter)->record.zone];
            }
        }
    }
    if (!all.empty() && std::ranges::all_of(all, &Redundancy::survives_any_zone)) {
        return "can lose any one zone";
    }
    const auto weakest = std::ranges::min_element(all, {}, &Redundancy::spare);
    const std::ptrdiff_t spare = weakest != all.end() ? weakest->spare : 0;
    if (spare == 0) {
        return "a node failure can stop shards";
    }
    return spare == 1 ? "can lose any one node"
                      : "can lose any " + std::to_string(spare) + " nodes";
}

std::string summarize(const ClusterHealth& health) {
    const std::string down = describe_down(health);
    const auto count_shards = [&health](ShardCondition condition) {
        return static_cast<std::size_t>(
            std::ranges::count(health.shards, condition, &ShardHealth::condition));
    };
    if (const std::size_t count = count_shards(ShardCondition::kUnavailable); count > 0) {
        return "Unavailable: " + std::to_string(count) + " of " +
               counted(health.shards.size(), "shard") + " without a majority." + down;
    }
    std::vector<Redundancy> partitions = redundancy_of_partitions(health);
    const auto lacking =
        std::ranges::count_if(partitions, [](const Redundancy& each) { return each.spare < 0; });
    if (lacking > 0) {
        return "Unavailable: " + std::to_string(lacking) + " of " +
               counted(partitions.size(), "partition") + " without a quorum." + down;
    }
    if (!down.empty()) {
        return "Degraded." + down + " Every shard still has a majority.";
    }
    std::set<std::string_view> zones;
    for (const MemberHealth& member : health.members) {
        zones.insert(member.record.zone);
    }
    const std::string layout = counted(health.members.size(), "node") +
                               (zones.size() > 1 ? " in " + counted(zones.size(), "zone") : "") +
                               "; " + describe_tolerance(health, std::move(partitions)) + ".";
    for (const auto weight : {Symptom::Weight::kProblem, Symptom::Weight::kWarning}) {
        const auto count = std::ranges::count(health.symptoms, weight, &Symptom::weight);
        if (count > 0) {
            const std::string noun(health.symptoms.front().weight_name());
            return "Needs attention: " + counted(static_cast<std::size_t>(count), noun) + ". " +
                   layout;
        }
    }
    return "Healthy. " + layout;
}

}  // namespace

std::string_view condition_name(ShardCondition condition) {
    constexpr std::array kNames{"unavailable", "no_leader", "degraded", "unknown", "healthy"};
    return kNames.at(static_cast<std::size_t>(condition));
}

const MemberHealth* ClusterHealth::find_member(NodeId node) const {
    const auto found = std::ranges::lower_bound(
        members, node, {}, [](const MemberHealth& member) { return member.record.id; });
    return found != members.end() && found->record.id == node ? &*found : nullptr;
}

boost::json::object member_facts(const MemberHealth& member) {
    const char* const if_down = member.liveness == cluster::Liveness::kDead ? "dead" : "suspected";
    boost::json::object facts{{"id", member.record.id.value()},
                              {"name", member.record.name},
                              {"state", cluster::node_state_name(member.record.state)},
                              {"liveness", member.is_up() ? "alive" : if_down}};
    if (member.report) {
        facts["disk"] = cluster::disk_state_name(member.report->disk);
    }
    return facts;
}

ClusterHealth assess_cluster(std::shared_ptr<const cluster::ClusterView> view,
                             std::vector<MemberHealth> members,
                             NodeId self) {
    ClusterHealth health{.view = std::move(view), .members = std::move(members)};
    const MemberHealth* const own = health.find_member(self);
    KVSTORE_ASSERT(own != nullptr && own->report.has_value());
    std::map<ShardId, ShardReports> reports = gather_reports(health.members);
    for (const cluster::ShardRecord& record : health.view->map->shards()) {
        if (!record.resharding.is_closed()) {
            health.shards.push_back(assess_shard(health, record, reports[record.id]));
        }
    }
    count_replicas(health);
    health.symptoms = find_symptoms(health, *own->report);
    health.summary = summarize(health);
    return health;
}

}  // namespace kvstore::admin

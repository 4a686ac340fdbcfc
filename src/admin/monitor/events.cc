#include "admin/monitor/events.h"

#include <algorithm>
#include <utility>

#include "admin/backup_service.h"

namespace kvstore::admin {
namespace {

using cluster::ClusterView;
using cluster::ShardRecord;
using Events = std::vector<ClusterEvent>;

// More events of one kind at once become one.
constexpr std::size_t kSeparateEventsMax = 5;
// Nodes notice the same change within this time.
constexpr std::uint64_t kSameEventMs = 15'000;

std::string name_of_shard(const ClusterView& view, ShardId shard) {
    const ShardRecord* const record = view.map->find(shard);
    return "shard " + std::to_string(shard.value()) +
           (record != nullptr ? " (" + record->keyspace + ")" : "");
}

void add_all(Events& events,
             const char* kind,
             std::vector<std::string> texts,
             const std::string& after_count) {
    if (texts.size() > kSeparateEventsMax) {
        texts = {std::to_string(texts.size()) + after_count};
    }
    for (std::string& text : texts) {
        events.push_back({.kind = kind, .text = std::move(text)});
    }
}

void add_member_events(const ObservedCluster& before,
                       const ObservedCluster& after,
                       Events& events) {
    for (const cluster::NodeRecord& node : after.view->metadata.nodes) {
        const cluster::NodeRecord* const earlier = before.view->metadata.find_node(node.id);
        if (earlier == nullptr || earlier->state != node.state) {
            const std::string state(cluster::node_state_name(node.state));
            events.push_back({.kind = "member", .text = node.name + " is now " + state});
        }
        const bool is_away = after.unreachable.contains(node.id);
        if (cluster::is_member(node.state) && is_away != before.unreachable.contains(node.id)) {
            events.push_back(
                {.kind = "node",
                 .text = node.name + (is_away ? " stopped responding" : " responds again"),
                 .is_problem = is_away});
        }
    }
}

void add_shard_events(const ClusterView& before, const ClusterView& after, Events& events) {
    std::vector<std::string> moves;
    std::vector<std::string> closes;
    for (const ShardRecord& shard : after.map->shards()) {
        const ShardRecord* const earlier = before.map->find(shard.id);
        if (earlier != nullptr && !earlier->resharding.is_closed() &&
            shard.resharding.is_closed()) {
            closes.push_back(name_of_shard(after, shard.id) + (shard.resharding.partner != ShardId()
                                                                   ? " was merged"
                                                                   : " was split"));
        } else if (earlier != nullptr && earlier->voters != shard.voters) {
            std::string& text = moves.emplace_back(name_of_shard(after, shard.id) + " is now on ");
            for (const NodeId voter : shard.voters) {
                text += (voter == shard.voters.front() ? "" : ", ") + name_of_node(after, voter);
            }
        }
    }
    add_all(events, "shard", std::move(moves), " shards have moved a replica");
    add_all(events, "shard", std::move(closes), " shards were split or merged");
}

void add_leader_events(const ObservedCluster& before,
                       const ObservedCluster& after,
                       NodeId self,
                       Events& events) {
    const std::string name = name_of_node(*after.view, self);
    std::vector<std::string> texts;
    for (const auto& [shard, leader] : after.leaders) {
        const auto earlier = before.leaders.find(shard);
        if (leader == self && earlier != before.leaders.end() && earlier->second != self) {
            texts.push_back(name_of_shard(*after.view, shard) + " is led by " + name +
                            " instead of " + name_of_node(*after.view, earlier->second));
        }
    }
    add_all(events, "leader", std::move(texts), " more shards are led by " + name);
}

void add_keyspace_events(const std::set<std::string>& from,
                         const std::set<std::string>& without,
                         const std::string& change,
                         Events& events) {
    std::vector<std::string> texts;
    for (const std::string& name : from) {
        if (!without.contains(name)) {
            texts.push_back(std::string("keyspace ").append(name).append(" was ").append(change));
        }
    }
    add_all(events, "keyspace", std::move(texts), " keyspaces were " + change);
}

void add_backup_events(const ObservedCluster& before,
                       const ObservedCluster& after,
                       Events& events) {
    using backup::BackupJob;
    using enum BackupJob::State;
    for (const BackupJob& job : after.backup_jobs) {
        const auto earlier = std::ranges::find(before.backup_jobs, job.id, &BackupJob::id);
        if (job.state == kRunning ||
            (earlier != before.backup_jobs.end() && earlier->state == job.state)) {
            continue;
        }
        const char* const end = job.state == kDone ? " is done" : " was cancelled";
        events.push_back({.kind = "backup",
                          .text = "backup job " + std::to_string(job.id) + " (" +
                                  std::string(job_kind_name(job.request.kind)) + ")" +
                                  (job.state == kFailed ? " has failed" : end),
                          .is_problem = job.state == kFailed});
    }
}

}  // namespace

std::string name_of_node(const ClusterView& view, NodeId node) {
    const cluster::NodeRecord* const record = view.metadata.find_node(node);
    return record != nullptr ? record->name : "node " + std::to_string(node.value());
}

Events find_events(const ObservedCluster& before, const ObservedCluster& after, NodeId self) {
    Events events;
    add_member_events(before, after, events);
    if (before.view != after.view) {
        add_shard_events(*before.view, *after.view, events);
    }
    add_leader_events(before, after, self, events);
    add_keyspace_events(after.keyspaces, before.keyspaces, "created", events);
    add_keyspace_events(before.keyspaces, after.keyspaces, "dropped", events);
    add_backup_events(before, after, events);
    return events;
}

Events merge_events(std::vector<Events> by_node, std::size_t count_max) {
    std::multimap<std::uint64_t, std::pair<ClusterEvent, std::size_t>> by_time;
    for (std::size_t node = 0; node < by_node.size(); ++node) {
        for (ClusterEvent& event : by_node[node]) {
            const std::uint64_t at_ms = event.at_ms;
            by_time.emplace(at_ms, std::pair(std::move(event), node));
        }
    }
    struct Sighting {
        std::uint64_t at_ms = 0;
        std::set<std::size_t> nodes;
    };
    std::map<std::string, Sighting> last;
    Events merged;
    for (auto& [at_ms, reported] : by_time) {
        auto& [event, node] = reported;
        Sighting& seen = last[event.text];
        // If the same node reports it again, it has happened again.
        if (seen.nodes.empty() || event.at_ms > seen.at_ms + kSameEventMs ||
            seen.nodes.contains(node)) {
            seen = {.at_ms = event.at_ms, .nodes = {}};
            merged.push_back(std::move(event));
        }
        seen.nodes.insert(node);
    }
    std::ranges::reverse(merged);
    merged.resize(std::min(merged.size(), count_max));
    return merged;
}

}  // namespace kvstore::admin

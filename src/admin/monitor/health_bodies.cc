#include "admin/monitor/health_bodies.h"

#include <algorithm>
#include <functional>
#include <map>
#include <set>
#include <utility>
#include <vector>

#include "admin/internal/families.h"

namespace kvstore::admin {
namespace {

constexpr std::size_t kFindingsMax = 100;
// In a larger cluster, the nodes that share shards are not listed.
constexpr std::size_t kNodesWithPeersMax = 24;
constexpr std::size_t kBoundBytesMax = 256;
// In the order of ShardCondition.
constexpr std::string_view kConditionLetters = "und?.";

json::object finding_body(const Symptom& symptom) {
    return {{"severity", symptom.weight_name()},
            {"node", symptom.node},
            {"what", symptom.what},
            {"detail", symptom.detail},
            {"advice", symptom.advice},
            {"runbook", symptom.runbook}};
}

json::object member_health_body(const MemberHealth& member) {
    json::object body = member_facts(member);
    body["zone"] = member.record.zone;
    body["learner"] = member.record.is_learner;
    body["http"] = member.record.http_address;
    body["resp"] = member.record.resp_address;
    body["leaders"] = member.leaders;
    body["followers"] = member.followers;
    if (const std::optional<NodeHealth>& report = member.report) {
        body["version"] = report->version;
        body["uptime_seconds"] = report->uptime_seconds;
        body["disk_bytes"] = report->disk_bytes;
        body["disk_free_bytes"] = report->disk_free_bytes;
        body["memory_bytes"] = report->memory_bytes;
        body["requests_per_second"] = report->requests_per_second;
    }
    return body;
}

std::map<NodeId, std::set<NodeId>> find_peers(const ClusterHealth& health) {
    std::map<NodeId, std::set<NodeId>> peers;
    for (const ShardHealth& shard : health.shards) {
        for (const NodeId voter : shard.state.voters) {
            peers[voter].insert(shard.state.voters.begin(), shard.state.voters.end());
            peers[voter].erase(voter);
        }
    }
    return peers;
}

void put_bound(json::object& body, const std::string& name, ByteView key, bool is_visible) {
    if (key.empty() || is_visible) {
        http::put_bytes(body, name, key.substr(0, kBoundBytesMax));
    }
}

json::object shard_health_body(const ShardHealth& shard, MaySeeKey& may_see) {
    const cluster::ShardRecord& record = *shard.record;
    json::object body{{"id", record.id.value()},
                      {"keyspace", record.keyspace},
                      {"condition", condition_name(shard.condition)},
                      {"leader", shard.state.leader.value()},
                      {"voters", numbers_of(shard.state.voters)},
                      {"learners", numbers_of(record.learners)},
                      {"down", numbers_of(shard.down)},
                      {"bytes", shard.state.bytes},
                      {"keys", shard.state.keys},
                      {"reads_per_second", shard.state.reads_per_second},
                      {"writes_per_second", shard.state.writes_per_second},
                      {"lag_entries", shard.state.lag_entries}};
    put_bound(body, "start", record.range_start, may_see(record.keyspace, record.range_start));
    put_bound(body, "end", record.range_end, may_see(record.keyspace, record.range_end));
    return body;
}

// Higher values come first.
std::uint64_t rank_of(const ShardHealth& shard, ShardOrder order) {
    switch (order) {
        case ShardOrder::kCondition:
            return UINT64_MAX - static_cast<std::uint64_t>(shard.condition);
        case ShardOrder::kSize: return shard.state.bytes;
        case ShardOrder::kLoad: return shard.load();
        case ShardOrder::kLag: return shard.state.lag_entries;
        case ShardOrder::kKey: break;
    }
    return 0;
}

std::uint64_t shard_measure(const ShardHealth& shard, ShardMeasure measure) {
    if (measure == ShardMeasure::kLeader) {
        return shard.state.leader.value();
    }
    return measure == ShardMeasure::kLoad ? shard.load() : shard.state.bytes >> 20U;
}

}  // namespace

json::object health_body(const ClusterHealth& health) {
    const bool is_fine =
        health.symptoms.empty() || health.symptoms.front().weight == Symptom::Weight::kNote;
    json::object body{{"health", is_fine ? "healthy" : health.symptoms.front().weight_name()},
                      {"summary", health.summary},
                      {"cluster_version", health.view->level().value()},
                      {"finding_count", health.symptoms.size()}};
    json::array findings;
    for (std::size_t at = 0; at < std::min(health.symptoms.size(), kFindingsMax); ++at) {
        findings.push_back(finding_body(health.symptoms[at]));
    }
    body["findings"] = std::move(findings);
    const bool has_peers = health.members.size() <= kNodesWithPeersMax;
    auto peers = has_peers ? find_peers(health) : std::map<NodeId, std::set<NodeId>>();
    json::array nodes;
    for (const MemberHealth& member : health.members) {
        json::object node = member_health_body(member);
        if (const std::set<NodeId>& own = peers[member.record.id]; has_peers) {
            node["peers"] = numbers_of({own.begin(), own.end()});
        }
        nodes.push_back(std::move(node));
    }
    body["nodes"] = std::move(nodes);
    std::map<std::string_view, std::size_t> counts;
    for (const ShardHealth& shard : health.shards) {
        ++counts[condition_name(shard.condition)];
    }
    body["shards"] = json::value_from(counts);
    return body;
}

json::object shard_list_body(const ClusterHealth& health,
                             const ShardListQuery& query,
                             MaySeeKey may_see) {
    std::vector<const ShardHealth*> chosen;
    for (const ShardHealth& shard : health.shards) {
        if ((query.keyspace.empty() || shard.record->keyspace == query.keyspace) &&
            (query.node == NodeId() || std::ranges::count(shard.state.voters, query.node) > 0) &&
            (!query.only_problems || shard.condition < ShardCondition::kUnknown)) {
            chosen.push_back(&shard);
        }
    }
    std::ranges::sort(chosen, std::greater(), [&](const ShardHealth* shard) {
        return std::pair(rank_of(*shard, query.order), health.shards.data() - shard);
    });
    json::array shards;
    for (std::size_t at = query.offset; at < chosen.size() && shards.size() < query.limit; ++at) {
        shards.push_back(shard_health_body(*chosen[at], may_see));
    }
    return {{"count", chosen.size()}, {"shards", std::move(shards)}};
}

json::object shard_map_body(const ClusterHealth& health, ShardMeasure measure) {
    json::array keyspaces;
    for (auto first = health.shards.begin(); first != health.shards.end();) {
        const std::string& name = first->record->keyspace;
        std::string conditions;
        json::array values;
        for (; first != health.shards.end() && first->record->keyspace == name; ++first) {
            conditions += kConditionLetters.at(static_cast<std::size_t>(first->condition));
            if (measure != ShardMeasure::kNone) {
                values.emplace_back(shard_measure(*first, measure));
            }
        }
        keyspaces.push_back(json::object{
            {"name", name}, {"conditions", conditions}, {"values", std::move(values)}});
    }
    return {{"keyspaces", std::move(keyspaces)}};
}

}  // namespace kvstore::admin

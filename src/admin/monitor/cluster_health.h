// The state of all nodes and shards, from the cluster's records and the reports of its nodes.
// It needs no majority.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "admin/monitor/diagnosis.h"
#include "base/fields.h"
#include "cluster/directory.h"
#include "cluster/placement.h"

namespace kvstore::admin {

struct ReplicaHealth {
    ShardId shard;
    NodeId leader;  // 0: not known
    std::vector<NodeId> voters{};
    std::uint64_t bytes = 0;
    std::uint64_t keys = 0;
    std::uint64_t reads_per_second = 0;
    std::uint64_t writes_per_second = 0;
    std::uint64_t lag_entries = 0;

    static auto fields(auto& it) {
        return field_list(it.shard,
                          it.leader,
                          it.voters,
                          it.bytes,
                          it.keys,
                          it.reads_per_second,
                          it.writes_per_second,
                          it.lag_entries);
    }
};

// What a node reports about itself.
struct NodeHealth {
    std::string version;
    std::uint64_t uptime_seconds = 0;
    cluster::DiskState disk = cluster::DiskState::kFine;
    std::uint64_t disk_bytes = 0;
    std::uint64_t disk_free_bytes = 0;
    std::uint64_t memory_bytes = 0;
    std::uint64_t requests_per_second = 0;
    std::vector<Symptom> symptoms{};
    std::vector<Symptom> job_symptoms{};
    std::vector<ReplicaHealth> replicas{};
    std::vector<ShardId> damaged{};

    static auto fields(auto& it) {
        return field_list(it.version,
                          it.uptime_seconds,
                          it.disk,
                          it.disk_bytes,
                          it.disk_free_bytes,
                          it.memory_bytes,
                          it.requests_per_second,
                          it.symptoms,
                          it.job_symptoms,
                          it.replicas,
                          it.damaged);
    }
};

struct MemberHealth {
    cluster::NodeRecord record;
    cluster::Liveness liveness = cluster::Liveness::kAlive;
    std::optional<NodeHealth> report{};  // nullopt: it is down, or cannot be asked in this version
    // assess_cluster() counts these.
    std::size_t leaders = 0;
    std::size_t followers = 0;

    [[nodiscard]] bool is_up() const { return liveness == cluster::Liveness::kAlive; }
};

// The worst first.
enum class ShardCondition : std::uint8_t {
    kUnavailable,  // no majority of its voters works
    kNoLeader,
    kDegraded,  // a voter is down or damaged
    kUnknown,   // no voter could be asked, although a majority is up
    kHealthy,
};
[[nodiscard]] std::string_view condition_name(ShardCondition condition);

struct ShardHealth {
    const cluster::ShardRecord* record = nullptr;
    ShardCondition condition = ShardCondition::kUnknown;
    ReplicaHealth state;         // of its leader, or of another replica; with the reads of all
    std::vector<NodeId> down{};  // of `state.voters`, damaged ones included

    [[nodiscard]] std::uint64_t load() const {
        return state.reads_per_second + state.writes_per_second;
    }
};

struct ClusterHealth {
    // Null: it is no member.
    [[nodiscard]] const MemberHealth* find_member(NodeId node) const;

    std::shared_ptr<const cluster::ClusterView> view;  // owns the records of the shards
    std::vector<MemberHealth> members;                 // by number
    std::vector<ShardHealth> shards{};                 // the open ones, by keyspace and key
    std::vector<Symptom> symptoms{};                   // the gravest first
    std::string summary{};                             // for people
};

// Requires: `members` are ordered by number, and `self` is among them with a report.
[[nodiscard]] ClusterHealth assess_cluster(std::shared_ptr<const cluster::ClusterView> view,
                                           std::vector<MemberHealth> members,
                                           NodeId self);

// The members that the diagnosis uses, in the form of the HTTP API.
[[nodiscard]] boost::json::object member_facts(const MemberHealth& member);

}  // namespace kvstore::admin

#include "server/node/leader_watch.h"

#include <algorithm>
#include <iterator>
#include <set>
#include <utility>

namespace kvstore::server {
namespace {

constexpr std::size_t kShownMax = 3;

}  // namespace

// A group that sleeps does not notice that its leader is gone, or that it leads nobody; so what
// gossip knows of its voters counts too.
void LeaderWatch::look(MonotonicTime now,
                       const std::vector<replication::ShardStatistics>& shards,
                       IsReachable is_reachable) {
    const auto missing_since = [&](ShardId shard) {
        if (const auto before = missing_.find(shard); before != missing_.end()) {
            return before->second.since;
        }
        return has_looked_ ? now : now - kTimeout;
    };
    std::map<ShardId, Missing> missing;
    if (unanswered_ != ShardId()) {
        missing[unanswered_].since = missing_since(unanswered_);
    }
    for (const replication::ShardStatistics& shard : shards) {
        if (!shard.health.ok() || shard.voters.empty()) {
            continue;  // it takes no part, which is told elsewhere
        }
        Missing found{.since = missing_since(shard.description.id),
                      .keyspace = shard.description.keyspace,
                      .voters = shard.voters.size(),
                      .unreachable = {}};
        std::ranges::copy_if(shard.voters,
                             std::back_inserter(found.unreachable),
                             [&](NodeId voter) { return !is_reachable(voter); });
        const bool has_majority =
            shard.voters.size() - found.unreachable.size() > shard.voters.size() / 2;
        if (has_majority && shard.leader != NodeId() && is_reachable(shard.leader)) {
            continue;
        }
        missing.emplace(shard.description.id, std::move(found));
    }
    missing_ = std::move(missing);
    has_looked_ = true;
}

Status LeaderWatch::status(MonotonicTime now, NameOf name_of) const {
    std::size_t count = 0;
    std::string shown;
    std::set<NodeId> unreachable;
    for (const auto& [id, shard] : missing_) {
        if (now - shard.since < kTimeout) {
            continue;
        }
        unreachable.insert(shard.unreachable.begin(), shard.unreachable.end());
        if (++count <= kShownMax) {
            shown += "; shard " + std::to_string(id.value());
            shown += shard.voters == 0
                         ? ": damaged here, and no leader responds"
                         : " (" + shard.keyspace +
                               "): " + std::to_string(shard.voters - shard.unreachable.size()) +
                               " of " + std::to_string(shard.voters) + " voters can be reached";
        }
    }
    if (count == 0) {
        return {};
    }
    std::string names;
    for (const NodeId node : unreachable) {
        names += (names.empty() ? "; unreachable: " : ", ") + name_of(node);
    }
    names += names.empty() ? ". If this lasts, check /readyz on the other nodes for full disks and "
                             "missing replicas"
                           : ". Start them. If they run, this node's log shows why they are "
                             "unreachable; give changed addresses with --join. Keep this node's "
                             "data directory, which may be the only copy";
    names += ". If most nodes have lost their data permanently, see `kvstore recover --help`";
    return {Code::kUnavailable,
            std::to_string(count) +
                " shards without a leader accept no writes, and can be read only with "
                "consistency=eventual" +
                shown + names};
}

}  // namespace kvstore::server

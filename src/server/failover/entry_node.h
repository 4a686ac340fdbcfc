// The choice of the entry node, which all Sentinel ports name as the master. It is only a hint,
// because every node serves every key. It changes only when that node fails: clients close their
// connections at each change, and some then send a command twice.
//
// Rows of the system shard, from cluster version 4 on:
//
//     sentinel/entry          the id of the entry node, in decimal
//     sentinel/node/<id>      the advertised Sentinel address of a node that has one
//     sentinel/broken/<id>    its Contacts::broken, each id between commas; absent if there is none
#pragma once

#include <optional>
#include <set>

#include "base/level.h"
#include "cluster/directory.h"
#include "frontend/resp/sentinel/sentinel_view.h"

namespace kvstore::server {

// What one node knows of the others without asking them.
struct Contacts {
    NodeId self;
    std::set<NodeId> reached{};  // it has a working connection to them; includes `self`
    std::set<NodeId> lost{};     // other nodes do not reach them either
    std::set<NodeId> broken{};   // others reach them, but this node has not for seconds
    // False for a while after it lacked a majority: `lost` may be left over from that time.
    bool is_settled = true;
};

// Whether it reaches a majority of the members, or of the system shard's voters. The second case
// keeps the side of a partition in service that can choose an entry node.
[[nodiscard]] bool reaches_majority(const cluster::ClusterView& view, const Contacts& contacts);

// The conditional writes that this node should make now; none if the rows are right.
// `own_address` is its Sentinel address, if it has one.
[[nodiscard]] metadata::Transaction plan_sentinel_rows(
    const cluster::ClusterView& view,
    const Contacts& contacts,
    const std::optional<env::Address>& own_address);

// The write by which a node that stops names another. None if it is not the entry node.
[[nodiscard]] metadata::Transaction plan_hand_over(const cluster::ClusterView& view,
                                                   const Contacts& contacts);

[[nodiscard]] std::string sentinel_id_of(std::uint64_t store);
// `own_redis_address` may be newer than this node's record.
[[nodiscard]] resp::SentinelView sentinel_view_of(const cluster::ClusterView& view,
                                                  const Contacts& contacts,
                                                  const env::Address& own_redis_address);

}  // namespace kvstore::server

#include "server/failover/entry_node.h"

#include <algorithm>
#include <string>
#include <string_view>

#include "base/hash.h"
#include "base/parse.h"
#include "base/upgrade/feature.h"

namespace kvstore::server {
namespace {

constexpr std::string_view kEntryNodeKey = "sentinel/entry";

Bytes sentinel_key(NodeId node) {
    return "sentinel/node/" + std::to_string(node.value());
}

Bytes broken_links_key(NodeId node) {
    return "sentinel/broken/" + std::to_string(node.value());
}

std::optional<Bytes> list_broken_links(const std::set<NodeId>& peers) {
    Bytes list = ",";
    for (const NodeId peer : peers) {
        list += std::to_string(peer.value()) + ",";
    }
    return peers.empty() ? std::nullopt : std::optional(list);
}

// How many of the running members cannot talk to `node`, as either side has reported.
std::size_t count_broken_links(const cluster::ClusterView& view,
                               const Contacts& contacts,
                               NodeId node) {
    const auto reports = [&](NodeId from, NodeId to) {
        const Bytes list = view.rows.find(broken_links_key(from)).value_or("");
        return from == contacts.self ? contacts.broken.contains(to)
                                     : list.contains("," + std::to_string(to.value()) + ",");
    };
    return static_cast<std::size_t>(
        std::ranges::count_if(view.metadata.nodes, [&](const cluster::NodeRecord& peer) {
            return cluster::is_member(peer.state) && !contacts.lost.contains(peer.id) &&
                   (reports(node, peer.id) || reports(peer.id, node));
        }));
}

// Nullopt: the node has left, or has no Sentinel port.
std::optional<env::Address> find_sentinel_address(const cluster::ClusterView& view,
                                                  const cluster::NodeRecord& node) {
    const auto address = env::Address::parse(view.rows.find(sentinel_key(node.id)).value_or(""));
    return address.ok() && cluster::is_member(node.state) ? std::optional(*address) : std::nullopt;
}

// The node that the row names, even if it has failed or left.
const cluster::NodeRecord* find_entry(const cluster::ClusterView& view) {
    const auto id = parse_uint64(view.rows.find(kEntryNodeKey).value_or(""));
    return id ? view.metadata.find_node(NodeId(*id)) : nullptr;
}

// Each change for broken links lowers their number, so two nodes cannot displace each other.
bool should_become_entry(const cluster::ClusterView& view, const Contacts& contacts) {
    const cluster::NodeRecord* const entry = find_entry(view);
    if (entry == nullptr || !find_sentinel_address(view, *entry)) {
        return true;
    }
    return contacts.is_settled &&
           (contacts.lost.contains(entry->id) || count_broken_links(view, contacts, contacts.self) <
                                                     count_broken_links(view, contacts, entry->id));
}

bool is_majority(const std::vector<NodeId>& nodes, const std::set<NodeId>& reached) {
    const auto count =
        std::ranges::count_if(nodes, [&reached](NodeId node) { return reached.contains(node); });
    return 2 * static_cast<std::size_t>(count) > nodes.size();
}

}  // namespace

bool reaches_majority(const cluster::ClusterView& view, const Contacts& contacts) {
    std::vector<NodeId> members;
    for (const cluster::NodeRecord& node : view.metadata.nodes) {
        if (cluster::is_member(node.state) && !node.is_learner) {
            members.push_back(node.id);
        }
    }
    const cluster::ShardRecord* const system = view.map->find(cluster::kSystemShardId);
    return is_majority(members, contacts.reached) ||
           (system != nullptr && is_majority(system->voters, contacts.reached));
}

metadata::Transaction plan_sentinel_rows(const cluster::ClusterView& view,
                                         const Contacts& contacts,
                                         const std::optional<env::Address>& own_address) {
    metadata::Transaction changes(view.rows);
    if (view.level() < features::kSentinel.level) {
        return changes;
    }
    const auto want = [&](const Bytes& key, const std::optional<Bytes>& value) {
        if (view.rows.find(key) != value) {
            changes.set(key, value);
        }
    };
    if (!own_address) {
        want(sentinel_key(contacts.self), std::nullopt);
        want(broken_links_key(contacts.self), std::nullopt);
        return changes;
    }
    want(sentinel_key(contacts.self), own_address->to_string());
    want(broken_links_key(contacts.self), list_broken_links(contacts.broken));
    if (should_become_entry(view, contacts)) {
        want(Bytes(kEntryNodeKey), std::to_string(contacts.self.value()));
    }
    for (const cluster::NodeRecord& node : view.metadata.nodes) {
        if (cluster::has_left(node.state) && node.id != contacts.self) {
            want(sentinel_key(node.id), std::nullopt);
            want(broken_links_key(node.id), std::nullopt);
        }
    }
    return changes;
}

metadata::Transaction plan_hand_over(const cluster::ClusterView& view, const Contacts& contacts) {
    metadata::Transaction changes(view.rows);
    const cluster::NodeRecord* const entry = find_entry(view);
    if (entry == nullptr || entry->id != contacts.self) {
        return changes;
    }
    for (const cluster::NodeRecord& node : view.metadata.nodes) {
        if (&node != entry && contacts.reached.contains(node.id) &&
            find_sentinel_address(view, node)) {
            changes.set(kEntryNodeKey, std::to_string(node.id.value()));
            break;
        }
    }
    return changes;
}

std::string sentinel_id_of(std::uint64_t store) {
    constexpr std::size_t kIdDigits = 40;
    constexpr std::string_view kDigits = "0123456789abcdef";
    std::string id;
    while (id.size() < kIdDigits) {
        id += kDigits[mix64(mix64(store) + id.size()) % kDigits.size()];
    }
    return id;
}

resp::SentinelView sentinel_view_of(const cluster::ClusterView& view,
                                    const Contacts& contacts,
                                    const env::Address& own_redis_address) {
    resp::SentinelView shown{.why_no_entry =
                                 view.level() < features::kSentinel.level
                                     ? std::string(needs_upgrade(features::kSentinel).message())
                                     : "the cluster has not chosen an entry node yet; try again"};
    if (const cluster::NodeRecord* const entry = find_entry(view)) {
        const Result<env::Address> address = entry->id == contacts.self
                                                 ? Result<env::Address>(own_redis_address)
                                                 : env::Address::parse(entry->resp_address);
        if (address.ok()) {
            shown.entry = {.id = sentinel_id_of(entry->store), .address = *address};
        }
    }
    for (const cluster::NodeRecord& node : view.metadata.nodes) {
        if (node.id == contacts.self) {
            shown.own_id = sentinel_id_of(node.store);
        } else if (const auto address = find_sentinel_address(view, node)) {
            shown.others.push_back({.id = sentinel_id_of(node.store),
                                    .address = *address,
                                    .is_down = contacts.lost.contains(node.id)});
        }
    }
    return shown;
}

}  // namespace kvstore::server

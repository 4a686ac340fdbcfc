// Follows a node's connections and gossip over time, to tell failures from passing trouble.
#pragma once

#include <chrono>
#include <map>
#include <optional>
#include <vector>

#include "base/time.h"
#include "server/failover/entry_node.h"

namespace kvstore::server {

// Runs on  One core; a value.
class PeerContacts {
public:
    // Longer than gossip and reconnects take after a partition has healed.
    static constexpr Duration kSettleTime = std::chrono::seconds(5);

    struct Peer {
        NodeId id;
        bool is_connected = false;
        bool is_alive = true;  // by gossip
        Duration silence{};    // if it is not connected: for how long it was silent before that
    };

    explicit PeerContacts(NodeId self) : self_(self) {}

    // Requires: called several times a second.
    void update(MonotonicTime now,
                const std::vector<Peer>& peers,
                const cluster::ClusterView& view);
    // As of the last update.
    [[nodiscard]] const Contacts& contacts() const { return contacts_; }
    // Whether it has heard from a majority within `span` before the last update.
    [[nodiscard]] bool has_heard_majority(Duration span, const cluster::ClusterView& view) const;

private:
    struct Link {
        MonotonicTime heard_at;
        bool is_connected = false;
        std::optional<MonotonicTime> broken_since{};
    };

    const NodeId self_;
    std::map<NodeId, Link> links_;
    Contacts contacts_{.self = self_};
    MonotonicTime updated_at_;
    bool has_had_majority_ = false;
    std::optional<MonotonicTime> lacked_majority_at_;
};

}  // namespace kvstore::server

#include "server/failover/peer_contacts.h"

#include <utility>

namespace kvstore::server {

// A peer is lost only if gossip and the connection agree. Gossip alone suspects a node that is
// slow, and repeats the verdicts of a node that was cut off itself.
void PeerContacts::update(MonotonicTime now,
                          const std::vector<Peer>& peers,
                          const cluster::ClusterView& view) {
    updated_at_ = now;
    contacts_ = {.self = self_, .reached = {self_}};
    for (const Peer& peer : peers) {
        Link& link = links_.try_emplace(peer.id, Link{.heard_at = now}).first->second;
        const bool was_connected = std::exchange(link.is_connected, peer.is_connected);
        const bool is_broken = !peer.is_connected && peer.is_alive;
        link.broken_since =
            is_broken ? std::optional(link.broken_since.value_or(now)) : std::nullopt;
        if (peer.is_connected) {
            link.heard_at = now;
            contacts_.reached.insert(peer.id);
            continue;
        }
        link.heard_at -= was_connected ? peer.silence : Duration();
        if (!link.broken_since) {
            contacts_.lost.insert(peer.id);
        } else if (now - *link.broken_since >= kSettleTime) {
            contacts_.broken.insert(peer.id);
        }
    }
    if (reaches_majority(view, contacts_)) {
        has_had_majority_ = true;
    } else if (has_had_majority_) {
        lacked_majority_at_ = now;
    }
    contacts_.is_settled = !lacked_majority_at_ || now - *lacked_majority_at_ >= kSettleTime;
}

bool PeerContacts::has_heard_majority(Duration span, const cluster::ClusterView& view) const {
    Contacts heard{.self = self_, .reached = {self_}};
    for (const auto& [peer, link] : links_) {
        if (updated_at_ - link.heard_at < span) {
            heard.reached.insert(peer);
        }
    }
    return reaches_majority(view, heard);
}

}  // namespace kvstore::server

#include "server/advertised.h"

#include <algorithm>
#include <string>

#include "config/peer_list.h"

namespace kvstore::server {
namespace {

std::string listed_host(const NodeOptions& config) {
    const auto peers = config::parse_initial_cluster(config.initial_cluster);
    if (config.initial_cluster.empty() || !peers.ok()) {
        return {};
    }
    const auto self = std::ranges::find(*peers, config.id, &config::NamedPeer::name);
    return self == peers->end() ? std::string() : self->address.host;
}

}  // namespace

bool has_address_for_others(const NodeOptions& config) {
    return !config::is_any_interface(config.advertise.host.empty() ? config.peer_addr
                                                                   : config.advertise) ||
           !listed_host(config).empty() || !config.own_hosts.empty();
}

env::Address advertised_peer(const NodeOptions& config, const env::Address& listening) {
    env::Address address = config.advertise.host.empty() ? config.peer_addr : config.advertise;
    if (config::is_any_interface(address)) {
        address.host = listed_host(config);
        if (address.host.empty()) {
            address.host = config.own_hosts.empty() ? "127.0.0.1" : config.own_hosts.front();
        }
    }
    if (address.port == 0) {
        address.port = listening.port;
    }
    return address;
}

env::Address advertised_to_clients(const env::Address& wanted,
                                   const env::Address& listening,
                                   const env::Address& peer) {
    env::Address address = wanted.host.empty() ? listening : wanted;
    if (config::is_any_interface(address)) {
        address.host = peer.host;
    }
    if (address.port == 0) {
        address.port = listening.port;
    }
    return address;
}

}  // namespace kvstore::server

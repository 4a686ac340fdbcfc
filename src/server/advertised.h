// Where others find this node, as far as that differs from where it listens.
#pragma once

#include "env/network.h"
#include "server/options.h"

namespace kvstore::server {

// Where peers find this node: `advertise`; without it the address listened on; where that names no
// interface, the one under which initial_cluster lists this node, or else the machine's own. Never
// an address that names no interface. Port 0, before or without a listener, becomes that of
// `listening`.
[[nodiscard]] env::Address advertised_peer(const NodeOptions& config,
                                           const env::Address& listening);

// Whether that is an address that other machines can call, as far as is known. Only this machine
// can where it listens on every interface and has no address but loopback.
[[nodiscard]] bool has_address_for_others(const NodeOptions& config);

// Where clients find one protocol: `wanted` (of the settings advertise_*); without it the address
// listened on, on the host where `peer` finds this node where that names no interface.
[[nodiscard]] env::Address advertised_to_clients(const env::Address& wanted,
                                                 const env::Address& listening,
                                                 const env::Address& peer);

}  // namespace kvstore::server

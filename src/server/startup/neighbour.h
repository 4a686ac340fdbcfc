// Lets servers share a machine and a working directory with only `-addr`, `-id` and `-peers`.
#pragma once

#include "base/status.h"
#include "server/options.h"

namespace kvstore::server {

// Moves a node without a given data directory to ./data-ID, if it owns that folder and not ./data.
// A new node moves there if it joins nodes of this machine by `peers` or `join`, has no port but
// `-addr`, and the default folder or ports are in use. It blocks until one of its peers is up. A node
// that moves leaves the default ports to its neighbours.
// Errors: kInvalidArgument: all its peers wait for each other. Those of listening.
Status make_room_beside_neighbours(NodeOptions& config);

}  // namespace kvstore::server

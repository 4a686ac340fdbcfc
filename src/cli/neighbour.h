// Lets servers share a machine and a working directory with only `-addr`, `-id` and `-peers`.
#pragma once

#include "base/status.h"
#include "server/config.h"

namespace kvstore::cli {

// Moves a node without a given data directory to ./data-ID, and away from the default ports, if it
// owns that folder. A new node moves there if it joins nodes of this machine by `peers`, has no
// port but `-addr`, and the owner of ./data runs. It blocks until one of its peers is up.
// Errors: kInvalidArgument: the node owns both folders, or all its peers wait for each other.
//         Those of listening.
Status make_room_beside_neighbours(server::Config& config);

}  // namespace kvstore::cli

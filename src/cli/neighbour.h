// Lets servers share a machine and a working directory with only `-addr`, `-id` and `-peers`.
#pragma once

#include "server/config.h"

namespace kvstore::cli {

// Gives a node its own folder and ports, if it joins nodes of this machine by `peers` and another
// node has the default ones. A node that can start with the defaults keeps them, and so does a
// new one that sets any of them. At a first start it blocks until one of its peers is up.
void make_room_beside_neighbours(server::Config& config);

}  // namespace kvstore::cli

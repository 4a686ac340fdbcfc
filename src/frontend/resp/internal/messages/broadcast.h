// Requests that every core of every node answers: the all-nodes call (cluster/all_nodes.h), which the
// main core of each node passes on to its cores. Hub::broadcast() sends one.
//
// Each core starts the requests of one sending core in their order, at most once, and never from
// within a command's handler.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "async/task.h"
#include "base/bytes.h"

namespace kvstore::resp {

class Hub;

// A new one needs a row in broadcast.cc, which has its handler and its timeout.
enum class Broadcast : std::uint8_t { kMessages, kSubscriptions, kScript, kKeyspaceEvents };

struct BroadcastResult {
    std::vector<Bytes> responses;   // of all cores, without the empty ones, in no order
    std::size_t missing_nodes = 0;  // see cluster::AllNodesResult::missing
};

// Requires of both: `home` is the main core's hub. The hubs of the other cores are created before a
//                   request can arrive, and destroyed after the task has ended.
void serve_broadcasts(Hub& home);
async::Task<void> stop_serving_broadcasts(Hub* home);

}  // namespace kvstore::resp

// The requests of the front end that every core of every node answers. Hub::broadcast() sends one.
#pragma once

#include <cstdint>

#include "async/task.h"
#include "redis/all_cores.h"

namespace kvstore::resp {

class Hub;

// A new one needs a row in broadcast.cc, which has its handler and its timeout.
enum class Broadcast : std::uint8_t { kMessages, kSubscriptions, kKeyspaceEvents };

// Requires of both: `home` is the main core's hub. The hubs of the other cores are created before a
//                   request can arrive, and destroyed after the task has ended.
void serve_broadcasts(Hub& home);
async::Task<void> stop_serving_broadcasts(Hub* home);

}  // namespace kvstore::resp

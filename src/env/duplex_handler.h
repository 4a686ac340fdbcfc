// A connection handler that receives input while its output is backed up.
#pragma once

#include "env/network.h"

namespace kvstore::env {

// The socket layer stops reading above Connection::kOutputHighWater, except for handlers of this
// kind. They bound their input themselves, with Connection::pause_input() (env/client_flow.h).
class DuplexHandler : public ConnectionHandler {};

[[nodiscard]] inline bool is_duplex(const ConnectionHandler* handler) {
    return dynamic_cast<const DuplexHandler*>(handler) != nullptr;
}

}  // namespace kvstore::env

// Reports a command to the monitors and the slow log.
//
// While either is on, every session of the core has a mode (Session::note_mode()), so its requests
// run one by one and pass through here. Otherwise no request comes near this code.
#pragma once

#include <memory>

#include "frontend/resp/command.h"
#include "frontend/resp/command_names.h"
#include "frontend/resp/internal/command_log/slow_log.h"

namespace kvstore::resp {

// `description` is what describe_for_monitors() returns.
void show_to_monitors(Hub& hub, ByteView description);

// Lifetime  Made right before a request is dispatched. Dropped if the request has to wait.
class Observation {
public:
    // Ignores a request that is no valid command, since it may be a mistyped login.
    Observation(Session& session, const CommandSpec* spec, Arguments arguments);

    // May evict any connection.
    void on_started();

private:
    Session& session_;
    const Slot* const last_before_;
    Bytes description_;  // empty: there is no monitor
    std::unique_ptr<SlowCommand> timed_;
};

}  // namespace kvstore::resp

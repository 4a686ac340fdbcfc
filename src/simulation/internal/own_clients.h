// Clients with a keyspace and checks of their own. They run beside the plain ones, or instead.
#pragma once

#include <string>

#include "history/call.h"

namespace kvstore::simulation::internal {

// Lifetime  Of one run; ends before its world.
// Runs on   Outside all hosts; the clients run on a machine of their own.
class OwnClients {
public:
    virtual ~OwnClients() = default;

    // Makes the keyspace, and starts the clients when it exists.
    virtual void start() = 0;
    [[nodiscard]] virtual bool has_begun() const = 0;
    virtual void stop() = 0;
    [[nodiscard]] virtual bool is_idle() const = 0;
    // Begins the last reads; is_idle() tells their end.
    virtual void finish() = 0;
    // What did not hold, for people; empty: nothing.
    [[nodiscard]] virtual std::string judge() const = 0;
    [[nodiscard]] virtual const history::History& calls() const = 0;
};

}  // namespace kvstore::simulation::internal

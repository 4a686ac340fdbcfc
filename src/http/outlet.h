// The way to a client that is sent messages for as long as it listens.
#pragma once

#include <cstddef>

#include "async/task.h"
#include "base/bytes.h"
#include "base/status.h"
#include "base/time.h"

namespace kvstore::http {

// Every wait ends early with one of these errors, which have no effect: kDeadlineExceeded, or
// kUnavailable when the client has gone or the server stops.
//
// Runs on   The core of its server.
class Outlet {
public:
    // Queues a message. It is dropped when the client has gone.
    virtual void write(ByteView message) = 0;
    // Suspends: until little of what was written is left to send.
    virtual async::Task<Status> wait_for_room() = 0;
    // Suspends: for `span`, or until nudge().
    // Errors:   also kOverloaded: there is no memory for another long-lived stream.
    virtual async::Task<Status> pause(Duration span) = 0;
    // Ends the pause() under way, or else the next one. Nobody is resumed inside this call.
    virtual void nudge() = 0;

    // Tells how much memory the service holds for this client now.
    virtual void hold(std::size_t bytes) = 0;
    // As hold(), for memory that does not come free by waiting. Large messages do not wait for it.
    virtual void keep(std::size_t bytes) { hold(bytes); }

protected:
    ~Outlet() = default;
};

}  // namespace kvstore::http

// A connection as the server sees it, whichever version of HTTP it speaks.
#pragma once

#include <memory>

#include "base/status.h"
#include "base/time.h"
#include "env/network.h"

namespace kvstore::http::internal {

class Link {
public:
    // As in env::ConnectionHandler.
    virtual void on_input() = 0;
    virtual void on_output_drained() = 0;
    virtual void on_input_end() = 0;
    virtual void on_closed(const Status& reason) = 0;

    // Closes now if idle, and behind the answers under way if not.
    virtual void close_when_idle() = 0;
    // Refuses what has come of a request; the connection ends when that is sent.
    virtual void give_up() = 0;
    virtual void abort() = 0;

    // When its last request came on this core.
    [[nodiscard]] virtual MonotonicTime used_at() const = 0;
    // Ends the connection here, if it is between two requests. Returns: null if it is not.
    virtual std::unique_ptr<env::DetachedConnection> try_release() = 0;

protected:
    ~Link() = default;
};

}  // namespace kvstore::http::internal

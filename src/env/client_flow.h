// Flow control for the connection of a client.
//
// A client that reads its replies is slowed down to the pace of its reading, and costs little
// memory. A client that writes a whole pipeline before it reads would wait for ever under that rule.
// So while both directions are full and the client takes nothing, both limits rise step by step. They
// rise together: the connection holds about twice its requests or twice its replies, whichever is
// less. The budget (env/client_budget.h) ends a connection that grows too large.
#pragma once

#include <cstddef>

#include "base/callback.h"
#include "base/time.h"
#include "env/clock.h"
#include "env/network.h"
#include "env/timer.h"

namespace kvstore::env {

// Lifetime  Owned by the DuplexHandler of the connection; ends no later than the connection.
// Runs on   One core.
class ClientFlow {
public:
    // `on_change` is called from a timer when the limits have changed. It runs the requests that
    // can run now, and calls update().
    ClientFlow(Clock& clock,
               Connection& connection,
               std::size_t budget_bytes,
               Callback<void()> on_change);

    // Whether requests must wait until the client has taken some output.
    [[nodiscard]] bool is_backed_up() const {
        return connection_.output_size() > Connection::kOutputHighWater + extra_bytes_;
    }

    // Pauses or resumes reading. To be called after input came, requests ran or output was added.
    // `is_waiting`: the requests in the input cannot run now.
    void update(bool is_waiting) {
        if (is_waiting || is_paused_) {
            adjust(is_waiting);
        }
    }
    void on_output_drained();

    // Returns: the memory that input and output take.
    [[nodiscard]] std::size_t measure();

private:
    void adjust(bool is_waiting);

    Clock& clock_;
    Connection& connection_;
    const Duration step_interval_;
    Callback<void()> on_change_;
    Timer timer_;                  // runs while the input is paused and the output is backed up
    std::size_t extra_bytes_ = 0;  // added to both limits
    std::size_t output_peak_ = 0;  // since the output was last nearly empty
    bool is_paused_ = false;
};

}  // namespace kvstore::env

// One blocking command, from its first attempt to its reply.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "async/sync.h"
#include "async/task.h"
#include "env/timer.h"
#include "frontend/resp/internal/blocking/wait_queues.h"
#include "redis/wait_rule.h"

namespace kvstore::resp {

class Hub;
class Session;
class Slot;

// Runs the command as a program until its reply is not null.
//
// Lifetime  In the frame of run(). Its session points to it meanwhile.
// Runs on   One core.
//
// Invariants
//   an attempt is sent only while the client is connected, and a retry only before the timeout
//   an attempt under way is awaited, and its reply is sent unless it is null
//   a waiter that was woken either finds nothing, or wakes the next in its queues
class Waiter {
public:
    // Of two reasons, the later one in this list counts.
    enum class Stop : std::uint8_t {
        kTimeout,     // the reply is null
        kUnblock,     // the reply is an error
        kDisconnect,  // there is no reply, and later commands do not run
    };

    Waiter(Slot& slot, const redis::WaitRule& rule);
    Waiter(const Waiter&) = delete;
    Waiter& operator=(const Waiter&) = delete;

    // Finishes the slot. It reads `rule` before it suspends.
    // Requires: the slot is alone in its pipeline, and has the arguments and the keyspace.
    static async::Task<void> run(Slot* slot, redis::WaitRule rule);

    // Requires: the connection is open.
    [[nodiscard]] Session& session() const;
    // Whether its first attempt has found nothing, and it still waits.
    [[nodiscard]] bool is_blocked() const { return is_retry_ && !stop_; }
    [[nodiscard]] bool is_trying() const { return is_trying_; }

    // These four take effect from the run queue.
    // Makes it try again, also if an attempt is under way.
    void wake();
    // As wake(). If it was idle, and this attempt ends its wait, it wakes `next_count` waiters.
    void wake_as_last(std::size_t next_count);
    // To be called when a CLIENT PAUSE has ended.
    void resume() { changed_.set(); }
    void stop(Stop why);

private:
    // Returns: the error of the last attempt. The slot's reply is empty if it has found nothing.
    async::Task<Status> keep_trying();
    [[nodiscard]] bool is_paused() const;
    void track_keys_again() const;
    void block();
    void end(const Status& failure);

    Slot& slot_;
    Hub& hub_;
    const unsigned database_;
    std::vector<WaitQueues::Place> places_;
    async::Event changed_;
    env::Timer timeout_;
    std::optional<Stop> stop_;
    bool is_tracked_ = false;
    bool is_retry_ = false;
    bool is_trying_ = false;
    bool is_woken_ = false;       // since its last attempt began
    std::size_t next_count_ = 1;  // it wakes so many if it leaves after a wake
};

}  // namespace kvstore::resp

// A client's waiters for each lock, in order of arrival. Only the first one contacts the server, so
// a release wakes one waiter for each client. The server alone decides who holds the lock.
#pragma once

#include <condition_variable>
#include <cstdint>
#include <map>
#include <mutex>
#include <stop_token>
#include <string>
#include <string_view>

#include "clock.h"

namespace kvstore::detail {

// Runs on  Any thread.
class LockQueues {
    using Queue = std::map<std::uint64_t, std::condition_variable_any>;
    using Queues = std::map<std::string, Queue>;

public:
    // A place in the queue of one name, from construction to destruction.
    class Waiter {
    public:
        Waiter(LockQueues& owner, std::string_view name);
        Waiter(const Waiter&) = delete;
        Waiter& operator=(const Waiter&) = delete;
        ~Waiter();

        // Returns: whether all earlier waiters have left.
        bool wait_for_turn(Time until, const std::stop_token& stop);

    private:
        LockQueues& owner_;
        Queues::iterator queue_;
        Queue::iterator place_;
    };

private:
    std::mutex mutex_;
    Queues queues_;
    std::uint64_t last_number_ = 0;
};

}  // namespace kvstore::detail

// Gives every core of a node a Kv over the home core's shards and catalogue.
#pragma once

#include <cstddef>
#include <memory>
#include <vector>

#include "async/task.h"
#include "env/core_link.h"
#include "kv/kv.h"
#include "replication/cores/calls.h"
#include "replication/cores/shard_server.h"
#include "replication/cores/shared_clock.h"

namespace kvstore::kv {

// Lifetime  Ends before the home core's Kv. Call stop(), stop that Kv and its host, then close().
// Runs on   The home core, but for of().
class Guests {
public:
    struct Bounds {
        std::size_t call_bytes_max = 256U << 20U;   // from one core, until they are answered
        std::size_t reply_bytes_max = 256U << 20U;  // to all cores, until they have arrived
    };

    // The other cores may use their Kv in any work that is posted to them afterwards.
    Guests(Kv& home, Bounds bounds);
    Guests(const Guests&) = delete;
    Guests& operator=(const Guests&) = delete;
    ~Guests();

    // Any core may ask, but only `core` may use the result.
    [[nodiscard]] Kv& of(env::CoreId core) const;

    // Posts what the home core shows now to the others.
    void follow();
    // Suspends: until all of them show it.
    async::Task<void> wait_until_followed();

    // Makes the other cores refuse new work, and waits for their coroutines.
    async::Task<void> stop();
    // Suspends: until their commands are answered, which the host's stop() has done.
    async::Task<void> close();

private:
    Kv& home_;
    env::CoreLinks links_;
    replication::SharedClock clock_;
    replication::ReplyRoom room_;
    replication::ShardServer server_;
    std::vector<std::unique_ptr<Guest>> guests_;  // by core; null for home
};

}  // namespace kvstore::kv

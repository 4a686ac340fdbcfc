// Gives every other core of a node a Kv with a copy of the home core's catalogue.
#pragma once

#include <cstdint>
#include <memory>
#include <vector>

#include "async/task.h"
#include "kv/kv.h"
#include "replication/cores/spread.h"

namespace kvstore::kv {

// Lifetime  Owned by the home core's Kv. refuse(), then end(), before destruction.
// Runs on   The home core, but where said.
class Guests {
public:
    // The other cores may use their Kv in any work that is posted to them afterwards.
    Guests(Kv& home, replication::Spread& spread);
    Guests(const Guests&) = delete;
    Guests& operator=(const Guests&) = delete;
    ~Guests();

    // Any core may ask, but only `core` may use the result. Requires: `core` is not home.
    [[nodiscard]] Guest& of(env::CoreId core) const { return *guests_[core.value()]; }

    // Posts what the home core shows now to the others.
    void follow();
    // Suspends: until all of them show it.
    async::Task<void> wait_until_followed();

    // Makes the other cores refuse new work, and waits for their coroutines. They still serve the
    // reads of other cores.
    async::Task<void> refuse();
    // Requires: the home core has no coroutine under way either.
    async::Task<void> end();

private:
    Kv& home_;
    replication::Spread& spread_;
    std::vector<std::unique_ptr<Guest>> guests_;  // by core; null for home
    std::uint64_t shown_count_ = 0;
};

}  // namespace kvstore::kv

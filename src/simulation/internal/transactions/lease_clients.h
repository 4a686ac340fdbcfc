// Clients that hold leases with keys in several shards, keep them, and revoke them or let them run
// out. history/checks/leases.h judges them.
#pragma once

#include <cstdint>
#include <deque>

#include "history/checks/leases.h"
#include "kv/lease/leases.h"
#include "simulation/internal/transactions/calls.h"

namespace kvstore::simulation::internal::transactions {

// Lifetime  Of one run.
// Runs on   The clients' machine.
class LeaseClients {
public:
    // "At most a second late", and the time in which a new leader finds its feet.
    static constexpr Duration kLateMax = std::chrono::milliseconds(1'500);

    explicit LeaseClients(Caller& caller) : caller_(caller) {}

    // Starts the client of one more lease, unless several are held already.
    async::Task<void> begin_one();

    [[nodiscard]] std::size_t count() const { return held_.size(); }
    // `end` is a read of the whole keyspace behind all other calls.
    [[nodiscard]] history::CheckReport judge(const Reply<Values>& end,
                                             const history::LeaseOptions& options) const;

private:
    struct Held {
        kv::LeaseId id = 0;
        std::uint64_t number = 0;
        history::LeaseLife life;
    };

    async::Task<void> hold();
    async::Task<void> live(Held* held);
    async::Task<void> tie_keys(Held* held);
    async::Task<void> look(Held* held);

    Caller& caller_;
    std::deque<Held> held_;
    std::uint32_t holder_count_ = 0;
};

}  // namespace kvstore::simulation::internal::transactions

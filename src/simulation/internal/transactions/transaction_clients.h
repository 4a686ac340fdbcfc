// The clients of transactions over shards, request ids, watches and leases, in a keyspace of their
// own, and the judgement of what they were told.
//
// They act in rushes, all at once: at a steady beat, and just before each fault. So few calls
// contend for their keys, and faults strike transactions at every step.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "history/checks/answers.h"
#include "simulation/internal/faults/faults.h"
#include "simulation/internal/keyspaces.h"
#include "simulation/internal/plan.h"
#include "simulation/internal/transactions/all_or_nothing_clients.h"
#include "simulation/internal/transactions/bank_clients.h"
#include "simulation/internal/transactions/caller.h"
#include "simulation/internal/transactions/lease_clients.h"
#include "simulation/internal/transactions/list_clients.h"
#include "simulation/internal/transactions/pair_clients.h"
#include "simulation/internal/transactions/request_clients.h"
#include "simulation/internal/transactions/watch_clients.h"

namespace kvstore::simulation::internal::transactions {

// Lifetime  Of one run; ends before its world.
// Runs on   Outside all hosts; the clients run on a machine of their own.
class TransactionClients {
public:
    // Requires: plan.transactions.
    TransactionClients(sim::World& world, Fleet& fleet, const Faults& faults, const Plan& plan);

    // Makes the keyspace, and starts the clients when it serves.
    void start();
    [[nodiscard]] bool has_begun() const { return has_begun_; }
    void stop() { caller_.stop(); }
    [[nodiscard]] bool is_idle() const { return caller_.is_idle(); }

    // Reads all that the judgement needs; is_idle() tells the end.
    // Requires: is_idle() after stop(), and no call of unknown outcome can still take effect.
    void finish();
    // A prepared part, an unsettled decision or a lease that a replica holds; empty: none.
    [[nodiscard]] std::string find_leftover();
    // What did not hold, for people; empty: nothing. Requires: finish() has ended.
    [[nodiscard]] std::string judge(std::vector<history::Fault> faults) const;

    [[nodiscard]] const history::History& calls() const { return caller_.calls(); }
    [[nodiscard]] std::uint64_t delivery_count() const { return watches_.delivery_count(); }
    [[nodiscard]] std::uint64_t lease_count() const { return leases_.count(); }

private:
    using Deed = async::Task<void> (*)(TransactionClients& self);

    async::Task<void> begin();
    async::Task<void> act();
    [[nodiscard]] Duration until_next_rush();
    async::Task<void> read_the_end();

    sim::World& world_;
    Fleet& fleet_;
    const Faults& faults_;
    const Plan& plan_;
    Caller caller_;
    Keyspaces keyspace_;
    ListClients lists_{caller_};
    BankClients bank_{caller_};
    PairClients pairs_{caller_};
    RequestClients requests_{caller_};
    AllOrNothingClients all_or_nothing_{caller_};
    LeaseClients leases_{caller_};
    WatchClients watches_{caller_};
    std::vector<Deed> deeds_;  // each as often as its weight
    bool has_begun_ = false;
    std::optional<Reply<Values>> end_;
};

}  // namespace kvstore::simulation::internal::transactions

// One memory budget for the clients of all cores.
//
// The budget is not divided: any core may use all of it. Each core keeps the accounts of its own
// connections (client_budget.h) and adds what it holds to one sum. When the sum passes the budget,
// all cores measure again, and the largest connection of the node is closed. That takes a few turns.
// Meanwhile the sum may reach twice the budget; beyond that each core refuses by itself.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <vector>

#include "async/sync.h"
#include "async/task.h"
#include "env/client_budget.h"
#include "env/env.h"

namespace kvstore::env {

// Lifetime  Outlives all accounts. stop() before destruction.
// Runs on   The main core, but for of().
class SharedBudget {
public:
    SharedBudget(Env& env, std::size_t bytes_max);
    SharedBudget(const SharedBudget&) = delete;
    SharedBudget& operator=(const SharedBudget&) = delete;
    ~SharedBudget();

    // Any core may ask, but only `core` may use the result.
    [[nodiscard]] ClientBudget& of(CoreId core) const;

    [[nodiscard]] std::size_t bytes_max() const { return bytes_max_; }
    // The bytes that all connections hold. The part of other cores can be a moment old.
    std::size_t measure();
    [[nodiscard]] std::uint64_t eviction_count() const;
    [[nodiscard]] std::uint64_t refusal_count() const;

    // Suspends: until no core uses another's budget any more.
    async::Task<void> stop();

private:
    class Part;

    async::Task<void> settle();
    // Returns: whether a connection was closed.
    async::Task<bool> evict_largest();

    Env& env_;
    const std::size_t bytes_max_;
    std::vector<std::unique_ptr<Part>> parts_;  // by core
    std::atomic<std::size_t> bytes_ = 0;
    std::atomic<std::size_t> pinned_bytes_ = 0;
    std::atomic<std::size_t> lent_bytes_ = 0;
    std::atomic<bool> is_settling_due_ = false;
    async::Gate settling_;
};

}  // namespace kvstore::env

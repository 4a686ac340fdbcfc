// One budget for the memory that requests and replies hold, whatever their protocol.
//
// Each connection has an account. A protocol asks for room before it builds something large, and a
// refusal fails that request alone. It reports other growth afterwards; above the budget the
// largest holders are disconnected. Shrinking need not be reported, because every holder is measured
// again before a client is refused or disconnected.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <map>
#include <string>

#include "base/status.h"

namespace kvstore::env {

struct Holding {
    std::size_t bytes = 0;         // freed when the connection ends
    std::size_t pinned_bytes = 0;  // held until work under way ends, even without the connection
};

// A connection as the budget sees it. The calls may come while any connection runs a request.
class MemoryHolder {
public:
    [[nodiscard]] virtual Holding measure() = 0;
    // The protocol and the peer, for the log.
    [[nodiscard]] virtual std::string describe() const = 0;
    // Ends the connection, and tells the client `why` where the protocol has a place for it.
    // Must not close or destroy an account within the call.
    virtual void evict(const Status& why) = 0;

protected:
    ~MemoryHolder() = default;
};

class ClientAccount;

// Joins the budget of one core with those of the others (shared_budget.h).
class OtherBudgets {
public:
    // Tells what this core holds, or is about to. Returns: how much it may hold now.
    virtual std::size_t report(Holding holding) = 0;
    // Counts the loans of all cores. Any thread may use it.
    [[nodiscard]] virtual std::atomic<std::size_t>& lent_bytes() = 0;

protected:
    ~OtherBudgets() = default;
};

// Lifetime  Owned by the node; outlives its accounts.
// Runs on   One core. With several cores, each has a budget for its own connections.
class ClientBudget {
public:
    // A connection that holds no more is never refused or disconnected, so that small requests and
    // health checks are always served. The limit on connections bounds their sum.
    static constexpr std::size_t kExemptBytes = 16U << 10U;

    struct Statistics {
        // Any core may read both.
        std::atomic<std::uint64_t> evictions = 0;
        std::atomic<std::uint64_t> refusals = 0;
    };

    // The size for a process that may use `memory_bytes`; 0: that limit is not known.
    [[nodiscard]] static std::size_t default_bytes(std::uint64_t memory_bytes);

    // `others` outlives the budget; null: there is no other core.
    explicit ClientBudget(std::size_t bytes_max = default_bytes(0), OtherBudgets* others = nullptr)
        : bytes_max_(bytes_max),
          others_(others),
          lent_bytes_(others != nullptr ? others->lent_bytes() : own_lent_bytes_) {}
    ClientBudget(const ClientBudget&) = delete;
    ClientBudget& operator=(const ClientBudget&) = delete;
    ~ClientBudget();

    [[nodiscard]] std::size_t bytes_max() const { return bytes_max_; }
    [[nodiscard]] const Statistics& statistics() const { return statistics_; }
    // Measures every holder. Returns: their sum.
    std::size_t measure();
    // Both are as last measured.
    [[nodiscard]] Holding held() const { return held_; }
    [[nodiscard]] std::size_t largest_bytes() const;
    // Returns: false when no holder has more than `bytes`.
    bool evict_largest_above(std::size_t bytes);

private:
    friend class ClientAccount;
    friend class ReadLoan;

    [[nodiscard]] std::size_t total() const { return held_.bytes + held_.pinned_bytes; }
    // Tells the other cores what this one holds with `bytes` more. Returns: how much it may hold.
    std::size_t report(std::size_t bytes = 0);
    [[nodiscard]] ClientAccount* find_largest() const;
    [[nodiscard]] Status refusal(std::size_t wanted) const;

    const std::size_t bytes_max_;
    OtherBudgets* const others_;
    Holding held_;  // the sum over accounts_
    std::atomic<std::size_t> own_lent_bytes_ = 0;
    std::atomic<std::size_t>& lent_bytes_;
    // Ordered by age, not by address, so that a simulated run can be replayed.
    std::map<std::uint64_t, ClientAccount*> accounts_;
    std::uint64_t last_number_ = 0;
    Statistics statistics_;
};

// The share of one connection in the budget.
//
// Lifetime  Outlives its loans. It may outlive its holder after close().
// Runs on   The core of its budget.
class ClientAccount {
public:
    ClientAccount(ClientBudget& budget, MemoryHolder& holder);
    ClientAccount(const ClientAccount&) = delete;
    ClientAccount& operator=(const ClientAccount&) = delete;
    ~ClientAccount() { close(); }

    // Measures the holder. Above the budget, evicts the largest holders, which may include this one.
    void update();

    // Makes room for `bytes` on top of the holding, by evicting clearly larger holders. Reserves
    // nothing: use the room and call update() before other requests run.
    // Errors: kTooLarge: the whole budget is too small. kOverloaded: there is no room now.
    Status make_room(std::size_t bytes);

    // The sum of its loans. No eviction frees them, unless the holder counts them itself.
    [[nodiscard]] std::size_t lent_bytes() const { return lent_bytes_; }

    // Leaves the budget. The holder is not called again.
    void close();

private:
    friend class ClientBudget;
    friend class ReadLoan;

    void measure();
    void record(Holding holding);

    ClientBudget& budget_;
    MemoryHolder* holder_;  // null once closed
    const std::uint64_t number_;
    Holding held_;
    std::atomic<std::size_t> lent_bytes_ = 0;
    std::atomic<bool> has_ended_ = false;  // evicted or closed
};

// The values that one read has copied and that are not in a reply yet. Other threads may copy faster
// than the core takes the results, and cannot evict. So all loans together have a bound of their
// own, which is the size of the budget.
//
// Runs on   The core of its account; grow() on any thread.
class ReadLoan {
public:
    // Without an account, the loan has no bound.
    explicit ReadLoan(ClientAccount* account) : account_(account) {}
    ReadLoan(const ReadLoan&) = delete;
    ReadLoan& operator=(const ReadLoan&) = delete;
    ~ReadLoan();

    // Errors: those of ClientAccount::make_room(); kUnavailable: the connection has ended.
    Status grow(std::size_t bytes);
    [[nodiscard]] ClientAccount* account() const { return account_; }
    // Whether the connection has ended. Runs on any thread.
    [[nodiscard]] bool has_ended() const { return account_ != nullptr && account_->has_ended_; }

private:
    ClientAccount* const account_;
    std::atomic<std::size_t> bytes_ = 0;
    std::atomic<bool> is_first_ = false;  // nothing else was lent when it began
    std::atomic<bool> was_refused_ = false;
};

}  // namespace kvstore::env

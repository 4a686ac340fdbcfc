// Renews the leases of a client. Those that are due together share one call.
#pragma once

#include <atomic>
#include <cstdint>
#include <map>
#include <memory>
#include <stop_token>
#include <vector>

#include "call.h"

namespace kvstore::detail {

// The part of a lease that its holder and the keeper share.
struct Tenure {
    std::uint64_t id = 0;
    Duration ttl{};
    std::atomic<Time> kept_at{};  // when the last grant or renewal that succeeded was sent
    std::stop_source lost{};

    // The last tenth is for the holder to stop in, and for clocks that run at different rates.
    [[nodiscard]] Time safe_until() const { return kept_at.load() + ttl / 10 * 9; }
};

// Runs on  The client's thread.
class Keeper {
public:
    explicit Keeper(Engine& engine) : engine_(engine) {}

    void keep(const std::shared_ptr<Tenure>& tenure);
    // From now on the lease is also lost when `key` no longer has `revision`.
    void guard(std::uint64_t lease, Bytes key, std::uint64_t revision);
    // Stops renewing the lease, and tells its holder.
    void drop(std::uint64_t lease);
    void close();

private:
    struct Entry {
        explicit Entry(Loop& loop) : renewal(loop), expiry(loop) {}

        std::shared_ptr<Tenure> tenure;
        Timer renewal;
        Timer expiry;
        Bytes key;
        std::uint64_t revision = 0;
    };

    void schedule(Entry& entry);
    void renew_at(Entry& entry, Time time);
    void renew_due();
    void on_renewed(const std::vector<std::uint64_t>& leases, Ending ending);
    void check_key(const Entry& entry);

    Engine& engine_;
    std::map<std::uint64_t, Entry> entries_;
    std::vector<std::uint64_t> due_;
};

}  // namespace kvstore::detail

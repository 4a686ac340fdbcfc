// Leases and locks. Both are safe to share between threads.
#pragma once

#include <cstdint>
#include <memory>
#include <stop_token>
#include <utility>

#include "kvstore/options.h"

namespace kvstore {
namespace detail {
class Holding;
}

// A lifetime that keys share. The client renews it until it is released or destroyed.
class KVSTORE_API Lease {
public:
    explicit Lease(std::unique_ptr<detail::Holding> holding);
    Lease(Lease&&) noexcept;
    Lease& operator=(Lease&&) noexcept;
    // Calls release(). If that fails, the lease runs out.
    ~Lease();

    // For WriteOptions::lease.
    [[nodiscard]] std::uint64_t id() const;
    // Becomes true before the lease can run out on the server, also in a process that was suspended.
    [[nodiscard]] bool is_lost() const;
    // Is stopped when the lease is lost or released. Its callbacks must not block.
    [[nodiscard]] std::stop_token lost() const;
    // Ends the lease and deletes its keys. A lease that has ended already is no error.
    Status release(const CallOptions& options = {});

private:
    std::unique_ptr<detail::Holding> holding_;
};

// A key that one holder has at a time. It is also lost when a renewal finds the key changed.
class Lock : public Lease {
public:
    Lock(Lease lease, std::uint64_t token) : Lease(std::move(lease)), token_(token) {}

    // Is higher for each holder. The protected system should refuse lower tokens than it has seen.
    [[nodiscard]] std::uint64_t token() const { return token_; }

private:
    std::uint64_t token_;
};

}  // namespace kvstore

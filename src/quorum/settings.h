// The choices that a quorum keyspace has beside its replication factor.
#pragma once

#include <algorithm>
#include <cstdint>
#include <string>

#include "base/status.h"

namespace kvstore::quorum {

inline constexpr std::uint32_t kReplicasMax = 7;

// In a request, 0 stands for the default, or for no change.
struct Settings {
    std::uint32_t r = 0;  // 0: a majority, whatever the factor is
    std::uint32_t w = 0;
    std::uint32_t virtual_nodes = 0;
    std::uint32_t slices = 0;
    std::uint64_t grace_ms = 0;

    [[nodiscard]] std::uint32_t r_of(std::uint32_t replicas) const { return of(r, replicas); }
    [[nodiscard]] std::uint32_t w_of(std::uint32_t replicas) const { return of(w, replicas); }
    // Takes from `others` what is 0 here.
    [[nodiscard]] Settings over(const Settings& others) const;
    // Errors: kInvalidArgument that names the setting and its bounds.
    Status check(std::uint32_t factor) const;
    // For users; empty when every read meets every write.
    [[nodiscard]] std::string warning(std::uint32_t factor) const;

    friend bool operator==(const Settings&, const Settings&) = default;

private:
    static std::uint32_t of(std::uint32_t wanted, std::uint32_t replicas) {
        return wanted == 0 ? (replicas / 2) + 1 : std::min(wanted, replicas);
    }
};

inline constexpr Settings kDefaultSettings{
    .virtual_nodes = 128, .slices = 4, .grace_ms = 3'600'000};

}  // namespace kvstore::quorum

// Cache mode: a keyspace with a size limit, whose leaders delete keys to stay within it. That is
// "cache eviction". It is unrelated to the engine's eviction, which moves records to the disk.
// docs/internals/cache.md has the design.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/fields.h"
#include "base/level.h"

namespace kvstore::mvcc {

inline constexpr Level kCacheLevel{3};
inline constexpr std::uint64_t kCacheBytesMax = std::uint64_t{1} << 50U;

// Keyspace records and backups store these numbers.
enum class CachePolicy : std::uint8_t {
    kNoEviction = 0,
    kAllKeysLru = 1,
    kAllKeysLfu = 2,
    kAllKeysRandom = 3,
    kVolatileLru = 4,
    kVolatileLfu = 5,
    kVolatileRandom = 6,
    kVolatileTtl = 7,
};

// As Redis names them, by number.
inline constexpr auto kCachePolicyNames = std::to_array<std::string_view>({
    "noeviction",
    "allkeys-lru",
    "allkeys-lfu",
    "allkeys-random",
    "volatile-lru",
    "volatile-lfu",
    "volatile-random",
    "volatile-ttl",
});

[[nodiscard]] constexpr std::string_view name_of(CachePolicy policy) {
    return kCachePolicyNames[static_cast<std::size_t>(policy)];
}

[[nodiscard]] constexpr std::optional<CachePolicy> parse_cache_policy(std::string_view name) {
    const auto* const found = std::ranges::find(kCachePolicyNames, name);
    return found != kCachePolicyNames.end()
               ? std::optional(static_cast<CachePolicy>(found - kCachePolicyNames.begin()))
               : std::nullopt;
}

// All names, with commas between them.
[[nodiscard]] inline std::string list_cache_policies() {
    std::string list;
    for (const std::string_view name : kCachePolicyNames) {
        list.append(list.empty() ? "" : ", ").append(name);
    }
    return list;
}

// Whether it evicts only keys that expire.
[[nodiscard]] constexpr bool is_volatile(CachePolicy policy) {
    return policy >= CachePolicy::kVolatileLru;
}
[[nodiscard]] constexpr bool is_lru(CachePolicy policy) {
    return policy == CachePolicy::kAllKeysLru || policy == CachePolicy::kVolatileLru;
}
[[nodiscard]] constexpr bool is_lfu(CachePolicy policy) {
    return policy == CachePolicy::kAllKeysLfu || policy == CachePolicy::kVolatileLfu;
}

// As in Redis, either can be set without the other.
struct CacheOptions {
    std::uint64_t bytes_max = 0;  // 0: no limit
    CachePolicy policy = CachePolicy::kNoEviction;

    [[nodiscard]] bool is_on() const { return *this != CacheOptions(); }
    [[nodiscard]] bool is_valid() const {
        return bytes_max <= kCacheBytesMax && policy <= CachePolicy::kVolatileTtl;
    }
    [[nodiscard]] bool tracks_reads() const { return is_lru(policy) || is_lfu(policy); }

    static auto fields(auto& it) { return field_list(it.bytes_max, it.policy); }
    friend bool operator==(const CacheOptions&, const CacheOptions&) = default;
};

}  // namespace kvstore::mvcc

// Compares the keys of two sites, a bounded part at a time.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "feeds/base/shared.h"
#include "feeds/link/protocol.h"

namespace kvstore::feeds {

// From this level on, sites also compare expiry dates, the pages of collections, and inventories.
inline constexpr Level kCompareDetailsLevel{4};

// The date of a TTL moves a little with the clock of its shard.
inline constexpr std::uint64_t kDateToleranceMs = 1000;
[[nodiscard]] constexpr bool is_same_date(std::uint64_t one_ms, std::uint64_t other_ms) {
    return (one_ms > other_ms ? one_ms - other_ms : other_ms - one_ms) <= kDateToleranceMs;
}

// The place before a key, or before a page of its collection.
struct KeyPlace {
    Bytes key{};
    std::uint64_t page = 0;
};

struct HashedKey {
    Bytes key{};
    std::uint64_t hash = 0;           // of a collection: of its part that is in the range
    std::uint64_t expires_at_ms = 0;  // 0: never, or the range has no details
    KeyShape shape{};
};

struct HashedPage {
    // Of all the hashes, and so of the keys and values.
    [[nodiscard]] std::uint64_t sum() const;
    [[nodiscard]] std::uint64_t date_sum() const;

    std::vector<HashedKey> keys{};
    std::optional<KeyPlace> next{};  // nullopt: the range ends with it
};

struct HashedRange {
    KeyPlace from{};
    KeyPlace to{};  // exclusive; the default: to the last key
    bool has_details = false;
    std::size_t limit = 0;  // of keys; large values and collections count as several
};

// Expired keys and those with a lease are left out. Errors: those of read_newest_keys().
async::Task<Result<HashedPage>> hash_keys(kv::Kv* kv,
                                          kv::KeyspaceHandle keyspace,
                                          HashedRange range);

// Answers a kCompare, except for its inventory.
// Errors: kInvalidArgument: its range is outside the link. Those of hash_keys().
async::Task<Status> answer_compare(kv::Kv* kv, const Request* request, Reply* reply);

struct KeyDifference {
    enum class Kind : std::uint8_t {
        kOnlyHere,
        kOnlyRemote,
        kOtherValue,
        kOtherExpiry,
        // A site still deletes the pages of a large trim, so equal elements may have other hashes.
        kTrimming,
    };

    Bytes key;
    Kind kind = Kind::kOtherValue;
};

// Both are in the order of their keys.
[[nodiscard]] std::vector<KeyDifference> differences_of(const std::vector<HashedKey>& own,
                                                        const Reply& remote);

}  // namespace kvstore::feeds

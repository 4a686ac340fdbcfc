// Compares the keys of two sites, a page at a time.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "feeds/base/shared.h"
#include "feeds/link/protocol.h"

namespace kvstore::feeds {

struct HashedPage {
    // Of all the hashes, and so of the keys and values.
    [[nodiscard]] std::uint64_t sum() const;

    KeyHashes hashes;
    std::optional<Bytes> next;  // nullopt: the range ends with it
};

// Hashes about `limit` keys from `from` on. Expired keys and those with a lease are left out.
// Errors: those of read_newest_keys().
async::Task<Result<HashedPage>> hash_keys(
    kv::Kv* kv, kv::KeyspaceHandle keyspace, Bytes from, Bytes to, std::size_t limit);

struct KeyDifference {
    enum class Kind : std::uint8_t { kOnlyHere, kOnlyRemote, kOtherValue };

    Bytes key;
    Kind kind = Kind::kOtherValue;
};

// Both are in the order of their keys.
[[nodiscard]] std::vector<KeyDifference> differences_of(const KeyHashes& own,
                                                        const KeyHashes& remote);

}  // namespace kvstore::feeds

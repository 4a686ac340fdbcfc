// A key with its hash, so that several tables can be searched for the cost of one hash.
#pragma once

#include <cstddef>
#include <cstdint>

#include "base/bytes.h"
#include "base/coding.h"
#include "base/hash.h"

namespace kvstore::mvcc {

struct HashedKey {
    // Also of plain keys, which it hashes.
    struct Hash {
        using is_transparent = void;
        using is_avalanching = void;  // NOLINT(readability-identifier-naming): named by Boost
        std::size_t operator()(const HashedKey& key) const { return key.hash; }
        std::size_t operator()(ByteView key) const { return hash64(key); }
    };

    explicit HashedKey(ByteView key) : bytes(key), hash(hash64(key)) {}

    bool operator==(const HashedKey& other) const { return are_equal(bytes, other.bytes); }
    bool operator==(ByteView other) const { return are_equal(bytes, other); }

    ByteView bytes;
    std::uint64_t hash;
};

}  // namespace kvstore::mvcc

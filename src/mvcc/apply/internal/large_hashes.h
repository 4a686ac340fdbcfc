// Keeps large values from being hashed for the digest more often than needed.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <set>
#include <utility>

#include "base/bytes.h"

namespace kvstore::mvcc::internal {

// The digest needs a record's hash when it is written, and again when it is replaced. The second
// time, it is usually remembered. A record that one command changes many times is hashed once.
//
// Runs on  The core of its shard.
class LargeHashes {
public:
    // As entry_hash(), for a record that is written.
    [[nodiscard]] std::uint64_t of_new(std::uint64_t key_hash, ByteView head, ByteView value);
    // What the digest has of a stored record: 0 if its key is postponed, which it then no longer is.
    [[nodiscard]] std::uint64_t of_old(ByteView key,
                                       std::uint64_t key_hash,
                                       ByteView head,
                                       ByteView value);

    // The digest lacks the key's record for now.
    void postpone(ByteView key) { postponed_.emplace(key); }
    [[nodiscard]] bool has_postponed() const { return !postponed_.empty(); }
    using Keys = std::set<Bytes, std::less<>>;
    Keys take_postponed() { return std::exchange(postponed_, {}); }

private:
    // A seed stands for one write of one key, since the head has its stamp and its version count.
    struct Known {
        std::uint64_t seed = 0;
        std::uint64_t hash = 0;
    };
    static constexpr std::size_t kKnownCount = 2048;

    std::unique_ptr<std::array<Known, kKnownCount>> known_;  // null until the first large value
    Keys postponed_;
};

}  // namespace kvstore::mvcc::internal

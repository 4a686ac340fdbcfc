#include "mvcc/apply/internal/large_hashes.h"

#include "base/assert.h"
#include "base/hash.h"
#include "mvcc/internal/entries.h"

namespace kvstore::mvcc::internal {

std::uint64_t LargeHashes::of_new(std::uint64_t key_hash, ByteView head, ByteView value) {
    if (known_ == nullptr) {
        known_ = std::make_unique<std::array<Known, kKnownCount>>();
    }
    const std::uint64_t seed = hash64(head, key_hash);
    const Known known{.seed = seed, .hash = hash64(value, seed)};
    KVSTORE_DEBUG_ASSERT(known.hash == entry_hash(key_hash, head, value));
    (*known_)[key_hash % kKnownCount] = known;
    return known.hash;
}

std::uint64_t LargeHashes::of_old(ByteView key,
                                  std::uint64_t key_hash,
                                  ByteView head,
                                  ByteView value) {
    if (const auto found = postponed_.find(key); found != postponed_.end()) {
        postponed_.erase(found);
        return 0;
    }
    const std::uint64_t seed = hash64(head, key_hash);
    if (known_ == nullptr || (*known_)[key_hash % kKnownCount].seed != seed) {
        return hash64(value, seed);
    }
    // A command that deletes the key may create it again with the same head.
    const Known known = std::exchange((*known_)[key_hash % kKnownCount], {});
    KVSTORE_DEBUG_ASSERT(known.hash == entry_hash(key_hash, head, value));
    return known.hash;
}

}  // namespace kvstore::mvcc::internal

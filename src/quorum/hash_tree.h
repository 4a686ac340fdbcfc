// Sums of the hashes of a slice's rows, by which two replicas find where they differ.
#pragma once

#include <cstddef>
#include <cstdint>
#include <numeric>
#include <span>
#include <vector>

#include "base/assert.h"
#include "base/hash.h"
#include "quorum/planted_bugs.h"
#include "quorum/token.h"

namespace kvstore::quorum {

[[nodiscard]] inline std::uint64_t row_digest(ByteView place, ByteView stored) {
    return hash64(stored, hash64(place));
}

// Each leaf is a sum, so a write changes one number, and the order of writes does not matter.
class HashTree {
public:
    HashTree() = default;
    HashTree(TokenRange range, unsigned leaf_bits)
        : bits_(leaf_bits),
          first_(piece_of(range.first, leaf_bits)),
          leaves_(piece_of(range.last, leaf_bits) - first_ + 1) {}

    void add(Token token, std::uint64_t digest) { leaves_[index_of(token)] += digest; }
    void remove(Token token, std::uint64_t digest) {
        leaves_[index_of(token)] -= planted_bug(bugs::kQuorumTreeNotRolled) ? 0 : digest;
    }

    // Those that meet `range`, which lies in the tree's.
    [[nodiscard]] std::span<const std::uint64_t> leaves(TokenRange range) const {
        const std::size_t first = index_of(range.first);
        return std::span(leaves_).subspan(first, index_of(range.last) - first + 1);
    }
    [[nodiscard]] std::uint64_t sum(TokenRange range) const {
        const std::span<const std::uint64_t> some = leaves(range);
        return std::accumulate(some.begin(), some.end(), std::uint64_t{0});
    }
    // The ranges in which `theirs`, another tree's leaves(range), differ. Neighbours are joined.
    [[nodiscard]] std::vector<TokenRange> differences(TokenRange range,
                                                      std::span<const std::uint64_t> theirs) const;

private:
    [[nodiscard]] std::size_t index_of(Token token) const {
        const std::size_t index = piece_of(token, bits_) - first_;
        KVSTORE_ASSERT(index < leaves_.size());
        return index;
    }

    unsigned bits_ = 0;
    std::size_t first_ = 0;
    std::vector<std::uint64_t> leaves_;
};

}  // namespace kvstore::quorum

#include "quorum/hash_tree.h"

namespace kvstore::quorum {

std::vector<TokenRange> HashTree::differences(TokenRange range,
                                              std::span<const std::uint64_t> theirs) const {
    const std::span<const std::uint64_t> own = leaves(range);
    std::vector<TokenRange> ranges;
    for (std::size_t i = 0; i < own.size(); ++i) {
        if (i < theirs.size() && own[i] == theirs[i]) {
            continue;
        }
        const auto leaf = TokenRange::of_piece(piece_of(range.first, bits_) + i, bits_);
        if (!ranges.empty() && ranges.back().last + 1 == leaf.first) {
            ranges.back().last = leaf.last;
        } else {
            ranges.push_back(leaf);
        }
    }
    return ranges;
}

}  // namespace kvstore::quorum

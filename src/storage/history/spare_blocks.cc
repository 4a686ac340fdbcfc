#include "storage/history/spare_blocks.h"

#include <algorithm>
#include <chrono>
#include <utility>

namespace kvstore::storage::history {

void SpareBlocks::set_sizes(std::size_t block_bytes, std::uint64_t bytes_max) {
    block_bytes_ = block_bytes;
    bytes_max_ = bytes_max;
    while (bytes_ > bytes_max_) {
        pop();
    }
}

Bytes SpareBlocks::pop() {
    Bytes block = std::move(blocks_.back());
    blocks_.pop_back();
    bytes_ -= block.capacity();
    unused_count_ = std::min(unused_count_, blocks_.size());
    return block;
}

Bytes SpareBlocks::take() {
    Bytes block = blocks_.empty() ? Bytes() : pop();
    block.reserve(block_bytes_);
    return block;
}

void SpareBlocks::give_back(Bytes block) {
    const std::size_t bytes = block.capacity();
    if (bytes >= block_bytes_ && bytes <= 2 * block_bytes_ && bytes_ + bytes <= bytes_max_) {
        block.clear();
        blocks_.push_back(std::move(block));
        bytes_ += bytes;
    }
}

void SpareBlocks::expire(MonotonicTime now) {
    constexpr Duration kSpan = std::chrono::seconds(2);
    if (now < next_expiry_) {
        return;
    }
    for (const std::size_t kept = blocks_.size() - unused_count_; blocks_.size() > kept;) {
        pop();
    }
    unused_count_ = blocks_.size();
    next_expiry_ = now + kSpan;
}

}  // namespace kvstore::storage::history

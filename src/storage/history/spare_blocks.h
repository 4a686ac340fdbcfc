// Buffers that a history has written to its files, kept for its next changes. The page faults of new
// memory cost several times as much as copying the changes into it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "base/bytes.h"
#include "base/time.h"

namespace kvstore::storage::history {

class SpareBlocks {
public:
    // Blocks have a capacity of `block_bytes` to twice that, and `bytes_max` together.
    void set_sizes(std::size_t block_bytes, std::uint64_t bytes_max);

    // An empty block, which is new if there is no spare one.
    [[nodiscard]] Bytes take();
    // Frees the block, unless it suits the sizes.
    void give_back(Bytes block);
    // Frees the blocks that were not needed for some seconds. To be called now and then.
    void expire(MonotonicTime now);

    [[nodiscard]] std::uint64_t memory_bytes() const { return bytes_; }

private:
    Bytes pop();

    std::size_t block_bytes_ = 0;
    std::uint64_t bytes_max_ = 0;
    std::vector<Bytes> blocks_;
    std::uint64_t bytes_ = 0;       // their capacities
    std::size_t unused_count_ = 0;  // the fewest blocks since the last expiry
    MonotonicTime next_expiry_;
};

}  // namespace kvstore::storage::history

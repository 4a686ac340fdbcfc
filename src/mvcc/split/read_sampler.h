// Counts the reads of one replica, and keeps some keys of its lookups while it is asked to.
#pragma once

#include <cstdint>
#include <span>
#include <vector>

#include "base/bytes.h"

namespace kvstore::mvcc {

// Runs on  The core of its shard.
class ReadSampler {
public:
    void note(ByteView key) { note_all({&key, 1}); }
    void note_all(std::span<const ByteView> keys) {
        count_ += keys.size();
        if (count_ >= next_) [[unlikely]] {
            keep_due(keys);
        }
    }
    [[nodiscard]] std::uint64_t count() const { return count_; }
    // Reads that are not sampled: each use of a view, and lookups by other cores.
    void note_others(std::uint64_t count) { other_count_ += count; }
    [[nodiscard]] std::uint64_t other_count() const { return other_count_; }

    // Keeps the key of about one read in `interval` from now on. Requires: it is not 0.
    void begin(std::uint64_t interval);
    // Returns: at most 1,024 keys, in the order of their reads. A page counts as its collection.
    [[nodiscard]] std::vector<Bytes> end();

private:
    static constexpr std::uint64_t kNever = UINT64_MAX;

    void keep_due(std::span<const ByteView> keys);

    std::uint64_t count_ = 0;
    std::uint64_t next_ = kNever;  // the number of the next read to keep; above count_
    std::uint64_t interval_ = 1;
    std::uint64_t other_count_ = 0;
    std::vector<Bytes> keys_;
};

}  // namespace kvstore::mvcc

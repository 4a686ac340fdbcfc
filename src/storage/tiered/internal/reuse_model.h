// Learns how many reads of a shard would miss its memory at each size.
//
// The reuse distance of a read is the number of other keys that were used since its key's last use.
// A memory that keeps the n most recently used keys misses the reads with a distance of n or more.
// Distances among a sample of the keys, chosen by hash, scale to those among all keys (Waldspurger
// and others, "Efficient MRC Construction with SHARDS", FAST 2015).
#pragma once

#include <cstddef>
#include <cstdint>
#include <unordered_map>
#include <vector>

#include "base/bytes.h"
#include "base/hash.h"

namespace kvstore::storage::tiered {

// Runs on  One core. It takes no memory before its first sampled key, and 500 KiB at most.
class ReuseModel {
public:
    static constexpr std::size_t kSampledKeysMax = 8192;

    void note_read(ByteView key) {
        ++read_count_;
        note(key, Use::kRead);
    }
    void note_write(ByteView key) { note(key, Use::kWrite); }
    // About how many keys the shard has. No distance is longer.
    void set_key_count(std::uint64_t count) { key_count_ = count; }
    // Gives the reads so far this share of their weight.
    void fade(double share);

    // Both are sums of weights.
    [[nodiscard]] double reads() const { return faded_reads_ + static_cast<double>(read_count_); }
    [[nodiscard]] double misses_with(double kept_keys) const;
    // The fewest keys with at most so many misses.
    [[nodiscard]] double keys_for(double misses) const;

private:
    enum class Use : std::uint8_t { kRead, kWrite };
    static constexpr std::size_t kBucketsPerDoubling = 8;
    static constexpr std::size_t kBucketCount = 36 * kBucketsPerDoubling;

    void note(ByteView key, Use use) {
        if (const std::uint64_t hash = hash64(key); hash >> (64U - sampling_bits_) == 0) {
            note_sampled(hash, use);
        }
    }
    void note_sampled(std::uint64_t hash, Use use);
    // Drops keys if there are too many, and numbers the uses of the others from 1.
    void renumber();
    void mark(std::uint32_t number, int change);
    [[nodiscard]] std::size_t count_up_to(std::uint32_t number) const;
    [[nodiscard]] double scale() const { return static_cast<double>(1ULL << sampling_bits_); }

    unsigned sampling_bits_ = 6;  // one key in 2^bits is sampled
    std::uint64_t key_count_ = 0;
    std::unordered_map<std::uint64_t, std::uint32_t> last_uses_;  // by hash
    // A Fenwick tree over the numbers of uses. It counts those that are the last of their key.
    std::vector<std::uint16_t> tree_;
    std::uint32_t use_count_ = 0;

    std::vector<double> by_distance_;  // in buckets that grow by a constant factor
    double first_reads_ = 0;           // of keys without a known earlier use
    double faded_reads_ = 0;
    std::uint64_t read_count_ = 0;  // since the last fade()
};

}  // namespace kvstore::storage::tiered

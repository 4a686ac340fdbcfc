// When and how often the keys of a cache were read, by their hashes.
//
// The table is lossy: a new key replaces the least valuable entry of its bucket. Entries outlive
// their keys, so a key that was evicted and comes back keeps its count.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <span>
#include <vector>

namespace kvstore::mvcc {

// A count halves for each minute in which its key was not used.
[[nodiscard]] constexpr std::uint64_t decayed(std::uint64_t count, std::uint64_t idle_ms) {
    constexpr std::uint64_t kHalfLifeMs = 60'000;
    const std::uint64_t halvings = idle_ms / kHalfLifeMs;
    return halvings < 64 ? count >> halvings : 0;
}

// Takes 16 to 32 bytes for each key, and nothing before the first read.
class ReadTable {
public:
    struct Reads {
        std::uint64_t count = 0;    // decayed
        std::uint64_t last_ms = 0;  // 0: no read is known
    };
    // Which entries stay in a full bucket.
    enum class Keep : std::uint8_t { kRecent, kFrequent };

    // Notes one read for each hash. The table grows to suit `key_count`, a part at a time.
    void add(std::span<const std::uint64_t> hashes,
             std::uint64_t now_ms,
             std::uint64_t key_count,
             Keep keep);
    [[nodiscard]] Reads find(std::uint64_t hash, std::uint64_t now_ms) const;

private:
    struct Entry {
        std::uint32_t time_ms = 0;  // the low bits: after 49 days a read looks new again
        std::uint16_t tag = 0;
        std::uint16_t count = 0;  // 0: the entry is free

        [[nodiscard]] Reads at(std::uint64_t now_ms) const;
    };
    using Bucket = std::array<Entry, 4>;
    using Part = std::vector<Bucket>;  // empty, or a power of two

    static constexpr std::size_t kPartCount = 256;

    static void add_to(Bucket& bucket, std::uint16_t tag, std::uint64_t now_ms, Keep keep);

    std::vector<Part> parts_;  // empty before the first read
};

}  // namespace kvstore::mvcc

#include "mvcc/cache/read_table.h"

#include <algorithm>
#include <bit>
#include <utility>

namespace kvstore::mvcc {
namespace {

// About a millisecond of copying.
constexpr std::size_t kBucketsGrownInOneCall = 32U << 10U;
// The shard's time can step back a little when its leader changes.
constexpr std::uint32_t kFutureReadMsMax = 60'000;

// Bits 0-7 of a hash choose the part, bits 8-23 are the tag, and the rest choose the bucket.
std::uint16_t read_tag_of(std::uint64_t hash) {
    return static_cast<std::uint16_t>(hash >> 8U);
}

std::size_t read_bucket_of(std::uint64_t hash, std::size_t bucket_count) {
    return (hash >> 24U) & (bucket_count - 1);
}

}  // namespace

ReadTable::Reads ReadTable::Entry::at(std::uint64_t now_ms) const {
    if (count == 0) {
        return {};
    }
    const std::uint32_t since = static_cast<std::uint32_t>(now_ms) - time_ms;
    const std::uint64_t idle_ms = since > UINT32_MAX - kFutureReadMsMax ? 0 : since;
    return {.count = decayed(count, idle_ms), .last_ms = now_ms - std::min(now_ms, idle_ms)};
}

void ReadTable::add_to(Bucket& bucket, std::uint16_t tag, std::uint64_t now_ms, Keep keep) {
    Entry* entry = std::ranges::find(bucket, tag, &Entry::tag);
    if (entry == bucket.end()) {
        entry = std::ranges::min_element(bucket, {}, [now_ms, keep](const Entry& other) {
            const Reads reads = other.at(now_ms);
            return std::pair(keep == Keep::kFrequent ? reads.count : 0, reads.last_ms);
        });
        *entry = Entry();
    }
    const std::uint64_t count = std::min<std::uint64_t>(entry->at(now_ms).count + 1, UINT16_MAX);
    *entry = {.time_ms = static_cast<std::uint32_t>(now_ms),
              .tag = tag,
              .count = static_cast<std::uint16_t>(count)};
}

void ReadTable::add(std::span<const std::uint64_t> hashes,
                    std::uint64_t now_ms,
                    std::uint64_t key_count,
                    Keep keep) {
    if (parts_.empty()) {
        parts_.assign(kPartCount, Part(1));
    }
    const std::size_t wanted = std::bit_ceil((key_count / 2 / kPartCount) + 1);
    std::size_t grown = 0;
    for (const std::uint64_t hash : hashes) {
        Part& part = parts_[hash % kPartCount];
        if (const std::size_t old = part.size(); old < wanted && grown < kBucketsGrownInOneCall) {
            // An entry is then in every bucket that it may belong to. The wrong copies grow old.
            part.resize(wanted);
            for (std::size_t i = old; i < wanted; ++i) {
                part[i] = part[i - old];
            }
            grown += wanted;
        }
        add_to(part[read_bucket_of(hash, part.size())], read_tag_of(hash), now_ms, keep);
    }
}

ReadTable::Reads ReadTable::find(std::uint64_t hash, std::uint64_t now_ms) const {
    if (parts_.empty()) {
        return {};
    }
    const Part& part = parts_[hash % kPartCount];
    const Bucket& bucket = part[read_bucket_of(hash, part.size())];
    const Entry* const entry = std::ranges::find(bucket, read_tag_of(hash), &Entry::tag);
    return entry != bucket.end() ? entry->at(now_ms) : Reads();
}

}  // namespace kvstore::mvcc

#include "mvcc/split/read_sampler.h"

#include <utility>

#include "base/assert.h"
#include "base/hash.h"
#include "mvcc/page_key.h"
#include "mvcc/split/measure.h"

namespace kvstore::mvcc {

void ReadSampler::begin(std::uint64_t interval) {
    KVSTORE_ASSERT(interval > 0);
    interval_ = interval;
    next_ = count_ + 1;
}

std::vector<Bytes> ReadSampler::end() {
    next_ = kNever;
    return std::exchange(keys_, {});
}

void ReadSampler::keep_due(std::span<const ByteView> keys) {
    constexpr std::size_t kKeptKeysMax = 1024;
    while (next_ <= count_) {
        const ByteView key = keys[keys.size() - 1 - (count_ - next_)];
        keys_.push_back(owner_of(key).substr(0, kSampleBytesMax));
        // Equal steps would always meet the same key of a client that repeats a few.
        const std::uint64_t step = 1 + (mix64(next_) % ((2 * interval_) - 1));
        next_ = keys_.size() < kKeptKeysMax ? next_ + step : kNever;
    }
}

}  // namespace kvstore::mvcc

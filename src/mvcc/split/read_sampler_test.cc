#include "mvcc/split/read_sampler.h"

#include <algorithm>
#include <array>

#include <gtest/gtest.h>

#include "mvcc/split/measure.h"

namespace kvstore::mvcc {
namespace {

TEST(ReadSampler, KeepsAllKeysOfARepeatedPatternEquallyOften) {
    const std::array<ByteView, 4> keys{"a", "b", "c", "d"};
    ReadSampler sampler;
    sampler.note("before");

    sampler.begin(8);
    for (int round = 0; round < 1'600; ++round) {
        sampler.note(keys[0]);
        sampler.note_all(std::span(keys).subspan(1));
        sampler.note_all({});
    }
    const std::vector<Bytes> kept = sampler.end();
    sampler.note("after");

    for (const ByteView key : keys) {
        EXPECT_NEAR(static_cast<double>(std::ranges::count(kept, key)), 200, 50) << key;
    }
    EXPECT_EQ(sampler.count(), 6'402U);
    EXPECT_TRUE(sampler.end().empty());
}

TEST(ReadSampler, BoundsItsMemory) {
    const Bytes key(5'000, 'k');
    ReadSampler sampler;

    sampler.begin(1);
    for (int round = 0; round < 5'000; ++round) {
        sampler.note(key);
    }

    EXPECT_EQ(sampler.end(), std::vector<Bytes>(1'024, Bytes(kSampleBytesMax, 'k')));
}

}  // namespace
}  // namespace kvstore::mvcc

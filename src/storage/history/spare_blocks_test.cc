#include "storage/history/spare_blocks.h"

#include <chrono>
#include <cstddef>
#include <utility>

#include <gtest/gtest.h>

namespace kvstore::storage::history {
namespace {

constexpr std::size_t kSpareBytes = 1000;

SpareBlocks spare_blocks(std::size_t count) {
    SpareBlocks spares;
    spares.set_sizes(kSpareBytes, 5 * kSpareBytes);
    for (; count > 0; --count) {
        spares.give_back(Bytes(kSpareBytes, 'x'));
    }
    return spares;
}

TEST(HistorySpareBlocks, ABlockComesBackEmptyWithItsMemory) {
    SpareBlocks spares = spare_blocks(0);
    Bytes block(kSpareBytes, 'x');
    const void* const memory = block.data();
    spares.give_back(std::move(block));

    const Bytes taken = spares.take();

    EXPECT_EQ(taken, "");
    EXPECT_EQ(static_cast<const void*>(taken.data()), memory);
    EXPECT_EQ(spares.memory_bytes(), 0U);
}

TEST(HistorySpareBlocks, OnlyBlocksOfTheUsualSizeAreKeptUpToTheLimit) {
    SpareBlocks spares = spare_blocks(0);
    spares.give_back(Bytes(kSpareBytes / 2, 'x'));
    spares.give_back(Bytes(3 * kSpareBytes, 'x'));
    EXPECT_EQ(spares.memory_bytes(), 0U);

    spares = spare_blocks(9);
    EXPECT_EQ(spares.memory_bytes(), 5 * kSpareBytes);
    spares.set_sizes(kSpareBytes, 2 * kSpareBytes);
    EXPECT_EQ(spares.memory_bytes(), 2 * kSpareBytes);
}

TEST(HistorySpareBlocks, ASmallLoadKeepsOnlyTheBlocksThatItUses) {
    SpareBlocks spares = spare_blocks(5);
    MonotonicTime now;

    for (int second = 0; second < 5; ++second) {
        spares.give_back(spares.take());
        spares.expire(now += std::chrono::seconds(1));
    }
    EXPECT_EQ(spares.memory_bytes(), kSpareBytes);

    spares.expire(now + std::chrono::seconds(2));
    EXPECT_EQ(spares.memory_bytes(), 0U);
}

}  // namespace
}  // namespace kvstore::storage::history

#include "mvcc/cache/read_table.h"

#include <cstdint>
#include <vector>

#include <gtest/gtest.h>

#include "base/hash.h"

namespace kvstore::mvcc {
namespace {

// Shortly before the low 32 bits wrap.
constexpr std::uint64_t kReadAtMs = (std::uint64_t{400} << 32U) - 10;

TEST(CacheReadTable, HalvesACountForEachIdleMinute) {
    ReadTable table;
    EXPECT_EQ(table.find(7, kReadAtMs).last_ms, 0U);

    table.add(std::vector<std::uint64_t>(8, 7), kReadAtMs, 1, ReadTable::Keep::kFrequent);

    EXPECT_EQ(table.find(7, kReadAtMs + 59'000).count, 8U);
    EXPECT_EQ(table.find(7, kReadAtMs + 120'000).count, 2U);
    EXPECT_EQ(table.find(7, kReadAtMs + 120'000).last_ms, kReadAtMs);
    EXPECT_EQ(table.find(7, kReadAtMs - 100).count, 8U);
    EXPECT_EQ(table.find(mix64(1), kReadAtMs).count, 0U);
}

TEST(CacheReadTable, KeepsNearlyAllReadsWhileItGrows) {
    constexpr std::uint64_t kKeyCount = 10'000;
    ReadTable table;

    for (std::uint64_t key = 1; key <= kKeyCount; ++key) {
        const std::uint64_t hash = mix64(key);
        table.add({&hash, 1}, kReadAtMs + key, key, ReadTable::Keep::kRecent);
    }

    std::uint64_t known = 0;
    for (std::uint64_t key = 1; key <= kKeyCount; ++key) {
        known += table.find(mix64(key), kReadAtMs + kKeyCount).last_ms == kReadAtMs + key ? 1U : 0U;
    }
    EXPECT_GT(known, kKeyCount * 8 / 10);
}

}  // namespace
}  // namespace kvstore::mvcc

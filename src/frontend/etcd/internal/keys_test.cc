#include "frontend/etcd/internal/keys.h"

#include <algorithm>
#include <vector>

#include <gtest/gtest.h>

#include "base/random.h"

namespace kvstore::etcd {
namespace {

constexpr ByteView kZero("\0", 1);

TEST(EtcdKeys, OnlyTheRangeOfAPrefixIsOne) {
    EXPECT_EQ(prefix_of("a/", "a0"), "a/");
    EXPECT_EQ(prefix_of("a\xff", "b"), "a\xff");
    EXPECT_EQ(prefix_of(kZero, kZero), "");
    EXPECT_EQ(prefix_of("a", ""), std::nullopt);
    EXPECT_EQ(prefix_of("a", "c"), std::nullopt);
    EXPECT_EQ(prefix_of("a", kZero), std::nullopt);
}

TEST(EtcdKeys, EveryPositiveLeaseIdSurvivesTheMapping) {
    for (const std::int64_t id : {std::int64_t{1}, std::int64_t{2}, INT64_MAX}) {
        EXPECT_TRUE(mvcc::is_lease(lease_of(id)));
        EXPECT_EQ(etcd_id_of(lease_of(id)), id);
    }
}

TEST(KeyRanges, AgreesWithAListOfRanges) {
    const Bytes letters = "abcdefghijkl";
    const auto has = [](const KeyRange& range, const Bytes& key) {
        return key >= range.from && (range.to.empty() || key < range.to);
    };
    for (std::uint64_t seed = 1; seed <= 500; ++seed) {
        Random random(seed);
        KeyRanges ranges;
        std::vector<KeyRange> all;
        const auto any_has = [&](const Bytes& key) {
            return std::ranges::any_of(all, [&](const KeyRange& each) { return has(each, key); });
        };
        for (int step = 0; step < 6; ++step) {
            const KeyRange range{.from = letters.substr(random.below(letters.size()), 1),
                                 .to = letters.substr(random.below(letters.size() + 1), 1)};
            bool overlaps = false;
            for (const char letter : letters) {
                const Bytes key(1, letter);
                ASSERT_EQ(ranges.contains(key), any_has(key)) << seed;
                overlaps = overlaps || (has(range, key) && any_has(key));
            }
            ASSERT_EQ(ranges.overlaps(range), overlaps) << seed;
            ranges.add(range);
            all.push_back(range);
        }
    }
}

}  // namespace
}  // namespace kvstore::etcd

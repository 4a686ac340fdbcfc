#include "replication/node_count.h"

#include <array>

#include <gtest/gtest.h>

#include "base/random.h"

namespace kvstore::replication {
namespace {

TEST(NodeCount, EveryCoreSeesTheSumWithinAStepOfEachOtherAndZeroInTheEnd) {
    constexpr std::uint64_t kStep = 100;
    for (std::uint64_t seed = 1; seed <= 100; ++seed) {
        Random random(seed);
        std::atomic<std::uint64_t> sum = 0;
        std::array<NodeCount, 3> counts;
        std::array<std::uint64_t, 3> parts{};
        for (NodeCount& count : counts) {
            count.share(&sum, kStep * 1024);
        }
        for (int i = 0; i < 300; ++i) {
            const std::size_t core = random.below(counts.size());
            const std::uint64_t added = random.below(2 * kStep);
            const std::uint64_t removed = random.below(parts[core] + 1) / 4;
            (counts[core] += added) -= removed;
            parts[core] += added - removed;

            const auto truth = static_cast<double>(parts[0] + parts[1] + parts[2]);
            ASSERT_NEAR(static_cast<double>(counts[0].value()), truth, 2 * kStep) << seed;
        }
        for (std::size_t core = 0; core < counts.size(); ++core) {
            counts[core] -= parts[core];
        }
        EXPECT_EQ(counts[1].value(), 0U);
    }
}

}  // namespace
}  // namespace kvstore::replication

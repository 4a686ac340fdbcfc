#include "admin/monitor/series_copies.h"

#include <bit>
#include <cmath>
#include <limits>
#include <vector>

#include <gtest/gtest.h>

namespace kvstore::admin {
namespace {

constexpr std::uint64_t kCopiedAt = 1'800'000'000'000;

std::vector<NodeId> holders_among_four(std::uint64_t self) {
    return choose_copy_holders(NodeId(self), {NodeId(7), NodeId(1), NodeId(4), NodeId(2)});
}

SeriesQuery query_of_first_and_last() {
    return {.steps = {.from_ms = kCopiedAt, .step_ms = SeriesStore::kFineStepMs, .count = 1},
            .names = {"requests", "lag"}};
}

TEST(SeriesCopies, GoToTheNextTwoNodesInACircle) {
    EXPECT_EQ(holders_among_four(1), (std::vector{NodeId(2), NodeId(4)}));
    EXPECT_EQ(holders_among_four(4), (std::vector{NodeId(7), NodeId(1)}));
    EXPECT_TRUE(choose_copy_holders(NodeId(1), {NodeId(1)}).empty());
}

TEST(SeriesCopies, FillOnlyTheStepsWithoutAValue) {
    const auto none = std::bit_cast<std::uint32_t>(std::numeric_limits<float>::quiet_NaN());
    SeriesTable table;
    fill_gaps(table, {{none, 5, none}});
    fill_gaps(table, {{1, 2}, {9}});
    EXPECT_EQ(table, (SeriesTable{{1, 5, none}}));
}

TEST(SeriesCopies, HaveNoValueOfASeriesThatTheSenderLacks) {
    SeriesCopies copies;
    copies.add(NodeId(2),
               {.time_ms = kCopiedAt, .values = {std::bit_cast<std::uint32_t>(3.F)}},
               kCopiedAt);
    const std::vector<NodeTable> tables = copies.read(query_of_first_and_last());
    ASSERT_EQ(tables.size(), 1U);
    EXPECT_EQ(std::bit_cast<float>(tables[0].table[0][0]), 3.F);
    EXPECT_TRUE(std::isnan(std::bit_cast<float>(tables[0].table[1][0])));
}

TEST(SeriesCopies, EndADayAfterTheirLastSample) {
    SeriesCopies copies;
    copies.add(NodeId(2), SeriesSample::of(kCopiedAt, {}), kCopiedAt);
    const std::uint64_t later = kCopiedAt + SeriesStore::kWindowMsMax + 1;
    copies.add(NodeId(3), SeriesSample::of(later, {}), later);
    const std::vector<NodeTable> tables = copies.read(query_of_first_and_last());
    ASSERT_EQ(tables.size(), 1U);
    EXPECT_EQ(tables[0].node, NodeId(3));
}

}  // namespace
}  // namespace kvstore::admin

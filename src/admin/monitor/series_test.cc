#include "admin/monitor/series.h"

#include <bit>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include <boost/json.hpp>

namespace kvstore::admin {
namespace {

constexpr std::uint64_t kNoon = 1'800'000'000'000;

SeriesValues all_at(float value) {
    SeriesValues values;
    values.all.fill(value);
    return values;
}

std::string values_text(const SeriesStore& store, const SeriesQuery& query) {
    const std::vector<NodeSeries> nodes{{.node = "n1", .values = store.read(query).at(0)}};
    return serialize(
        series_body(*find_series(query.names[0]), nodes, query.steps.count).at("cluster"));
}

TEST(SeriesStore, KeepsASpikeInTheMaximaAndInPercentilesForADay) {
    SeriesStore store;
    for (std::uint64_t ms = 0; ms < SeriesStore::kWindowMsMax; ms += 2000) {
        store.record(kNoon + ms, all_at(ms == 4000 ? 1600 : 100));
    }
    const TimeSteps steps{.from_ms = kNoon, .step_ms = 30'000, .count = 2};

    EXPECT_EQ(values_text(store, {steps, {"requests"}, false}), "[200,100]");
    EXPECT_EQ(values_text(store, {steps, {"requests"}, true}), "[1600,100]");
    EXPECT_EQ(values_text(store, {steps, {"latency_p99"}, false}), "[1600,100]");
}

TEST(SeriesStore, HasGapsWhereNothingWasRecordedAndForgetsTheFutureOfAWrongClock) {
    SeriesStore store;
    store.record(kNoon, all_at(1));
    store.record(kNoon + 6000, all_at(9));
    store.record(kNoon + 4000, all_at(3));
    const TimeSteps steps{.from_ms = kNoon, .step_ms = 2000, .count = 4};

    EXPECT_EQ(values_text(store, {steps, {"requests"}, false}), "[1,null,3,null]");
}

TEST(TimeSteps, CoverAnyWindowWithFewSteps) {
    for (std::uint64_t window_ms = 1000; window_ms <= SeriesStore::kWindowMsMax;
         window_ms += 99'991) {
        const TimeSteps steps = TimeSteps::before(kNoon + 1234, window_ms, 2000);

        ASSERT_TRUE(steps.is_valid());
        EXPECT_GE(steps.count * steps.step_ms, window_ms);
        EXPECT_EQ(steps.index_of(kNoon + 1233), steps.count - 1);
        EXPECT_EQ(steps.index_of(steps.from_ms - 1), steps.count);
    }
}

TEST(SeriesBody, OfManyNodesIsABandAndTheOutlier) {
    std::vector<NodeSeries> nodes;
    for (int number = 0; number < 100; ++number) {
        const float value = number == 37 ? 0 : 100;
        nodes.push_back({"n" + std::to_string(number), {std::bit_cast<std::uint32_t>(value)}});
    }

    EXPECT_EQ(serialize(series_body(*find_series("requests"), nodes, 1)),
              R"({"name":"requests","unit":"per_second","cluster":[9900],"highest":[100],)"
              R"("lowest":[0],"nodes":[{"name":"n37","values":[0]}]})");
}

}  // namespace
}  // namespace kvstore::admin

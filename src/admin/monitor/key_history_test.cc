#include "admin/monitor/key_history.h"

#include <string>
#include <vector>

#include <gtest/gtest.h>

namespace kvstore::admin {
namespace {

constexpr std::uint64_t kStartMs = 1'800'000'000'000;

// Every 2 s 1,000 samples: 5% for `hot`, 20% for distinct keys under `a`, and the rest under `z`.
KeyHistory history_of(std::uint64_t seed, std::uint64_t span_ms) {
    Random random(seed);
    KeyHistory history;
    for (std::uint64_t ms = 0; ms < span_ms; ms += 2000) {
        std::vector<access::KeySample> samples;
        for (int at = 0; at < 1000; ++at) {
            const Bytes key =
                at < 50 ? "hot" : (at < 250 ? "a" : "z") + std::to_string(random.next());
            samples.push_back(
                {.keyspace = "shop", .key = key, .reads = 1, .writes = at < 50 ? 0U : 2U});
        }
        history.add(kStartMs + ms, std::move(samples));
    }
    return history;
}

TEST(KeyHistory, KeepsTheExactCountOfAHotKeyAndTheTotalsOfRanges) {
    for (std::uint64_t seed = 1; seed <= 5; ++seed) {
        const KeyHistory history = history_of(seed, 60'000);

        const HotKeys hot = history.hot_keys({.from_ms = kStartMs, .until_ms = kStartMs + 60'000});
        const HeatCounts heat =
            history.heat({.steps = {.from_ms = kStartMs, .step_ms = 60'000, .count = 1},
                          .keyspace = "shop",
                          .bounds = {"b", "i"},
                          .measure = HeatMeasure::kWrites});

        EXPECT_EQ(hot.keys.at(0).key, "hot");
        EXPECT_EQ(hot.keys.at(0).reads, 30 * 50);
        EXPECT_EQ(hot.covered_ms, 60'000);
        EXPECT_LT(hot.keys.at(1).reads + hot.keys.at(1).writes, hot.total / 200);
        EXPECT_NEAR(static_cast<double>(heat.at(0).at(0)) / (30 * 400), 1, 0.08) << seed;
        EXPECT_EQ(heat.at(1).at(0), 0);
        EXPECT_NEAR(static_cast<double>(heat.at(2).at(0)) / (30 * 1500), 1, 0.03) << seed;
    }
}

TEST(KeyHistory, GivesTheSameTotalForEveryRange) {
    const KeyHistory history = history_of(1, 10'000);
    KeyFilter filter{.from_ms = 0, .until_ms = UINT64_MAX};
    const std::uint64_t total = history.hot_keys(filter).total;
    filter.from = "i";

    const HotKeys hot = history.hot_keys(filter);

    EXPECT_EQ(hot.total, total);
    EXPECT_TRUE(hot.keys.at(0).key.starts_with('z'));
}

TEST(KeyHistory, ForgetsKeysAfterAnHour) {
    KeyHistory history = history_of(1, 2000);

    history.add(kStartMs + KeyHistory::kWindowMsMax + KeyHistory::kStepMs, {});

    EXPECT_EQ(history.hot_keys({.from_ms = 0, .until_ms = UINT64_MAX}).total, 0);
}

}  // namespace
}  // namespace kvstore::admin

#include "admin/monitor/advice.h"

#include <cmath>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace kvstore::admin {
namespace {

using ::testing::HasSubstr;

TEST(Advice, AsksForMemoryOnlyWhereManyReadsMiss) {
    storage::MemoryForecast forecast{.budget_bytes = 64U << 20U,
                                     .reads_each_hour = 3'600'000,
                                     .misses_each_hour = 1'440'000,
                                     .predicted_misses_each_hour = 1'500'000,
                                     .wanted_bytes = (200U << 20U) - 5};

    const Advice advice = advise_memory("n1", forecast).value();

    EXPECT_THAT(advice.evidence, HasSubstr("40 % of 1000 reads a second"));
    EXPECT_THAT(advice.evidence, HasSubstr("predicts 42 %"));
    EXPECT_THAT(advice.action, HasSubstr("at 200 MiB"));
    forecast.misses_each_hour = 36'000;
    EXPECT_FALSE(advise_memory("n1", forecast).has_value());
    EXPECT_FALSE(advise_memory("n1", {.wanted_bytes = 1}).has_value());
}

TEST(Advice, QuotesTheFieldsOfAnIndexForTheShell) {
    access::QueryShape shape{
        .table = "orders", .suggestion = "a,\"it's $(x)\"", .count = 2, .rows_read = 9000};

    EXPECT_EQ(
        advise_index("shop", shape, {}).value().command,
        R"sh(kvstore index create --keyspace=shop orders by_a__it_s___x__ 'a,"it'\''s $(x)"')sh");
    shape.rows_read = 900;
    EXPECT_FALSE(advise_index("shop", shape, {}).has_value());
}

TEST(Advice, NamesNoIndexThatExists) {
    const access::QueryShape shape{.table = "t", .suggestion = "a", .count = 2, .rows_read = 9000};
    std::vector<mvcc::IndexDefinition> indexes{
        {.index = {.name = "by_a", .indexed = {query::Field::parse("b").value()}}}};

    EXPECT_THAT(advise_index("k", shape, indexes).value().command, HasSubstr(" by_a2 "));
    indexes[0].index.indexed.insert(indexes[0].index.indexed.begin(),
                                    query::Field::parse("a").value());
    EXPECT_FALSE(advise_index("k", shape, indexes).has_value());
}

TEST(Advice, ProposesADictionaryOnlyIfItSavesAQuarter) {
    EXPECT_THAT(
        advise_compression("k", {.current_share = 0.5, .dictionary_share = 0.3}).value().evidence,
        HasSubstr("40 % smaller with zstd-dict than with lz4"));
    EXPECT_FALSE(
        advise_compression("k", {.current_share = 0.5, .dictionary_share = 0.4}).has_value());
    const CompressionSample untypical{.mean_row_bytes = 400,
                                      .mean_stored_row_bytes = 6000,
                                      .current_share = 0.5,
                                      .dictionary_share = 0.1};
    EXPECT_FALSE(advise_compression("k", untypical).has_value());
}

TEST(Advice, ForetellsAFullDiskFromSteadyGrowthAndNotFromOneImport) {
    constexpr std::uint64_t kTenMinutesMs = 600'000;
    std::vector<float> growing;
    std::vector<float> imported;
    for (int step = 0; step < 144; ++step) {
        growing.push_back(45 + (static_cast<float>(step) * 5 / 144) + (step % 9 == 0 ? 3.0F : 0));
        imported.push_back(step < 130 ? 20 : 80);
    }
    growing[7] = std::nanf("");

    EXPECT_THAT(advise_disk("n1", growing, kTenMinutesMs).value().evidence,
                HasSubstr("50 % full; at the growth of the last 24 hours it is full in 10 days"));
    EXPECT_FALSE(advise_disk("n1", imported, kTenMinutesMs).has_value());
    EXPECT_FALSE(advise_disk("n1", std::span(growing).first(6), kTenMinutesMs).has_value());
}

}  // namespace
}  // namespace kvstore::admin

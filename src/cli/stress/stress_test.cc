#include "cli/stress/stress.h"

#include <string>

#include <gtest/gtest.h>

namespace kvstore::cli {
namespace {

TEST(Stress, MakesKeysOfOneSizeAndCountsWhatHappened) {
    StressPlan plan;
    plan.operation_count = 2;
    plan.key_bytes = 8;
    StressRun run(plan, 7);
    EXPECT_EQ(run.key(42), "k0000042");
    run.start_measuring();
    StressRun::Operation operation;
    ASSERT_TRUE(run.begin(&operation));
    run.end(operation, stopwatch_nanoseconds());
    ASSERT_TRUE(run.begin(&operation));
    run.fail("refused");
    EXPECT_FALSE(run.begin(&operation));
    run.end_measuring();
    EXPECT_EQ(run.done_count(), 1);
    const std::string text = run.report_text();
    for (const char* part : {"response time", "throughput", "errors encountered", "refused"}) {
        EXPECT_NE(text.find(part), std::string::npos) << part;
    }
}

TEST(Stress, PicksHotKeysMoreOften) {
    StressPlan plan;
    plan.distribution = Distribution::kHotCold;
    plan.key_count = 100;
    plan.operation_count = 1000;
    StressRun run(plan, 7);
    int hot = 0;
    StressRun::Operation operation;
    while (run.begin(&operation)) {
        hot += operation.key < 20 ? 1 : 0;
    }
    EXPECT_GT(hot, 750);
}

TEST(Stress, WritesSpansInTheUnitThatFits) {
    EXPECT_EQ(span_text(850), "850 ns");
    EXPECT_EQ(span_text(12'500), "12.5 us");
    EXPECT_EQ(span_text(3'200'000), "3.2 ms");
    EXPECT_EQ(span_text(1'400'000'000), "1.4 s");
}

}  // namespace
}  // namespace kvstore::cli

#include "trace/tracer.h"

#include <string>

#include <gtest/gtest.h>

#include "sim/world.h"

namespace kvstore::trace {
namespace {

std::string header_of(const char* version, const char* rest) {
    return std::string(version) + "-0123456789abcdef000000000000002a-" + rest;
}

TEST(Traceparent, GivesItsIdsAndTheSampledBit) {
    const Parent parent =
        parse_traceparent(header_of("00", "00000000000000ff-03")).value_or(Parent());

    EXPECT_EQ(parent.ids.trace_text(), "0123456789abcdef000000000000002a");
    EXPECT_EQ(parent.ids.span, 255U);
    EXPECT_TRUE(parent.is_sampled);
    EXPECT_TRUE(parse_traceparent(header_of("01", "00000000000000ff-01-more")).has_value());
}

TEST(Traceparent, IsRefusedWhenMalformed) {
    for (const std::string& text : {std::string(),
                                    header_of("ff", "00000000000000ff-01"),
                                    header_of("00", "00000000000000FF-01"),
                                    header_of("00", "0000000000000000-01"),
                                    header_of("00", "00000000000000ff-0"),
                                    header_of("00", "00000000000000ff-01-more"),
                                    header_of("01", "00000000000000ff-011"),
                                    "00-" + std::string(32, '0') + "-00000000000000ff-01"}) {
        EXPECT_FALSE(parse_traceparent(text).has_value()) << text;
    }
}

class Tracing : public ::testing::Test {
protected:
    sim::World world_{1};
    env::Env& env_ = world_.add_host("n1").env();
    metrics::Registry registry_;
    Tracer tracer_{env_, {.sample_ratio = 0.25, .spans_max = 2}, registry_};
    Parent parent_{.ids = {.trace_low = 1, .span = 2}, .is_sampled = true};
};

TEST_F(Tracing, TheRatioAppliesOnlyWithoutAParent) {
    int sampled = 0;
    for (int i = 0; i < 4000; ++i) {
        sampled += tracer_.sample(env_, std::nullopt).is_set() ? 1 : 0;
        ASSERT_TRUE(tracer_.sample(env_, parent_).is_set());
        ASSERT_FALSE(tracer_.sample(env_, Parent{.ids = parent_.ids}).is_set());
    }

    EXPECT_NEAR(sampled, 1000, 150);
}

TEST_F(Tracing, AFullQueueDropsSpansAndCountsThem) {
    for (int i = 0; i < 5; ++i) {
        Span(tracer_.sample(env_, parent_), env_, "step").end();
    }

    EXPECT_EQ(tracer_.take(env_).size(), 2U);
    EXPECT_EQ(registry_.value("kvstore_trace_spans_dropped_total"), 3);
}

TEST_F(Tracing, ADroppedSpanLeavesNoRecord) {
    Span(tracer_.sample(env_, parent_), env_, "step").drop();

    EXPECT_TRUE(tracer_.take(env_).empty());
}

}  // namespace
}  // namespace kvstore::trace

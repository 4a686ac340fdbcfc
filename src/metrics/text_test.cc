#include "metrics/text.h"

#include <gtest/gtest.h>

namespace kvstore::metrics {
namespace {

TEST(MetricsText, ParsesToWhatTheRegistryReads) {
    Registry registry;
    registry.add_counter("calls_total", "Calls 1").add(3);
    registry.add_gauge("lag", "Lag.", {{"feed", "a b"}, {"state", "lost"}}).set(-2);
    registry.add_histogram("size", "Size.", {{"of", "keys"}}, Unit::kCount, HistogramForm::kSummary)
        .record(7);

    Samples parsed = parse_text(registry.expose(MonotonicTime()));

    EXPECT_EQ(parsed.at(R"(lag{feed="a b",state="lost"})"), -2);
    EXPECT_EQ(parsed.erase(R"(size_sum{of="keys"})") + parsed.erase(R"(size_count{of="keys"})"),
              2U);
    EXPECT_EQ(parsed, registry.read(MonotonicTime()));
}

}  // namespace
}  // namespace kvstore::metrics

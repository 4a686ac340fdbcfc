// The Prometheus text format 0.0.4, for the registry and for figures that are kept elsewhere.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "metrics/histogram.h"
#include "metrics/registry.h"

namespace kvstore::metrics {

// The labels as they stand between the braces of a series.
[[nodiscard]] std::string label_text(const Labels& labels);
// Both between braces; empty if both are.
[[nodiscard]] std::string series_labels(std::string_view labels, std::string_view extra);
// What a summary shows, by the text of the label `quantile`.
[[nodiscard]] std::vector<std::pair<std::string, double>> quantiles_of(
    const HistogramSnapshot& recent, Unit unit);
// Skips comments, and lines without a value.
[[nodiscard]] Samples parse_text(std::string_view text);

// Appends families to a string. Series belong to the family that was begun last, and their `labels`
// are a label_text().
//
// Lifetime  The string, and the name of the current family, outlive it.
class TextWriter {
public:
    explicit TextWriter(std::string& to) : to_(to) {}

    // `type` is counter, gauge, histogram or summary.
    void begin_family(std::string_view name, std::string_view type, std::string_view help);

    void add(std::string_view labels, std::uint64_t value);
    void add(std::string_view labels, double value);
    void add_histogram(std::string_view labels, const HistogramSnapshot& all, Unit unit);
    // The quantiles are those of `recent`.
    void add_summary(std::string_view labels,
                     const HistogramSnapshot& all,
                     const HistogramSnapshot& recent,
                     Unit unit);

private:
    // Appends a line up to its value.
    void begin_sample(std::string_view suffix, std::string_view labels, std::string_view extra);
    void add_totals(std::string_view labels, const HistogramSnapshot& all, Unit unit);

    std::string& to_;
    std::string_view name_;
};

}  // namespace kvstore::metrics

#include "metrics/text.h"

#include <array>
#include <charconv>
#include <cmath>
#include <utility>

#include "base/text/ascii.h"

namespace kvstore::metrics {
namespace {

// Quantiles that summaries show, with their text as Prometheus users write it.
struct Quantile {
    double fraction;
    std::string_view text;
};
constexpr std::array kQuantiles{Quantile{0.5, "0.5"},
                                Quantile{0.9, "0.9"},
                                Quantile{0.95, "0.95"},
                                Quantile{0.99, "0.99"},
                                Quantile{0.999, "0.999"}};

// Bucket bounds in recorded units. For times: 1, 2.5 and 5 of every power of ten from 1 µs to 10 s.
constexpr std::array<std::uint64_t, 22> kTimeBounds{
    1'000,         2'500,         5'000,         10'000,        25'000,      50'000,
    100'000,       250'000,       500'000,       1'000'000,     2'500'000,   5'000'000,
    10'000'000,    25'000'000,    50'000'000,    100'000'000,   250'000'000, 500'000'000,
    1'000'000'000, 2'500'000'000, 5'000'000'000, 10'000'000'000};
constexpr std::array<std::uint64_t, 14> kSizeBounds{64,
                                                    256,
                                                    1'024,
                                                    4'096,
                                                    16'384,
                                                    65'536,
                                                    262'144,
                                                    1U << 20U,
                                                    1U << 22U,
                                                    1U << 24U,
                                                    1U << 26U,
                                                    1U << 28U,
                                                    1U << 30U,
                                                    1ULL << 32U};
constexpr std::array<std::uint64_t, 13> kCountBounds{
    1, 2, 4, 8, 16, 32, 64, 128, 256, 512, 1'024, 4'096, 16'384};

std::pair<const std::uint64_t*, std::size_t> bounds_of(Unit unit) {
    switch (unit) {
        case Unit::kNanoseconds: return {kTimeBounds.data(), kTimeBounds.size()};
        case Unit::kBytes: return {kSizeBounds.data(), kSizeBounds.size()};
        case Unit::kCount: break;
    }
    return {kCountBounds.data(), kCountBounds.size()};
}

double scaled(std::uint64_t value, Unit unit) {
    return unit == Unit::kNanoseconds ? static_cast<double>(value) / 1e9
                                      : static_cast<double>(value);
}

std::string number_text(double value) {
    if (std::isnan(value)) {
        return "NaN";
    }
    if (std::isinf(value)) {
        return value > 0 ? "+Inf" : "-Inf";
    }
    std::array<char, 64> text{};
    const auto end =
        std::to_chars(text.data(), text.data() + text.size(), value, std::chars_format::general);
    return {text.data(), end.ptr};
}

enum class Escape : std::uint8_t { kHelp, kLabel };

void append_escaped(std::string& to, std::string_view text, Escape escape) {
    for (const char c : text) {
        if (c == '\\') {
            to += "\\\\";
        } else if (c == '\n') {
            to += "\\n";
        } else if (c == '"' && escape == Escape::kLabel) {
            to += "\\\"";
        } else {
            to += c;
        }
    }
}

}  // namespace

std::string label_text(const Labels& labels) {
    std::string text;
    for (const auto& [name, value] : labels) {
        text += text.empty() ? "" : ",";
        text += name + "=\"";
        append_escaped(text, value, Escape::kLabel);
        text += '"';
    }
    return text;
}

std::string series_labels(std::string_view labels, std::string_view extra) {
    const std::string both =
        std::string(labels).append(labels.empty() || extra.empty() ? "" : ",").append(extra);
    return both.empty() ? "" : "{" + both + "}";
}

std::vector<std::pair<std::string, double>> quantiles_of(const HistogramSnapshot& recent,
                                                         Unit unit) {
    std::vector<std::pair<std::string, double>> values;
    values.reserve(kQuantiles.size());
    for (const Quantile& quantile : kQuantiles) {
        values.emplace_back(
            "quantile=\"" + std::string(quantile.text) + '"',
            recent.count() == 0 ? std::nan("") : scaled(recent.quantile(quantile.fraction), unit));
    }
    return values;
}

Samples parse_text(std::string_view text) {
    Samples samples;
    while (!text.empty()) {
        const std::string_view line = take_until(text, '\n');
        const std::size_t blank = line.rfind(' ');
        if (blank != std::string_view::npos && !line.starts_with('#')) {
            double& value = samples[std::string(line.substr(0, blank))];
            (void)std::from_chars(line.data() + blank + 1, line.data() + line.size(), value);
        }
    }
    return samples;
}

void TextWriter::begin_family(std::string_view name, std::string_view type, std::string_view help) {
    name_ = name;
    to_.append("# HELP ").append(name).append(" ");
    append_escaped(to_, help, Escape::kHelp);
    to_.append("\n# TYPE ").append(name).append(" ").append(type).append("\n");
}

void TextWriter::begin_sample(std::string_view suffix,
                              std::string_view labels,
                              std::string_view extra) {
    to_.append(name_).append(suffix).append(series_labels(labels, extra)) += ' ';
}

void TextWriter::add(std::string_view labels, std::uint64_t value) {
    begin_sample("", labels, "");
    to_ += std::to_string(value) + '\n';
}

void TextWriter::add(std::string_view labels, double value) {
    begin_sample("", labels, "");
    to_ += number_text(value) + '\n';
}

void TextWriter::add_histogram(std::string_view labels, const HistogramSnapshot& all, Unit unit) {
    const auto [bounds, count] = bounds_of(unit);
    for (std::size_t i = 0; i < count; ++i) {
        begin_sample("_bucket", labels, "le=\"" + number_text(scaled(bounds[i], unit)) + '"');
        to_ += std::to_string(all.count_up_to(bounds[i])) + '\n';
    }
    begin_sample("_bucket", labels, "le=\"+Inf\"");
    to_ += std::to_string(all.count()) + '\n';
    add_totals(labels, all, unit);
}

void TextWriter::add_summary(std::string_view labels,
                             const HistogramSnapshot& all,
                             const HistogramSnapshot& recent,
                             Unit unit) {
    for (const auto& [label, value] : quantiles_of(recent, unit)) {
        begin_sample("", labels, label);
        to_ += number_text(value) + '\n';
    }
    add_totals(labels, all, unit);
}

void TextWriter::add_totals(std::string_view labels, const HistogramSnapshot& all, Unit unit) {
    begin_sample("_sum", labels, "");
    to_ += number_text(scaled(all.sum(), unit)) + '\n';
    begin_sample("_count", labels, "");
    to_ += std::to_string(all.count()) + '\n';
}

}  // namespace kvstore::metrics

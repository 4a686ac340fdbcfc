#include "admin/monitor/series.h"

#include <algorithm>
#include <bit>
#include <cmath>
#include <functional>
#include <limits>
#include <utility>

#include <boost/json/array.hpp>
#include <boost/json/value.hpp>

#include "base/assert.h"

namespace kvstore::admin {
namespace {

constexpr float kNoValue = std::numeric_limits<float>::quiet_NaN();

float value_at(const NodeSeries& node, std::size_t at) {
    return std::bit_cast<float>(node.values[at]);
}

// `fold` gets only numbers. A step in which no node has one stays without.
template <typename Fold>
std::vector<float> over_nodes(const std::vector<NodeSeries>& nodes, std::size_t count, Fold fold) {
    std::vector<float> folded(count, kNoValue);
    for (const NodeSeries& node : nodes) {
        for (std::size_t at = 0; at < count; ++at) {
            if (const float value = value_at(node, at); !std::isnan(value)) {
                folded[at] = std::isnan(folded[at]) ? value : fold(folded[at], value);
            }
        }
    }
    return folded;
}

boost::json::array values_body(const std::vector<float>& values) {
    boost::json::array body;
    for (const float value : values) {
        body.push_back(rounded_number(value));
    }
    return body;
}

boost::json::object node_series_body(const NodeSeries& node) {
    std::vector<float> values(node.values.size());
    std::ranges::transform(
        node.values, values.begin(), [](std::uint32_t bits) { return std::bit_cast<float>(bits); });
    return {{"name", node.node}, {"values", values_body(values)}};
}

// The node whose sum is furthest from the median of all sums. Requires: there is a node.
const NodeSeries& find_outlier(const std::vector<NodeSeries>& nodes) {
    std::vector<double> sums;
    for (const NodeSeries& node : nodes) {
        double& sum = sums.emplace_back();
        for (std::size_t at = 0; at < node.values.size(); ++at) {
            sum += std::fmax(value_at(node, at), 0);
        }
    }
    std::vector<double> sorted = sums;
    std::ranges::sort(sorted);
    const auto distance = [median = sorted[sorted.size() / 2]](double sum) {
        return std::abs(sum - median);
    };
    const auto furthest = std::ranges::max_element(sums, {}, distance);
    return nodes[static_cast<std::size_t>(furthest - sums.begin())];
}

}  // namespace

const SeriesSpec* find_series(std::string_view name) {
    const auto* const found = std::ranges::find(kSeriesSpecs, name, &SeriesSpec::name);
    return found != kSeriesSpecs.end() ? found : nullptr;
}

TimeSteps TimeSteps::before(std::uint64_t until_ms,
                            std::uint64_t window_ms,
                            std::uint64_t unit_ms) {
    KVSTORE_ASSERT(window_ms > 0 && unit_ms > 0);
    const auto parts = [](std::uint64_t whole, std::uint64_t part) {
        return (whole + part - 1) / part;
    };
    const std::uint64_t step_ms = parts(window_ms, kCountMax * unit_ms) * unit_ms;
    const std::uint64_t last = parts(until_ms, step_ms);
    const std::uint64_t count = std::min(parts(window_ms, step_ms), last);
    return {.from_ms = (last - count) * step_ms, .step_ms = step_ms, .count = count};
}

std::size_t TimeSteps::index_of(std::uint64_t time_ms) const {
    return time_ms < from_ms ? count : std::min(count, (time_ms - from_ms) / step_ms);
}

void SeriesStore::add(std::deque<Row>& rows, const Row& row, std::size_t count_max) {
    while (!rows.empty() && rows.back().from_ms > row.from_ms) {
        rows.pop_back();
    }
    if (rows.empty() || rows.back().from_ms < row.from_ms) {
        rows.push_back(row);
    } else {
        Row& same = rows.back();
        same.count += row.count;
        for (std::size_t at = 0; at < kSeriesSpecs.size(); ++at) {
            same.sums.all.at(at) += row.sums.all.at(at);
            same.maxima.all.at(at) = std::fmax(same.maxima.all.at(at), row.maxima.all.at(at));
        }
    }
    if (rows.size() > count_max) {
        rows.pop_front();
    }
}

void SeriesStore::record(std::uint64_t time_ms, const SeriesValues& values) {
    const auto row_for = [&](std::uint64_t step_ms) {
        return Row{
            .from_ms = time_ms - (time_ms % step_ms), .count = 1, .sums = values, .maxima = values};
    };
    // A window may begin up to two steps before the newest rows' own.
    add(fine_, row_for(kFineStepMs), (kFineWindowMs / kFineStepMs) + 2);
    add(coarse_, row_for(kCoarseStepMs), (kWindowMsMax / kCoarseStepMs) + 2);
}

SeriesTable SeriesStore::read(const SeriesQuery& query) const {
    SeriesTable table;
    if (!query.steps.is_valid()) {
        return table;
    }
    const std::deque<Row>& rows = query.steps.step_ms < kCoarseStepMs ? fine_ : coarse_;
    for (const std::string& name : query.names) {
        const SeriesSpec* const spec = find_series(name);
        // The last place takes the rows outside the steps.
        std::vector<float> sums(query.steps.count + 1);
        std::vector<float> counts(sums.size());
        std::vector<float> maxima(sums.size(), kNoValue);
        for (auto row = rows.begin(); spec != nullptr && row != rows.end(); ++row) {
            const auto column = static_cast<std::size_t>(spec - kSeriesSpecs.data());
            const std::size_t at = query.steps.index_of(row->from_ms);
            sums[at] += row->sums.all.at(column);
            counts[at] += static_cast<float>(row->count);
            maxima[at] = std::fmax(maxima[at], row->maxima.all.at(column));
        }
        const bool wants_means = spec != nullptr && spec->is_additive && !query.wants_maxima;
        std::vector<std::uint32_t>& values = table.emplace_back();
        for (std::size_t at = 0; at < query.steps.count; ++at) {
            const float value = wants_means && counts[at] > 0 ? sums[at] / counts[at] : maxima[at];
            values.push_back(std::bit_cast<std::uint32_t>(value));
        }
    }
    return table;
}

boost::json::object series_body(const SeriesSpec& spec,
                                const std::vector<NodeSeries>& nodes,
                                std::size_t count) {
    const std::vector<float> highest =
        over_nodes(nodes, count, [](float one, float other) { return std::max(one, other); });
    boost::json::object body{
        {"name", spec.name},
        {"unit", spec.unit},
        {"cluster",
         values_body(spec.is_additive ? over_nodes(nodes, count, std::plus()) : highest)}};
    boost::json::array shown;
    if (nodes.size() > kSeriesNodesMax) {
        body["highest"] = values_body(highest);
        body["lowest"] = values_body(
            over_nodes(nodes, count, [](float one, float other) { return std::min(one, other); }));
        shown.push_back(node_series_body(find_outlier(nodes)));
    } else {
        for (const NodeSeries& node : nodes) {
            shown.push_back(node_series_body(node));
        }
    }
    body["nodes"] = std::move(shown);
    return body;
}

boost::json::value rounded_number(double value) {
    constexpr double kLargest = 1e18;
    if (std::isnan(value) || std::abs(value) > kLargest) {
        return nullptr;
    }
    if (std::abs(value) >= 100 || value == std::round(value)) {
        return std::llround(value);
    }
    const double scale = std::pow(10, 2 - std::floor(std::log10(std::abs(value))));
    return std::round(value * scale) / scale;
}

}  // namespace kvstore::admin

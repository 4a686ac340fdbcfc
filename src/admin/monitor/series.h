// A few fixed time series of one node, kept in memory, and their combination over nodes.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <string>
#include <string_view>
#include <vector>

#include <boost/json/object.hpp>

#include "base/fields.h"

namespace kvstore::admin {

struct SeriesSpec {
    std::string_view name;
    std::string_view unit;
    // True: nodes add up, and steps are averaged. False: the highest value counts, over both.
    bool is_additive = true;
};

enum class Series : std::uint8_t {
    kRequests,
    kWrites,
    kServerErrors,
    kClientErrors,
    kLatencyP50,
    kLatencyP99,
    kSyncP99,
    kCpu,
    kMemory,
    kDiskUsed,
    kConnections,
    kLogBytes,
    kPeerBytes,
    kKeys,
    kLeaders,
    kLag,
};

// In the order of Series.
inline constexpr auto kSeriesSpecs = std::to_array<SeriesSpec>({
    {.name = "requests", .unit = "per_second"},
    {.name = "writes", .unit = "per_second"},
    {.name = "server_errors", .unit = "per_second"},
    {.name = "client_errors", .unit = "per_second"},
    {.name = "latency_p50", .unit = "microseconds", .is_additive = false},
    {.name = "latency_p99", .unit = "microseconds", .is_additive = false},
    {.name = "sync_p99", .unit = "microseconds", .is_additive = false},
    {.name = "cpu", .unit = "percent"},
    {.name = "memory", .unit = "bytes"},
    {.name = "disk_used", .unit = "percent", .is_additive = false},
    {.name = "connections", .unit = "count"},
    {.name = "log_bytes", .unit = "bytes_per_second"},
    {.name = "peer_bytes", .unit = "bytes_per_second"},
    {.name = "keys", .unit = "count"},
    {.name = "leaders", .unit = "count"},
    {.name = "lag", .unit = "count", .is_additive = false},
});

// Null: there is none of this name.
[[nodiscard]] const SeriesSpec* find_series(std::string_view name);

// One value of each series. NaN stands for no value, and only in series that are not additive.
struct SeriesValues {
    std::array<float, kSeriesSpecs.size()> all{};

    [[nodiscard]] float& operator[](Series series) {
        return all.at(static_cast<std::size_t>(series));
    }
    [[nodiscard]] float operator[](Series series) const {
        return all.at(static_cast<std::size_t>(series));
    }
};

// Consecutive intervals of time, in milliseconds since 1970.
struct TimeSteps {
    static constexpr std::uint64_t kCountMax = 150;

    // The steps that cover `window_ms` before `until_ms`, each a multiple of `unit_ms`.
    [[nodiscard]] static TimeSteps before(std::uint64_t until_ms,
                                          std::uint64_t window_ms,
                                          std::uint64_t unit_ms);
    [[nodiscard]] bool is_valid() const { return step_ms > 0 && count <= kCountMax; }
    // Returns: `count` if the time is in no step. Requires: is_valid().
    [[nodiscard]] std::size_t index_of(std::uint64_t time_ms) const;

    std::uint64_t from_ms = 0;
    std::uint64_t step_ms = 0;
    std::uint64_t count = 0;

    static auto fields(auto& it) { return field_list(it.from_ms, it.step_ms, it.count); }
};

struct SeriesQuery {
    TimeSteps steps;
    std::vector<std::string> names;
    bool wants_maxima = false;

    static auto fields(auto& it) { return field_list(it.steps, it.names, it.wants_maxima); }
};

// For each name and step of a query, the bits of a float. NaN: there is no value.
using SeriesTable = std::vector<std::vector<std::uint32_t>>;

class SeriesStore {
public:
    static constexpr std::uint64_t kFineStepMs = 2'000;
    static constexpr std::uint64_t kFineWindowMs = std::uint64_t{10} * 60'000;
    static constexpr std::uint64_t kCoarseStepMs = 30'000;
    static constexpr std::uint64_t kWindowMsMax = std::uint64_t{24} * 3'600'000;

    // After the clock was set back, the values of later times are dropped.
    void record(std::uint64_t time_ms, const SeriesValues& values);
    [[nodiscard]] SeriesTable read(const SeriesQuery& query) const;

private:
    struct Row {
        std::uint64_t from_ms = 0;
        std::uint32_t count = 0;
        SeriesValues sums;
        SeriesValues maxima;
    };

    static void add(std::deque<Row>& rows, const Row& row, std::size_t count_max);

    std::deque<Row> fine_;
    std::deque<Row> coarse_;
};

struct NodeSeries {
    std::string node;
    std::vector<std::uint32_t> values;  // a row of a SeriesTable
};

// Above this many nodes, a response has a band and one outlier instead of each node.
inline constexpr std::size_t kSeriesNodesMax = 6;

// One series in the form of the HTTP API. Requires: each node has `count` values.
[[nodiscard]] boost::json::object series_body(const SeriesSpec& spec,
                                              const std::vector<NodeSeries>& nodes,
                                              std::size_t count);

// An integer from 100 on, and three significant digits below. Null for NaN.
[[nodiscard]] boost::json::value rounded_number(double value);

}  // namespace kvstore::admin

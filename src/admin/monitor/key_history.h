// Which keys the clients of one node have used in the last hour, in a bounded amount of memory.
//
// Each interval keeps a fixed number of keys. A busy key keeps its own counts. Of the others, evenly
// spaced ones in key order are kept, and take over the counts of their neighbours. So the same data
// gives both the hot keys and the traffic of any key range.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <string>
#include <string_view>
#include <vector>

#include "access/activity.h"
#include "admin/monitor/series.h"
#include "base/bytes.h"
#include "base/fields.h"
#include "base/random.h"

namespace kvstore::admin {

struct KeyFilter {
    std::uint64_t from_ms = 0;
    std::uint64_t until_ms = 0;
    std::string keyspace{};  // empty: all
    Bytes from{};            // inclusive
    Bytes to{};              // exclusive; empty: to the last key

    [[nodiscard]] bool overlaps(std::uint64_t begin_ms, std::uint64_t span_ms) const {
        return begin_ms < until_ms && begin_ms + span_ms > from_ms;
    }
    [[nodiscard]] bool has_range() const { return !from.empty() || !to.empty(); }
    [[nodiscard]] bool takes_keyspace(std::string_view name) const {
        return keyspace.empty() || keyspace == name;
    }
    [[nodiscard]] bool takes_key(ByteView key) const {
        return key >= from && (to.empty() || key < to);
    }

    static auto fields(auto& it) {
        return field_list(it.from_ms, it.until_ms, it.keyspace, it.from, it.to);
    }
};

struct HotKeys {
    static constexpr std::size_t kCountMax = 64;

    // Adds those of another node.
    void merge(HotKeys other);

    std::vector<access::KeySample> keys;  // the busiest first
    // Of the whole keyspace. A total of the range would reveal where keys are.
    std::uint64_t total = 0;
    std::uint64_t covered_ms = 0;

    static auto fields(auto& it) { return field_list(it.keys, it.total, it.covered_ms); }
};

enum class HeatMeasure : std::uint8_t { kRequests, kReads, kWrites, kWrittenBytes };

struct HeatQuery {
    static constexpr std::size_t kRowsMax = 64;

    TimeSteps steps;
    std::string keyspace;
    std::vector<Bytes> bounds;  // rising: the first keys of all rows but the first
    HeatMeasure measure = HeatMeasure::kRequests;

    static auto fields(auto& it) {
        return field_list(it.steps, it.keyspace, it.bounds, it.measure);
    }
};

// By row, and then by step.
using HeatCounts = std::vector<std::vector<std::uint64_t>>;

class KeyHistory {
public:
    static constexpr std::uint64_t kStepMs = 10'000;
    static constexpr std::uint64_t kWindowMsMax = 3'600'000;
    static constexpr std::size_t kKeysPerStep = 128;

    // The samples are of the SeriesStore::kFineStepMs around `time_ms`.
    void add(std::uint64_t time_ms, std::vector<access::KeySample> samples);
    void clear() { intervals_.clear(); }

    [[nodiscard]] HotKeys hot_keys(const KeyFilter& filter) const;
    // Keys that could be the bounds of a heat map, for choose_bounds().
    [[nodiscard]] std::vector<Bytes> bound_candidates(const KeyFilter& filter) const;
    [[nodiscard]] HeatCounts heat(const HeatQuery& query) const;

private:
    struct Interval {
        std::uint64_t from_ms = 0;
        std::uint64_t covered_ms = 0;
        std::vector<access::KeySample> samples;  // by keyspace and key, each once
    };

    void reduce(std::vector<access::KeySample>& samples, std::size_t count_max);

    std::deque<Interval> intervals_;
    Random random_{1};
};

// Up to `count` distinct keys, rising. The choice goes by their hashes, so that it changes little
// from one request to the next.
[[nodiscard]] std::vector<Bytes> choose_bounds(std::vector<Bytes> keys, std::size_t count);

}  // namespace kvstore::admin

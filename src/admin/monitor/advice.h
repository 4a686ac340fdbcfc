// Turns measurements into the advice of `kvstore tune`. It is pure.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "access/query_log.h"
#include "storage/engines.h"

namespace kvstore::admin {

struct Advice {
    std::string_view kind;  // memory, index, compression or disk
    std::string subject;    // a node or a keyspace
    std::string evidence;
    std::string action;
    std::string command{};  // empty: no command does it
};

[[nodiscard]] std::optional<Advice> advise_memory(const std::string& node,
                                                  const storage::MemoryForecast& forecast);

// Requires: no index serves `shape` now.
[[nodiscard]] std::optional<Advice> advise_index(const std::string& keyspace,
                                                 const access::QueryShape& shape);

// Sizes of a sample, as shares of its plain size.
struct CompressionSample {
    storage::Compression current = storage::Compression::kLz4;
    std::uint64_t plain_bytes = 0;
    double current_share = 1;
    double dictionary_share = 1;
};
[[nodiscard]] std::optional<Advice> advise_compression(const std::string& keyspace,
                                                       const CompressionSample& sample);

// `used_percents` are of consecutive steps. NaN: a step has no value.
[[nodiscard]] std::optional<Advice> advise_disk(const std::string& node,
                                                std::span<const float> used_percents,
                                                std::uint64_t step_ms);

}  // namespace kvstore::admin

// Turns measurements into the advice of `kvstore tune`. It is pure.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "access/query_log.h"
#include "mvcc/table/definitions.h"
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

// `indexes` are those of its table now.
[[nodiscard]] std::optional<Advice> advise_index(const std::string& keyspace,
                                                 const access::QueryShape& shape,
                                                 std::span<const mvcc::IndexDefinition> indexes);

// The first rows of some shards. The shares are of their plain size.
struct CompressionSample {
    storage::Compression current = storage::Compression::kLz4;
    std::uint64_t plain_bytes = 0;
    double mean_row_bytes = 0;         // plain
    double mean_stored_row_bytes = 0;  // of all rows in the files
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

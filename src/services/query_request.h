// A query as HTTP and gRPC carry it, and its answer. docs/reference/queries.md has the members.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "query/collector.h"

namespace kvstore::services {

struct QueryRequest {
    // Errors: kInvalidArgument and kTooLarge, which name the place.
    static Result<QueryRequest> parse(std::string_view body, std::uint64_t now_ms);

    query::Query query{};
    Bytes prefix{};  // without a table
    Bytes from{};
    Bytes to{};  // exclusive; empty: to the last key
    std::string cursor{};
    std::size_t page_rows = query::kPageRowsMax;
    std::size_t page_bytes = query::kPageBytesMax;
    std::string position{};   // of a snapshot; empty: none
    std::uint64_t at_ms = 0;  // 0: now
    bool requires_index = false;
    bool explains = false;
};

struct QueryStats {
    std::uint64_t rows_read = 0;
    std::uint64_t not_json = 0;
    std::string index{};  // empty: none was used
    std::uint64_t shards = 0;
    std::uint64_t shards_scanned = 0;  // without the index
    std::uint64_t elapsed_us = 0;
};

struct QueryAnswer {
    // The body of the HTTP response.
    [[nodiscard]] std::string json() const;

    std::vector<std::string> columns{};
    std::vector<std::string> rows{};  // a JSON object each
    std::string cursor{};             // empty: this is the last page
    QueryStats stats{};
    std::string plan{};                   // with `explain`: sentences, one on each line
    std::vector<std::string> warnings{};  // of likely mistakes; only with the first page
    bool is_sample = false;               // only of Queries::sample()
};

}  // namespace kvstore::services

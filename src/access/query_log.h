// What the queries of one core have cost, without their constants, for reports.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "base/fields.h"
#include "base/id.h"

namespace kvstore::access {

struct QueryShape {
    ShardId keyspace{};
    std::string table{};  // empty: it has named a prefix
    std::string text{};
    std::string index{};       // of the last run; empty: a scan
    std::string suggestion{};  // the fields of an index that would help
    std::uint64_t count = 0;
    std::uint64_t rows_read = 0;
    std::uint64_t total_us = 0;
    std::uint64_t slowest_us = 0;

    static auto fields(auto& it) {
        return field_list(it.keyspace,
                          it.table,
                          it.text,
                          it.index,
                          it.suggestion,
                          it.count,
                          it.rows_read,
                          it.total_us,
                          it.slowest_us);
    }
};

struct IndexUse {
    ShardId keyspace{};
    std::uint64_t id = 0;
    std::uint64_t count = 0;

    static auto fields(auto& it) { return field_list(it.keyspace, it.id, it.count); }
};

struct QueryLog {
    static constexpr std::size_t kShapesMax = 128;
    static constexpr std::size_t kIndexesMax = 4096;

    // Both add to an equal item. Beyond the limit, the one that was used longest ago goes.
    void add(QueryShape shape);
    void add(IndexUse use);
    // For the log of another core or node. The limits do not apply.
    void merge(const QueryLog& other);

    std::vector<QueryShape> shapes{};  // the most recent last
    std::vector<IndexUse> uses{};

    static auto fields(auto& it) { return field_list(it.shapes, it.uses); }
};

}  // namespace kvstore::access

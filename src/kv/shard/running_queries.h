// The queries that are reading the shards of one core.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>

namespace kvstore::kv {

struct QueryJob;

struct RunningQueries {
    std::size_t long_count = 0;  // at most QueryLimits::concurrency
    // Those of other nodes, by the number that the asking node has drawn.
    std::map<std::uint64_t, std::shared_ptr<QueryJob>> jobs;
};

}  // namespace kvstore::kv

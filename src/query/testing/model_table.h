// A table in memory, with shards and indexes, that reads pages with the code of a server.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "query/collector.h"
#include "query/index.h"
#include "query/key_ranges.h"

namespace kvstore::query::testing {

struct RunOptions {
    bool uses_indexes = true;
    std::size_t page_rows = kPageRowsMax;
    std::size_t page_bytes = kPageBytesMax;
};

struct Outcome {
    std::vector<std::string> rows{};  // of all pages
    std::uint64_t read_count = 0;     // as `rows_read`
    std::uint64_t charged_count = 0;  // towards `query.rows_max`
    std::size_t page_count = 0;
    std::string index{};  // the first of the plan; empty: it has none
};

class ModelTable {
public:
    // Each of `indexes` is its fields with commas between, which is also its name.
    // The shards have equally many keys.
    explicit ModelTable(const std::vector<std::string>& indexes = {}, std::size_t shard_count = 1);

    // Requires: the key is new.
    void put(const Bytes& key, const Bytes& value);
    Result<Outcome> run(const Query& query, const RunOptions& options = {});
    Result<Outcome> run_sql(std::string_view sql, const RunOptions& options = {});

private:
    class Source;
    using Rows = std::map<Bytes, Bytes>;
    struct Shard {
        Rows values;
        std::vector<Rows> entries;  // of each index
    };

    Row row_of(const Bytes& key, const Bytes& value);
    void make_shards();
    Result<Page> read_page(const Query& query,
                           const PageRequest& request,
                           std::span<const Index> indexes,
                           Outcome& outcome);

    std::vector<Index> indexes_;
    std::size_t shard_count_;
    Rows values_;
    std::vector<Shard> shards_;  // empty after put()
    std::vector<Range> ranges_;  // of the shards
    JsonParser parser_;
};

// Parses a query in JSON.
Result<Query> query_of(std::string_view json);
// The value of KVSTORE_SEED, or 1.
[[nodiscard]] std::uint64_t first_seed();

}  // namespace kvstore::query::testing

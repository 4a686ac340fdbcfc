// A table in memory, with shards and indexes, that runs queries as a server is to.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "query/collector.h"
#include "query/index.h"

namespace kvstore::query::testing {

struct RunOptions {
    bool uses_indexes = true;
    std::size_t page_rows = kPageRowsMax;
    std::size_t page_bytes = kPageBytesMax;
};

struct Outcome {
    std::vector<std::string> rows{};  // of all pages
    std::uint64_t read_count = 0;
    std::size_t page_count = 0;
    std::string index{};  // empty: a scan
};

class ModelTable {
public:
    // Each of `indexes` is its fields with commas between, which is also its name.
    explicit ModelTable(const std::vector<std::string>& indexes = {}, std::size_t shard_count = 1);

    // Requires: the key is new.
    void put(const Bytes& key, const Bytes& value);
    Result<Outcome> run(const Query& query, const RunOptions& options = {});
    Result<Outcome> run_sql(std::string_view sql, const RunOptions& options = {});

private:
    struct Shard {
        std::map<Bytes, Bytes> values;
        std::map<std::string, std::map<Bytes, Bytes>> entries;  // by index
    };

    Row row_of(const Bytes& key, const Bytes& value);
    Result<Partial> read_shard(const Shard& shard,
                               const Query& query,
                               const PageRequest& request,
                               std::span<const Index> indexes);

    std::vector<Index> indexes_;
    std::vector<Shard> shards_;
    JsonParser parser_;
};

// Parses a query in JSON.
Result<Query> query_of(std::string_view json);
// The value of KVSTORE_SEED, or 1.
[[nodiscard]] std::uint64_t first_seed();

}  // namespace kvstore::query::testing

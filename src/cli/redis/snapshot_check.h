// The first pass over a snapshot: it finds everything that would stop the import later.
#pragma once

#include <cstddef>
#include <cstdint>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "cli/redis/footprint.h"
#include "rdb/file_reader.h"

namespace kvstore::cli::redis {

struct TargetLimits {
    std::size_t key_bytes_max = 0;
    std::size_t value_bytes_max = 0;
};

// Messages of one kind. It counts all, and keeps the first ones.
struct Findings {
    static constexpr std::size_t kKeptMax = 20;

    void add(std::string message) {
        if (++count <= kKeptMax) {
            first.push_back(std::move(message));
        }
    }

    std::uint64_t count = 0;
    std::vector<std::string> first;
};

struct SnapshotReport {
    std::uint64_t key_count = 0;
    Footprint footprint;
    // Selected at the start of the replication stream, if the snapshot comes from a replica.
    std::uint64_t stream_database = 0;
    Findings refused_keys;
    std::set<std::string> warnings;  // about data that the import leaves out
};

// Reads all of `record`, which is the reader's current one.
// Errors: those that are final for the reader.
Status check_record(rdb::FileReader& reader,
                    const rdb::Record& record,
                    const TargetLimits& limits,
                    SnapshotReport& report);

// `key "a" in database 0`, as in the reader's errors.
[[nodiscard]] std::string key_text(ByteView key, std::uint64_t database);

}  // namespace kvstore::cli::redis

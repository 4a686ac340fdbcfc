// What an import stores in its directory, so that another process can resume it.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "cli/redis/footprint.h"
#include "cli/redis/replay_planner.h"
#include "rdb/file_reader.h"

namespace kvstore::cli::redis {

struct SourceState {
    std::string identity;        // recognizes the server or the file
    std::string replication_id;  // empty: it has no replication stream
    // The target has confirmed everything before these positions, and may have more.
    rdb::Position loaded;
    StreamPosition applied;
    bool is_loaded = false;
    // Before `loaded`.
    std::uint64_t key_count = 0;
    std::uint64_t expired_count = 0;
};

struct ImportState {
    std::uint64_t id = 0;  // random; part of the names of its checkpoint keys
    Footprint footprint;   // it was empty, and now belongs to this import
    // Nothing more may be replayed, because expiry times may have lost their shift.
    bool is_switching = false;
    std::vector<SourceState> sources;
};

[[nodiscard]] Bytes encode_state(const ImportState& state);
// Errors: kCorruption.
Result<ImportState> decode_state(ByteView bytes);

}  // namespace kvstore::cli::redis

// How engines are opened.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "async/task.h"
#include "base/callback.h"
#include "base/fields.h"
#include "base/id.h"
#include "base/level.h"
#include "base/status.h"
#include "env/env.h"
#include "storage/compression.h"
#include "storage/engine.h"
#include "storage/history_options.h"

namespace kvstore::storage {

// The memory that the engines of a node share, for rows and for blocks of files.
class SharedMemory;

inline constexpr std::uint64_t kDefaultSharedBytes = 512U << 20U;
// With kAuto, the memory goes to the engines where it prevents the most misses.
enum class Tuning : std::uint8_t { kAdvise, kAuto };
[[nodiscard]] std::shared_ptr<SharedMemory> make_shared_memory(std::uint64_t bytes,
                                                               Tuning tuning = Tuning::kAdvise);

// Of about the last minute. Reads are those of existing rows, in engines that lack rows in memory.
// A miss takes its row from the files.
struct MemoryForecast {
    Tuning tuning = Tuning::kAdvise;
    std::uint64_t budget_bytes = 0;
    std::uint64_t reads_each_hour = 0;
    std::uint64_t misses_each_hour = 0;
    std::uint64_t predicted_misses_each_hour = 0;
    std::uint64_t wanted_bytes = 0;  // the budget with which each engine would miss 1 % at most

    static auto fields(auto& it) {
        return field_list(it.tuning,
                          it.budget_bytes,
                          it.reads_each_hour,
                          it.misses_each_hour,
                          it.predicted_misses_each_hour,
                          it.wanted_bytes);
    }
};
// For any core.
[[nodiscard]] MemoryForecast forecast_of(const SharedMemory& memory);

// The sizes by which an engine writes and reads its files. Tests and the simulator make them small.
struct CutOptions {
    // A cut begins with so many bytes of changed rows, or sooner where memory is short.
    std::uint64_t changed_bytes = 64U << 20U;
    // Or once so many were written, however few keys they hit: a start has to apply them again.
    std::uint64_t written_bytes = 192U << 20U;
    std::uint64_t file_bytes = 64U << 20U;
    // An engine that evicts reads so many before it serves, and the rest while it serves.
    std::uint64_t opening_bytes = 32U << 20U;

    // All sizes follow that of a cut.
    [[nodiscard]] static constexpr CutOptions with_cuts_of(std::uint64_t bytes) {
        return {.changed_bytes = bytes,
                .written_bytes = 3 * bytes,
                .file_bytes = bytes,
                .opening_bytes = bytes / 2};
    }
};

// Older programs expect snapshots in the folder of a shard that never evicts.
inline constexpr Level kSortedFilesLevel{2};

// What an engine's keyspace has chosen, asked about once a second. Nullopt: not known now.
using CompressionFinder = Callback<std::optional<Compression>()>;

struct EngineOptions {
    ShardId shard;
    bool evicts = true;  // the kind `lsm`; `memory` does not
    // The engine is known to have had files in its folder. Where there are none, they were lost,
    // and it does not open empty.
    bool must_hold_data = false;
    Level level = kNewestLevel;  // that every program understands which may open the folder
    Compression compression = Compression::kLz4;
    std::shared_ptr<CompressionFinder> find_compression{};
    std::shared_ptr<SharedMemory> memory{};  // null: kDefaultSharedBytes of its own
    CutOptions cuts{};
    HistoryOptions history{};
};

// Of RocksDB, "7.8.3".
[[nodiscard]] std::string lsm_library_version();

// Opens the engine in `directory` at its last cut, or empty. Files that fail their checks are never
// used, and no older state is silently taken instead.
// Errors: kCorruption with the file that is damaged or missing; kIoError; kDiskFull.
async::Task<Result<std::unique_ptr<Engine>>> open_engine(env::Env* env,
                                                         std::string directory,
                                                         EngineOptions options);

}  // namespace kvstore::storage

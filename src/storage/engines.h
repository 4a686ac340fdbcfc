// How engines are opened.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "async/task.h"
#include "base/id.h"
#include "base/level.h"
#include "base/status.h"
#include "env/env.h"
#include "storage/engine.h"
#include "storage/history/options.h"

namespace kvstore::storage {

enum class Compression : std::uint8_t { kNone, kLz4, kZstd };

// The memory that the engines of a node share, for rows and for blocks of files.
class SharedMemory;

inline constexpr std::uint64_t kDefaultSharedBytes = 512U << 20U;
[[nodiscard]] std::shared_ptr<SharedMemory> make_shared_memory(std::uint64_t bytes);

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

struct EngineOptions {
    ShardId shard;
    bool evicts = true;  // the kind `lsm`; `memory` does not
    // The engine is known to have had files in its folder. Where there are none, they were lost,
    // and it does not open empty.
    bool must_hold_data = false;
    Level level = kNewestLevel;  // that every program understands which may open the folder
    Compression compression = Compression::kLz4;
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

// The sizes by which a history is cut and written. Tests and the simulator make them small.
#pragma once

#include <cstdint>

namespace kvstore::storage {

struct HistoryOptions {
    std::uint64_t file_bytes = 64U << 20U;    // with so many, the next file is begun
    std::uint64_t piece_bytes = 256U << 10U;  // a batch that has more makes several pieces
    std::uint64_t span_bytes = 64U << 10U;
    std::uint64_t flush_bytes = 4U << 20U;  // so many are written and synced together
    // Beyond so many bytes that are not durable, applying waits. Where the disk refuses them, the
    // history is given up instead.
    std::uint64_t tail_bytes_max = 64U << 20U;
    std::uint64_t indexed_bytes_min = 1U << 20U;  // a smaller file is read whole
    std::uint64_t index_block_bytes = 16U << 10U;
    // A small change of a value of this size is stored as a patch (history/patch.h).
    std::uint64_t patched_bytes_min = 4U << 10U;
    // What repeated reads of the past may keep in memory (read_cache.h). 0: nothing.
    std::uint64_t read_cache_bytes = 64U << 20U;
    // A start leaves so many free on the disk, since the log needs room after the replay.
    std::uint64_t spare_bytes = 16U << 20U;
    // A state for another replica carries the newest files up to so many bytes.
    std::uint64_t sent_bytes_max = 1U << 30U;

    // All sizes follow that of a file.
    [[nodiscard]] static constexpr HistoryOptions with_files_of(std::uint64_t bytes) {
        HistoryOptions options;
        options.file_bytes = bytes;
        options.piece_bytes = 1 + (bytes / 256);
        options.span_bytes = 1 + (bytes / 16);
        options.flush_bytes = 1 + (bytes / 16);
        options.indexed_bytes_min = bytes / 64;
        options.spare_bytes = bytes / 4;
        options.index_block_bytes = 1 + (bytes / 64);
        options.patched_bytes_min = 1 + (bytes / 16'384);
        return options;
    }
};

}  // namespace kvstore::storage

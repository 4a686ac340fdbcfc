// Reads the response to PSYNC, up to the first command of the replication stream.
//
//     +CONTINUE [id]
//     +FULLRESYNC id offset   $size         snapshot
//     +FULLRESYNC id offset   $EOF:mark     snapshot mark
//
// Lines end with CR LF, and newlines before them keep the connection alive. A mark has 40 bytes.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>

#include "base/bytes.h"
#include "base/status.h"

namespace kvstore::cli::redis {

class SyncReader {
public:
    enum class Stage : std::uint8_t { kResponse, kSnapshotHeader, kSnapshot, kStream };

    struct Step {
        std::size_t size = 0;  // of the input that was read; 0: more is needed
        ByteView snapshot{};   // the next bytes of the snapshot, as a view of the input
    };

    // Requires: the stage is not kStream.
    // Errors:   kUnimplemented: the server forbids PSYNC. kCorruption. Those of status_of_error().
    Result<Step> read(ByteView input);

    [[nodiscard]] Stage stage() const { return stage_; }
    // These are known after kResponse. The id is empty if +CONTINUE has none.
    [[nodiscard]] bool is_full() const { return is_full_; }
    [[nodiscard]] const std::string& replication_id() const { return replication_id_; }
    // In a full sync, the number of bytes that the source's stream had before this one starts.
    [[nodiscard]] std::uint64_t offset() const { return offset_; }
    // 0: unknown.
    [[nodiscard]] std::uint64_t snapshot_size() const { return snapshot_size_; }

private:
    Status read_response(ByteView line);
    Status read_snapshot_header(ByteView line);
    Step read_snapshot(ByteView input);

    Stage stage_ = Stage::kResponse;
    bool is_full_ = false;
    std::string replication_id_;
    std::uint64_t offset_ = 0;
    std::uint64_t snapshot_size_ = 0;
    std::uint64_t snapshot_read_ = 0;
    Bytes end_mark_;  // empty: the size is known
};

}  // namespace kvstore::cli::redis

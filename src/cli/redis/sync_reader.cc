#include "cli/redis/sync_reader.h"

#include <algorithm>

#include "base/assert.h"
#include "base/parse.h"
#include "cli/redis/protocol.h"
#include "rdb/file_reader.h"

namespace kvstore::cli::redis {
namespace {

constexpr std::size_t kSyncLineBytesMax = 4096;
constexpr std::size_t kEndMarkSize = 40;

Status unexpected_line(ByteView line) {
    return {Code::kCorruption, "unexpected response to PSYNC: " + rdb::quoted_key(line)};
}

bool remove_start(ByteView& text, ByteView start) {
    const bool has_it = text.starts_with(start);
    text.remove_prefix(has_it ? start.size() : 0);
    return has_it;
}

}  // namespace

Result<SyncReader::Step> SyncReader::read(ByteView input) {
    KVSTORE_ASSERT(stage_ != Stage::kStream);
    if (stage_ == Stage::kSnapshot) {
        return read_snapshot(input);
    }
    if (input.starts_with('\n')) {
        return Step{.size = 1};
    }
    const std::size_t end = input.substr(0, kSyncLineBytesMax).find("\r\n");
    if (end == ByteView::npos) {
        return input.size() < kSyncLineBytesMax ? Result<Step>(Step{}) : unexpected_line(input);
    }
    const ByteView line = input.substr(0, end);
    KVSTORE_TRY_OK(stage_ == Stage::kResponse ? read_response(line) : read_snapshot_header(line));
    return Step{.size = end + 2};
}

Status SyncReader::read_response(ByteView line) {
    ByteView rest = line;
    if (remove_start(rest, "-")) {
        return rest.starts_with("ERR") || rest.starts_with("NOPERM")
                   ? Status(Code::kUnimplemented, std::string(rest))
                   : status_of_error(rest);
    }
    if (rest == "+CONTINUE" || remove_start(rest, "+CONTINUE ")) {
        replication_id_ = line == "+CONTINUE" ? "" : rest;
        stage_ = Stage::kStream;
        return {};
    }
    const std::size_t space = remove_start(rest, "+FULLRESYNC ") ? rest.find(' ') : 0;
    const std::int64_t offset = space != 0 && space != ByteView::npos
                                    ? parse_int64(rest.substr(space + 1)).value_or(-1)
                                    : -1;
    if (offset < 0) {
        return unexpected_line(line);
    }
    is_full_ = true;
    replication_id_ = rest.substr(0, space);
    offset_ = static_cast<std::uint64_t>(offset);
    stage_ = Stage::kSnapshotHeader;
    return {};
}

Status SyncReader::read_snapshot_header(ByteView line) {
    ByteView rest = line;
    if (remove_start(rest, "-")) {
        return status_of_error(rest);
    }
    if (remove_start(rest, "$EOF:") && rest.size() == kEndMarkSize) {
        end_mark_ = rest;
    } else if (line.starts_with('$')) {
        snapshot_size_ = parse_uint64(line.substr(1)).value_or(0);
    }
    if (end_mark_.empty() && snapshot_size_ == 0) {
        return unexpected_line(line);
    }
    stage_ = Stage::kSnapshot;
    return {};
}

SyncReader::Step SyncReader::read_snapshot(ByteView input) {
    if (end_mark_.empty()) {
        const ByteView piece = input.substr(0, snapshot_size_ - snapshot_read_);
        snapshot_read_ += piece.size();
        stage_ = snapshot_read_ == snapshot_size_ ? Stage::kStream : stage_;
        return {.size = piece.size(), .snapshot = piece};
    }
    if (const std::size_t end = input.find(end_mark_); end != ByteView::npos) {
        stage_ = Stage::kStream;
        return {.size = end + kEndMarkSize, .snapshot = input.substr(0, end)};
    }
    // The last bytes may be the start of the mark.
    const std::size_t size = input.size() - std::min(input.size(), kEndMarkSize - 1);
    return {.size = size, .snapshot = input.substr(0, size)};
}

}  // namespace kvstore::cli::redis

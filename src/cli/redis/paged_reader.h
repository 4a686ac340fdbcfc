// Reads a key of the target page by page, if it is too large for DUMP. Does no I/O.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>

#include "cli/redis/key_summary.h"
#include "cli/redis/protocol.h"

namespace kvstore::cli::redis {

// Requires: the key does not change, and scans return no element twice.
class PagedReader {
public:
    explicit PagedReader(Bytes key) : key_(std::move(key)) {}

    [[nodiscard]] bool is_done() const { return stage_ == Stage::kDone; }
    // The next command, which asks for about `count` elements. Requires: it is not done.
    [[nodiscard]] Requests request(std::size_t count) const;
    // Requires: `reply` answers request(), and is not an error.
    void take(Reply reply);

    // Without the expiry time of the key.
    [[nodiscard]] KeySummary& summary() { return summary_; }

private:
    enum class Stage : std::uint8_t {
        kType,
        kString,
        kList,
        kSet,
        kSortedSet,
        kHash,
        kFieldTimes,
        kEntries,
        kStreamInfo,
        kGroups,
        kPending,
        kDone,
    };

    void take_type(ByteView name);
    void take_ranks(const Reply& reply);
    void take_scan(Reply reply);
    void take_field_times(const Reply& reply);
    void take_entries(const Reply& reply);
    void take_pending(const Reply& reply);
    void start_group();

    const Bytes key_;
    KeySummary summary_;
    Stage stage_ = Stage::kType;
    std::uint64_t rank_ = 0;  // of the next element, or of the current group
    std::string cursor_;      // of a scan, or the start of a range of ids
    Replies kept_;            // the fields whose times are asked for, or the groups
};

}  // namespace kvstore::cli::redis

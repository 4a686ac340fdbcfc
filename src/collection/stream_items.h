// The parts of a stream as plain values. Times are milliseconds since 1970.
#pragma once

#include <compare>
#include <cstddef>
#include <cstdint>
#include <limits>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "base/bytes.h"

namespace kvstore::collection {

// Of a group or a consumer. All roots share one record, and a cursor contains two names.
inline constexpr std::size_t kStreamNameBytesMax = 1024;
// Clients read counts as signed numbers.
inline constexpr std::uint64_t kStreamCountMax = std::numeric_limits<std::int64_t>::max();

struct StreamId {
    std::uint64_t ms = 0;
    std::uint64_t sequence = 0;

    auto operator<=>(const StreamId&) const = default;

    // Nullopt: there is none.
    [[nodiscard]] std::optional<StreamId> next() const;
    [[nodiscard]] std::optional<StreamId> previous() const;
};

inline constexpr StreamId kStreamIdMax{.ms = std::numeric_limits<std::uint64_t>::max(),
                                       .sequence = std::numeric_limits<std::uint64_t>::max()};

// Such as "1700000000000-3".
[[nodiscard]] std::string to_string(StreamId id);
// Also reads the milliseconds alone, which get `default_sequence`.
[[nodiscard]] std::optional<StreamId> parse_stream_id(std::string_view text,
                                                      std::uint64_t default_sequence = 0);

struct StreamEntry {
    StreamId id{};
    std::vector<Bytes> fields{};  // a name and a value for each

    bool operator==(const StreamEntry&) const = default;
};

struct StreamInfo {
    StreamId last_id{};         // at least that of each entry
    StreamId max_deleted_id{};  // trimming does not change it
    std::uint64_t entries_added = 0;

    bool operator==(const StreamInfo&) const = default;
};

// How far a consumer group has read.
struct GroupPosition {
    StreamId last_delivered_id{};
    // The number of entries that were ever added up to that id. Nullopt: unknown.
    std::optional<std::uint64_t> entries_read{};

    bool operator==(const GroupPosition&) const = default;
};

struct Consumer {
    Bytes name{};
    std::uint64_t seen_at_ms = 0;                 // its last attempt to read or claim
    std::optional<std::uint64_t> active_at_ms{};  // its last success; nullopt: never

    bool operator==(const Consumer&) const = default;
};

// An entry that was delivered and not acknowledged. The stream may no longer contain it.
struct PendingEntry {
    StreamId id{};
    Bytes consumer{};
    std::uint64_t delivered_at_ms = 0;
    std::uint64_t delivery_count = 0;

    bool operator==(const PendingEntry&) const = default;
};

// A whole stream is a sequence of these:
//
//     StreamEntry*  StreamInfo  (GroupPosition Consumer* PendingEntry*)*
struct StreamItem {
    Bytes group{};  // the name, if is_of_group()
    std::variant<StreamEntry, StreamInfo, GroupPosition, Consumer, PendingEntry> part{};

    bool operator==(const StreamItem&) const = default;

    [[nodiscard]] bool is_of_group() const {
        return !std::holds_alternative<StreamEntry>(part) &&
               !std::holds_alternative<StreamInfo>(part);
    }
};

}  // namespace kvstore::collection

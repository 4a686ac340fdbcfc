// The pieces of a Redis value, as the readers return them and the writers accept them.
//
// All times are milliseconds since 1970.
#pragma once

#include <compare>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <variant>

#include "base/bytes.h"

namespace kvstore::rdb {

// Redis' own default limit for a string.
inline constexpr std::size_t kStringBytesMax = std::size_t{512} << 20U;

enum class Type : std::uint8_t {
    kString,
    kList,
    kSet,
    kSortedSet,
    kHash,
    kStream,
    kUnsupported,  // the value of a module, or an array of Redis 8.8
};

struct Element {
    ByteView name{};   // a member, or a field of a hash or stream entry
    ByteView value{};  // a string, an element of a list, or the value of a field
    double score = 0;  // in a sorted set; never NaN
    std::optional<std::int64_t> expires_at_ms{};  // of a hash field; may be in the past
};

struct StreamId {
    std::uint64_t ms = 0;
    std::uint64_t sequence = 0;

    auto operator<=>(const StreamId&) const = default;
};

// Followed by one Element for each field. There is at least one.
struct StreamEntry {
    StreamId id{};
    std::uint64_t field_count = 0;
};

struct StreamInfo {
    StreamId last_id{};
    StreamId max_deleted_id{};
    std::uint64_t entries_added = 0;
};

struct Group {
    ByteView name{};
    StreamId last_delivered_id{};
    std::optional<std::uint64_t> entries_read{};  // nullopt: unknown
};

struct Consumer {
    ByteView name{};
    std::int64_t seen_at_ms = 0;
    // -1: never. Formats before Redis 7.2 lack it, and Redis then uses `seen_at_ms`.
    std::optional<std::int64_t> active_at_ms{};
};

// An entry that was delivered and not acknowledged. The stream may no longer contain it.
struct PendingEntry {
    StreamId id{};
    // An entry that XNACK of Redis 8.8 released has the empty name, as in XPENDING, and no Consumer
    // item announces that name.
    ByteView consumer{};
    std::int64_t delivered_at_ms = 0;
    std::uint64_t delivery_count = 0;
};

// The stream had state for XADD IDMP of Redis 8.6, which the readers drop.
struct DroppedProducers {
    std::uint64_t count = 0;
};

// A string is one Element. A list, set, sorted set or hash is any number of them. A stream is:
//
//     (StreamEntry Element+)*  StreamInfo  (Group (Consumer | PendingEntry)*)*  DroppedProducers?
//
// Entries have ascending ids. A pending entry follows its consumer.
using Item =
    std::variant<Element, StreamEntry, StreamInfo, Group, Consumer, PendingEntry, DroppedProducers>;

}  // namespace kvstore::rdb

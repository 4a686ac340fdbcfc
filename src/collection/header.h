// The value of a collection's own record. docs/internals/collections.md has the layout.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "base/bytes.h"

namespace kvstore::collection {

// The structure of a collection. The numbers are stored.
enum class Type : std::uint8_t {
    kTable = 1,  // a hash or set
    kList = 2,
    kSortedSet = 3,
    kStream = 4,
};

// What a write did, for keyspace notifications. The numbers are stored.
enum class Event : std::uint8_t {
    kNone = 0,
    kHset = 1,
    kHdel = 2,
    kHincrby = 3,
    kHincrbyfloat = 4,
    kSadd = 5,
    kSrem = 6,
    kSpop = 7,
    kSinterstore = 8,
    kSunionstore = 9,
    kSdiffstore = 10,
    kRestore = 11,
    kLpush = 12,
    kRpush = 13,
    kLpop = 14,
    kRpop = 15,
    kLinsert = 16,
    kLset = 17,
    kLrem = 18,
    kLtrim = 19,
    kZadd = 20,
    kZincr = 21,
    kZrem = 22,
    kZremrangebyscore = 23,
    kZremrangebyrank = 24,
    kZremrangebylex = 25,
    kZpopmin = 26,
    kZpopmax = 27,
    kZinterstore = 28,
    kZunionstore = 29,
    kZdiffstore = 30,
    kZrangestore = 31,
    kXadd = 32,
    kXtrim = 33,
    kXaddAndXtrim = 34,  // these two in one run, since a capped stream alternates them
    kXdel = 35,
    kXsetid = 36,
    kXgroupCreate = 37,
    kXgroupSetid = 38,
    kXgroupDestroy = 39,
    kXgroupCreateconsumer = 40,
    kXgroupDelconsumer = 41,
    kHexpire = 48,
    kHpersist = 49,
    kHexpired = 50,
    kGeoradiusstore = 51,
    kGeosearchstore = 52,
    kSortstore = 53,
};

// As Redis names it, such as "hset". Empty for an unknown number.
[[nodiscard]] std::string_view event_name(Event event);

struct EventRun {
    Event event = Event::kNone;
    std::uint32_t count = 0;
};

// The id of its pages; 0: it has none. It takes any bytes, and checks nothing after the id.
[[nodiscard]] std::uint64_t id_of(ByteView header) noexcept;
// Whether pages of a large trim wait to be deleted. It takes any bytes, and checks only the first.
[[nodiscard]] bool has_dropped_pages(ByteView header) noexcept;

// These take any bytes. A malformed header gives 0, false or nothing.

[[nodiscard]] bool has_type(ByteView header, Type type) noexcept;
// The number of its elements.
[[nodiscard]] std::uint64_t length_of(ByteView header) noexcept;
// The bytes of the header and all its pages. Nothing also if it got its id below level 4.
[[nodiscard]] std::optional<std::uint64_t> size_of(ByteView header) noexcept;
// The earliest deadline of a table's elements; 0: none has one.
[[nodiscard]] std::uint64_t next_deadline_of(ByteView header) noexcept;
// Whether it has no elements, and is of a type whose key is then deleted.
[[nodiscard]] bool must_be_deleted(ByteView header) noexcept;
// The events of the log entry that wrote it, in order.
[[nodiscard]] std::vector<EventRun> events_of(ByteView header);
// Whether Collection::finish() can keep its events and add one more. An empty header has room.
[[nodiscard]] bool has_room_for_event(ByteView header) noexcept;
// The same for a known event. A repeat of the last event always has room.
[[nodiscard]] bool has_room_for_event(ByteView header, Event event) noexcept;

}  // namespace kvstore::collection

// How a leader finds the hashes whose fields have expired, and the collections with dropped pages.
//
// A hash with field deadlines has a timer: a row of kExpiry with its earliest deadline and its key.
// RecordWriter derives that row from the header, so no command needs to move or copy it. Deadlines
// are dates and not the shard's time, so timers sort after the rows of expiring records.
// The timer of a collection with dropped pages is always due.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "base/bytes.h"
#include "base/status.h"
#include "collection/header.h"
#include "mvcc/link/link_rules.h"
#include "mvcc/record.h"
#include "storage/engine.h"

namespace kvstore::mvcc {

// Followed by the deadline (BE64) and the key.
inline constexpr ByteView kTimerPrefix = "\xff\xff\xff\xff\xff\xff\xff\xff";
// Above every timer that can become due.
inline constexpr ByteView kTimersEnd = "\xff\xff\xff\xff\xff\xff\xff\xff\xff";

// The first deadline of a hash's fields; 0: it has none, or is no hash.
[[nodiscard]] inline std::uint64_t field_deadline_of(const Record& record) noexcept {
    return record.kind == ValueKind::kHash ? collection::next_deadline_of(record.value) : 0;
}

// The deadline of a record's timer; 0: it has none.
[[nodiscard]] inline std::uint64_t timer_of(const Record& record) noexcept {
    if (record.kind == ValueKind::kHash) {
        return field_deadline_of(record);
    }
    return is_collection(record.kind) && collection::has_dropped_pages(record.value) ? 1 : 0;
}

// Overwrites `to`.
void make_timer_key(std::uint64_t deadline_ms, ByteView key, Bytes& to);
// Whether a timer at `floor` or above can be due.
[[nodiscard]] bool may_be_due(ByteView floor, std::uint64_t date_ms);

struct DueTimers {
    std::vector<Bytes> keys;  // of their collections, the earliest first
    Bytes floor;              // the first timer that is not left out, due or not; kTimersEnd: none
};
// Looks at the timers from `floor` on, and leaves out those of read-only copies.
// Errors: those of the view.
[[nodiscard]] Result<DueTimers> read_due_timers(storage::View& view,
                                                ByteView floor,
                                                std::uint64_t date_ms,
                                                std::size_t count_max,
                                                const LinkRules& links = {});

}  // namespace kvstore::mvcc

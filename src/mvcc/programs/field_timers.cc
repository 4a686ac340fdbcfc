#include "mvcc/programs/field_timers.h"

#include <algorithm>

#include "base/coding.h"
#include "mvcc/internal/entries.h"

namespace kvstore::mvcc {

void make_timer_key(std::uint64_t deadline_ms, ByteView key, Bytes& to) {
    to.assign(kTimerPrefix);
    put_big_endian64(to, deadline_ms);
    to.append(key);
}

bool may_be_due(ByteView floor, std::uint64_t date_ms) {
    Bytes first_later;
    make_timer_key(date_ms + 1, {}, first_later);
    return floor < first_later;
}

Result<DueTimers> read_due_timers(storage::View& view,
                                  ByteView floor,
                                  std::uint64_t date_ms,
                                  std::size_t count_max) {
    constexpr std::size_t kKeyOffset = kTimerPrefix.size() + sizeof(std::uint64_t);
    const auto cursor = view.cursor(storage::Table::kExpiry);
    cursor->seek(std::max(floor, kTimerPrefix));
    DueTimers due{.keys = {}, .floor = Bytes(cursor->valid() ? cursor->key() : kTimersEnd)};
    for (; cursor->valid() && due.keys.size() < count_max && may_be_due(cursor->key(), date_ms);
         cursor->next()) {
        if (cursor->key().size() < kKeyOffset) {
            return internal::corruption("unreadable timer", cursor->key());
        }
        due.keys.emplace_back(cursor->key().substr(kKeyOffset));
    }
    KVSTORE_TRY_OK(cursor->status());
    return due;
}

}  // namespace kvstore::mvcc

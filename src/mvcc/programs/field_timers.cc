#include "mvcc/programs/field_timers.h"

#include <algorithm>

#include "base/coding.h"
#include "mvcc/internal/entries.h"
#include "mvcc/link/expiry_scan.h"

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
                                  std::size_t count_max,
                                  const LinkRules& links) {
    constexpr std::size_t kKeyOffset = kTimerPrefix.size() + sizeof(std::uint64_t);
    const auto cursor = view.cursor(storage::Table::kExpiry);
    cursor->seek(std::max(floor, kTimerPrefix));
    DueTimers due;
    for (std::size_t left_count = 0;; cursor->next()) {
        if (due.keys.empty()) {
            due.floor = cursor->valid() ? cursor->key() : kTimersEnd;
        }
        if (!cursor->valid() || due.keys.size() == count_max || left_count == kCopyRowsPassedMax ||
            !may_be_due(cursor->key(), date_ms)) {
            break;
        }
        if (cursor->key().size() < kKeyOffset) {
            return internal::corruption("unreadable timer", cursor->key());
        }
        const ByteView key = cursor->key().substr(kKeyOffset);
        if (const LinkedRange* const range = links.find(key);
            range != nullptr && !range->source.empty()) {
            ++left_count;
        } else {
            due.keys.emplace_back(key);
        }
    }
    KVSTORE_TRY_OK(cursor->status());
    return due;
}

}  // namespace kvstore::mvcc

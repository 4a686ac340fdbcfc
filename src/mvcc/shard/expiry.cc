// What has run out, for the leader that proposes its deletion; and what ends at a date.
#include <algorithm>
#include <iterator>

#include "mvcc/internal/entries.h"
#include "mvcc/internal/reading.h"
#include "mvcc/link/expiry_scan.h"
#include "mvcc/page_key.h"
#include "mvcc/programs/field_timers.h"
#include "mvcc/shard/shard.h"

namespace kvstore::mvcc {
namespace {

// Of the records in one answer. The command that is made of it holds them in memory on every
// replica, copies them to the history, and is applied again at a start.
constexpr std::size_t kFoundBytesMax = 4U << 20U;

// The pages that the leader deletes next.
struct DroppedPages {
    // Adds the pages of a drop marker, or the marker if it has none.
    Status add(storage::View& view, ExpiredKey marker) {
        const ByteView prefix =
            ByteView(marker.key).substr(0, marker.key.size() - sizeof(Revision));
        const std::size_t before = keys.size();
        const auto cursor = view.cursor(storage::Table::kCurrent);
        for (cursor->seek(marker.key + '\0');
             has_room() && cursor->valid() && cursor->key().starts_with(prefix);
             cursor->next()) {
            const auto record = decode_record(cursor->value());
            if (!record) {
                return internal::corruption("unreadable page", cursor->key());
            }
            bytes += cursor->key().size() + cursor->value().size();
            keys.push_back({.key = Bytes(cursor->key()), .mod_revision = record->mod_revision});
        }
        if (keys.size() == before) {
            keys.push_back(std::move(marker));
        }
        return cursor->status();
    }
    [[nodiscard]] bool has_room() const {
        return keys.size() < count_max && bytes < kFoundBytesMax;
    }

    std::size_t count_max;
    std::vector<ExpiredKey> keys{};
    std::size_t bytes = 0;
};

}  // namespace

using storage::Table;

Result<std::vector<ExpiredKey>> Shard::expired(storage::View* view,
                                               std::uint64_t now_ms,
                                               std::size_t count_max,
                                               ExpiryScan* scan) {
    constexpr std::size_t kMarkersPassedMax = 4096;
    std::vector<ExpiredKey> expired;
    DroppedPages dropped{.count_max = count_max};
    std::size_t markers_passed = 0;
    const auto cursor = view->cursor(Table::kExpiry);
    std::size_t bytes = 0;
    std::size_t left_count = 0;
    for (cursor->seek(scan != nullptr ? ByteView(scan->floor) : ByteView());
         cursor->valid() && expired.size() < count_max && bytes < kFoundBytesMax &&
         left_count < kCopyRowsPassedMax;
         cursor->next()) {
        KVSTORE_TRY(const auto entry, internal::read_expiry_key(cursor->key()));
        if (entry.expires_at_ms > now_ms) {
            break;
        }
        // Keys expire on time also while a large collection is being deleted.
        if (is_page_key(entry.key) && !dropped.has_room()) {
            if (++markers_passed == kMarkersPassedMax) {
                break;
            }
            continue;
        }
        ByteView stored;
        KVSTORE_TRY(const bool found, view->find(Table::kCurrent, entry.key, &stored));
        const auto record = found ? decode_record(stored) : std::nullopt;
        if (!record || record->expires_at_ms != entry.expires_at_ms) {
            return internal::corruption("expiry entry without its record, of key", entry.key);
        }
        if (scan != nullptr && pages_id_of(*record) != 0 &&
            scan->links.is_ordered_copy(entry.key)) {
            ++left_count;
            if (expired.empty() && dropped.keys.empty()) {
                scan->floor = Bytes(cursor->key()) + '\0';
            }
            continue;
        }
        bytes += stored.size();
        ExpiredKey key{.key = Bytes(entry.key), .mod_revision = record->mod_revision};
        if (record->kind == ValueKind::kPage) {
            KVSTORE_TRY_OK(dropped.add(*view, std::move(key)));
        } else {
            expired.push_back(std::move(key));
        }
    }
    KVSTORE_TRY_OK(cursor->status());
    dropped.keys.resize(std::min(dropped.keys.size(), count_max - expired.size()));
    std::ranges::move(dropped.keys, std::back_inserter(expired));
    return expired;
}

Result<DatedKeys> Shard::dated(storage::View* view, ByteView from, std::size_t count_max) {
    DatedKeys dated;
    const auto cursor = view->cursor(Table::kExpiry);
    std::size_t count = 0;
    std::size_t bytes = 0;
    for (cursor->seek(from); cursor->valid() && cursor->key() < kTimerPrefix; cursor->next()) {
        if (++count > count_max || bytes >= kFoundBytesMax) {
            dated.next = cursor->key();
            break;
        }
        KVSTORE_TRY(const auto entry, internal::read_expiry_key(cursor->key()));
        ByteView stored;
        KVSTORE_TRY(const bool found, view->find(Table::kCurrent, entry.key, &stored));
        const auto record = found ? decode_record(stored) : std::nullopt;
        if (!record) {
            return internal::corruption("expiry entry without its record, of key", entry.key);
        }
        bytes += stored.size();
        if (const std::uint64_t wall_ms = wall_time_of(record->lease); wall_ms != 0) {
            dated.keys.push_back({.key = Bytes(entry.key),
                                  .mod_revision = record->mod_revision,
                                  .expires_at_ms = record->expires_at_ms,
                                  .wall_ms = wall_ms});
        }
    }
    KVSTORE_TRY_OK(cursor->status());
    return dated;
}

}  // namespace kvstore::mvcc

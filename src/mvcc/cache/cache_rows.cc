#include "mvcc/cache/cache_rows.h"

#include "mvcc/internal/clearing.h"
#include "mvcc/internal/entries.h"
#include "mvcc/internal/reading.h"
#include "mvcc/page_key.h"
#include "mvcc/programs/field_timers.h"
#include "mvcc/record_reader.h"
#include "mvcc/table/index_states.h"

namespace kvstore::mvcc {
namespace {

// About half a millisecond in memory.
constexpr std::size_t kCacheSliceRowsMax = 4096;
constexpr std::size_t kCacheSliceBytesMax = 16U << 20U;

struct KeyAndRecord {
    ByteView key;
    Record record;
};

// The views last until the cursor moves.
Result<KeyAndRecord> record_under(const storage::Cursor& cursor,
                                  CacheRowKind kind,
                                  storage::View& view) {
    KeyAndRecord found{.key = cursor.key(), .record = {}};
    ByteView stored = cursor.value();
    if (kind == CacheRowKind::kExpiringKeys) {
        KVSTORE_TRY(const internal::ExpiryEntry entry, internal::read_expiry_key(cursor.key()));
        found.key = entry.key;
        KVSTORE_TRY(const bool exists, view.find(storage::Table::kCurrent, entry.key, &stored));
        if (!exists) {
            return internal::corruption("expiry entry without its record, of key", entry.key);
        }
    }
    if (!decode_record(stored, found.record)) {
        return internal::corruption("unreadable record of key", found.key);
    }
    return found;
}

}  // namespace

Result<CacheRows> read_cache_rows(storage::View& view, CacheRowKind kind, ByteView from) {
    KVSTORE_TRY(const ShardState state, internal::read_state(view));
    KVSTORE_TRY(const Revision cleared_below, internal::read_cleared_below(view, state.revision));
    KVSTORE_TRY(const IndexStates indexes, IndexStates::read(view));
    RowReader reader;
    // Computing entries takes much longer than reading a row.
    const std::size_t parts = indexes.all.empty() ? 1 : 16;
    CacheRows slice{.rows = {}, .next = std::nullopt, .revision = state.revision};
    const auto cursor = view.cursor(kind == CacheRowKind::kExpiringKeys ? storage::Table::kExpiry
                                                                        : storage::Table::kCurrent);
    std::size_t count = 0;
    std::size_t bytes = 0;
    for (cursor->seek(from); cursor->valid(); cursor->next()) {
        if (kind == CacheRowKind::kKeys && is_page_key(cursor->key())) {
            slice.next = Bytes(kPagesEnd);
            break;
        }
        if (kind == CacheRowKind::kExpiringKeys && cursor->key() >= kTimerPrefix) {
            break;
        }
        if (++count > kCacheSliceRowsMax / parts || bytes >= kCacheSliceBytesMax / parts) {
            slice.next = Bytes(cursor->key());
            break;
        }
        KVSTORE_TRY(const KeyAndRecord found, record_under(*cursor, kind, view));
        const std::uint64_t size = cache_bytes_of(found.key, found.record) +
                                   indexes.cache_bytes_of(found.key, found.record, reader);
        bytes += size;
        if (!is_flushed(found.record, cleared_below) &&
            (kind == CacheRowKind::kAllRecords || found.record.kind != ValueKind::kPage)) {
            slice.rows.push_back({.key = Bytes(found.key),
                                  .record = found.record,
                                  .bytes = size,
                                  .pages_id = pages_id_of(found.record)});
            slice.rows.back().record.value = {};
        }
    }
    KVSTORE_TRY_OK(cursor->status());
    return slice;
}

}  // namespace kvstore::mvcc

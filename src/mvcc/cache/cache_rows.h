// Reads the records of a cache a slice at a time, to count them or to find victims.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "base/bytes.h"
#include "base/id.h"
#include "base/status.h"
#include "mvcc/record.h"
#include "storage/engine.h"

namespace kvstore::mvcc {

// What a record counts towards the limit, without the entries of secondary indexes. The constant
// stands for its head and its place in the engine's tables.
[[nodiscard]] constexpr std::uint64_t cache_bytes_of(ByteView key, const Record& record) {
    constexpr std::uint64_t kOverheadBytes = 80;
    return key.size() + record.value.size() + kOverheadBytes;
}

enum class CacheRowKind : std::uint8_t {
    kAllRecords,    // also pages
    kKeys,          //
    kExpiringKeys,  // in the order of their expiry times
};

struct CacheRows {
    struct Row {
        Bytes key;
        Record record;            // its value view is empty
        std::uint64_t bytes = 0;  // with its index entries
        std::uint64_t pages_id = 0;
    };

    std::vector<Row> rows;
    std::optional<Bytes> next;  // where the next slice begins; nullopt: this was the last
    Revision revision;          // that the rows show
};

// `from` is empty, or the `next` of a slice of the same kind. Errors: kCorruption, kIoError.
Result<CacheRows> read_cache_rows(storage::View& view, CacheRowKind kind, ByteView from);

}  // namespace kvstore::mvcc

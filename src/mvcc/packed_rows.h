// Records and changes in one run of bytes, as backups move and store them.
//
// A row is its kind (1 byte), its revision (varint), and its key and record behind their lengths.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "base/bytes.h"
#include "base/id.h"
#include "base/status.h"
#include "mvcc/record.h"
#include "storage/engine.h"

namespace kvstore::mvcc {

struct PackedRow {
    enum class Kind : std::uint8_t {
        kPut = 1,
        kDelete = 2,
        kClear = 3,
        // Stands for a put or delete: its key is a fingerprint, its record the 8 bytes that it added
        // to the digest.
        kErased = 4,
    };

    Kind kind = Kind::kPut;
    Revision revision{};
    ByteView key{};
    ByteView record{};
};

void pack_row(Bytes& to, const PackedRow& row);
void pack_record(Bytes& to, ByteView key, const Record& record);
// The rows view `packed`. Errors: kCorruption.
Result<std::vector<PackedRow>> unpack_rows(ByteView packed);

// What a record adds to ShardState::digest.
[[nodiscard]] std::uint64_t digest_of(ByteView key, const Record& record);
// Errors: kCorruption: its record is unreadable.
Result<std::uint64_t> digest_of(const PackedRow& row);

// Appends about `bytes` of records from the key `from` on, with pages and expired records.
// Returns: the next key; nullopt: there is none. Errors: kCorruption, kIoError.
Result<std::optional<Bytes>> pack_records(
    storage::View& view, Revision cleared_below, ByteView from, std::size_t bytes, Bytes& to);

}  // namespace kvstore::mvcc

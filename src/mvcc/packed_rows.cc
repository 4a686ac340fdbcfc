#include "mvcc/packed_rows.h"

#include "base/coding.h"
#include "base/hash.h"
#include "mvcc/internal/entries.h"
#include "mvcc/internal/walk.h"

namespace kvstore::mvcc {

void pack_row(Bytes& to, const PackedRow& row) {
    put_fixed(to, row.kind);
    put_varint(to, row.revision.value());
    put_length_prefixed(to, row.key);
    put_length_prefixed(to, row.record);
}

void pack_record(Bytes& to, ByteView key, const Record& record) {
    const RecordHead head(record);
    put_fixed(to, PackedRow::Kind::kPut);
    put_varint(to, record.mod_revision.value());
    put_length_prefixed(to, key);
    put_varint(to, head.bytes().size() + record.value.size());
    to.append(head.bytes()).append(record.value);
}

Result<std::vector<PackedRow>> unpack_rows(ByteView packed) {
    std::vector<PackedRow> rows;
    for (Decoder from(packed); !from.at_end();) {
        const PackedRow row{.kind = from.fixed<PackedRow::Kind>(),
                            .revision = Revision(from.varint()),
                            .key = from.length_prefixed(),
                            .record = from.length_prefixed()};
        if (!from.ok() || row.kind < PackedRow::Kind::kPut || row.kind > PackedRow::Kind::kErased) {
            return Status(Code::kCorruption, "a row is unreadable");
        }
        rows.push_back(row);
    }
    return rows;
}

std::uint64_t digest_of(ByteView key, const Record& record) {
    return internal::entry_hash(hash64(key), RecordHead(record).bytes(), record.value);
}

Result<std::uint64_t> digest_of(const PackedRow& row) {
    if (row.kind != PackedRow::Kind::kPut) {
        return Decoder(row.record).fixed<std::uint64_t>();
    }
    const std::optional<Record> record = decode_record(row.record);
    if (!record) {
        return Status(Code::kCorruption, "a record is unreadable");
    }
    const ByteView head = row.record.substr(0, row.record.size() - record->value.size());
    return internal::entry_hash(hash64(row.key), head, record->value);
}

Result<std::optional<Bytes>> pack_records(
    storage::View& view, Revision cleared_below, ByteView from, std::size_t bytes, Bytes& to) {
    const ScanRequest request{.from = Bytes(from), .shows_pages = true};
    const auto walk = internal::walk_current(view, request, cleared_below);
    for (const std::size_t end = to.size() + bytes;;) {
        KVSTORE_TRY(const bool any, walk->advance());
        if (!any || to.size() > end) {
            return any ? std::optional(Bytes(walk->key())) : std::nullopt;
        }
        pack_record(to, walk->key(), walk->record());
    }
}

}  // namespace kvstore::mvcc

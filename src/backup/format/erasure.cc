#include "backup/format/erasure.h"

#include <algorithm>

#include "mvcc/page_key.h"

namespace kvstore::backup {

Fingerprint fingerprint_of(const Seeds& seeds, const mvcc::PackedRow& row) {
    if (row.kind != mvcc::PackedRow::Kind::kErased) {
        return fingerprint_of(seeds, row.key);
    }
    Decoder from(row.key);
    return {from.varint(), from.varint()};
}

ErasedKeys::ErasedKeys(Seeds seeds,
                       std::span<const Erasure> erasures,
                       const ChangeStream& stream,
                       std::size_t shard)
    : seeds_(std::move(seeds)) {
    for (const Erasure& erasure : erasures) {
        if (const Revision until = erasure.reach_in(stream, shard); until != Revision()) {
            Revision& known = by_size_[erasure.prefix_size][erasure.prefix];
            known = std::max(known, until);
        }
    }
}

bool ErasedKeys::contains(const mvcc::PackedRow& row) const {
    if (row.kind != mvcc::PackedRow::Kind::kPut && row.kind != mvcc::PackedRow::Kind::kDelete) {
        return false;
    }
    return std::ranges::any_of(by_size_, [&](const auto& entry) {
        const Fingerprint prefix =
            mvcc::is_page_key(row.key)
                ? fingerprint_of(seeds_, mvcc::owner_of(row.key).substr(0, entry.first))
                : fingerprint_of(seeds_, row.key.substr(0, entry.first));
        const auto found = entry.second.find(prefix);
        return found != entry.second.end() && row.revision <= found->second;
    });
}

Result<Bytes> ErasedKeys::blank_out(ByteView packed) const {
    KVSTORE_TRY(const std::vector<mvcc::PackedRow> rows, mvcc::unpack_rows(packed));
    Bytes kept;
    for (const mvcc::PackedRow& row : rows) {
        if (!contains(row)) {
            mvcc::pack_row(kept, row);
            continue;
        }
        KVSTORE_TRY(const std::uint64_t digest, mvcc::digest_of(row));
        Bytes added;
        put_fixed(added, digest);
        mvcc::pack_row(kept,
                       {.kind = mvcc::PackedRow::Kind::kErased,
                        .revision = row.revision,
                        .key = encode_fields(fingerprint_of(seeds_, row.key)),
                        .record = added});
    }
    return kept;
}

}  // namespace kvstore::backup

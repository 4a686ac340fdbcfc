// What was erased, by fingerprints: the list names no key.
#pragma once

#include <map>
#include <span>

#include "backup/format/index.h"
#include "base/hash.h"
#include "mvcc/packed_rows.h"

namespace kvstore::backup {

[[nodiscard]] inline Fingerprint fingerprint_of(const Seeds& seeds, ByteView key) {
    return {hash64(key, seeds.first), hash64(key, seeds.second)};
}
[[nodiscard]] Fingerprint fingerprint_of(const Seeds& seeds, const mvcc::PackedRow& row);

// The erasures of one shard of a change stream. Immutable.
class ErasedKeys {
public:
    ErasedKeys(Seeds seeds,
               std::span<const Erasure> erasures,
               const ChangeStream& stream,
               std::size_t shard);

    [[nodiscard]] bool empty() const { return by_size_.empty(); }
    // A page counts as the key of its collection.
    [[nodiscard]] bool contains(const mvcc::PackedRow& row) const;
    // The same rows, with stand-ins that keep the digests right. Errors: kCorruption.
    [[nodiscard]] Result<Bytes> blank_out(ByteView packed) const;

private:
    Seeds seeds_;
    std::map<std::uint64_t, std::map<Fingerprint, Revision>> by_size_;
};

}  // namespace kvstore::backup

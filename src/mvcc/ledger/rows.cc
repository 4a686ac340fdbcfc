#include "mvcc/ledger/rows.h"

#include "base/hash.h"

namespace kvstore::mvcc {
namespace {

std::uint64_t row_hash(ByteView key, ByteView value) {
    return hash64(value, hash64(key));
}

}  // namespace

std::optional<ByteView> LedgerRows::find(RowKind kind, ByteView name) const {
    key_.assign(storage::kLedgerPrefix).append(1, static_cast<char>(kind)).append(name);
    ByteView value;
    const bool is_found =
        engine_.find(storage::Table::kMeta, key_, &value) == storage::Lookup::kFound;
    return is_found ? std::optional(value) : std::nullopt;
}

void LedgerRows::put(RowKind kind, ByteView name, ByteView value) {
    if (const auto before = find(kind, name)) {
        digest_ -= row_hash(key_, *before);
    }
    count(key_, value);
    engine_.put(storage::Table::kMeta, key_, value);
}

void LedgerRows::erase(RowKind kind, ByteView name) {
    if (const auto before = find(kind, name)) {
        digest_ -= row_hash(key_, *before);
        engine_.erase(storage::Table::kMeta, key_);
    }
}

void LedgerRows::count(ByteView key, ByteView value) {
    digest_ += row_hash(key, value);
}

}  // namespace kvstore::mvcc

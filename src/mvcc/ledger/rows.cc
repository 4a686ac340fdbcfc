#include "mvcc/ledger/rows.h"

#include <utility>

#include "base/assert.h"
#include "base/hash.h"

namespace kvstore::mvcc {
namespace {

std::uint64_t row_hash(ByteView key, ByteView value) {
    return hash64(value, hash64(key));
}

}  // namespace

ByteView LedgerRows::key_of(RowKind kind, ByteView name) const {
    constexpr std::size_t kKindAt = storage::kLedgerPrefix.size();
    key_.resize(kKindAt + 1 + name.size());
    storage::kLedgerPrefix.copy(key_.data(), kKindAt);
    key_[kKindAt] = static_cast<char>(kind);
    name.copy(&key_[kKindAt + 1], name.size());
    return key_;
}

std::optional<ByteView> LedgerRows::find(RowKind kind, ByteView name) const {
    ByteView value;
    const bool is_found =
        engine_.find(storage::Table::kMeta, key_of(kind, name), &value) == storage::Lookup::kFound;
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

void LedgerRows::defer(RowKind kind, ByteView name, ByteView value, DeferredRow& row) {
    digest_ -= std::exchange(row.hash, row_hash(key_of(kind, name), value));
    digest_ += row.hash;
    row.is_due = true;
}

void LedgerRows::store(RowKind kind, ByteView name, ByteView value, DeferredRow& row) {
    KVSTORE_ASSERT(row.is_due);
    KVSTORE_DEBUG_ASSERT(row.hash == row_hash(key_of(kind, name), value));
    engine_.put(storage::Table::kMeta, key_of(kind, name), value);
    row.is_stored = true;
    row.is_due = false;
}

void LedgerRows::erase(RowKind kind, ByteView name, const DeferredRow& row) {
    digest_ -= row.hash;
    if (row.is_stored) {
        engine_.erase(storage::Table::kMeta, key_of(kind, name));
    }
}

DeferredRow LedgerRows::loaded(RowKind kind, ByteView name, ByteView value) const {
    return {.hash = row_hash(key_of(kind, name), value), .is_stored = true};
}

}  // namespace kvstore::mvcc

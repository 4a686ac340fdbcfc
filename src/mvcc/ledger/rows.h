// The ledger's rows in the engine. docs/internals/transactions.md has their bytes.
#pragma once

#include <cstdint>
#include <optional>

#include "base/bytes.h"
#include "storage/engine.h"

namespace kvstore::mvcc {

// The byte behind storage::kLedgerPrefix. Rows are loaded in this order.
enum class RowKind : char {
    kReadFloor = 'e',
    kFloor = 'f',
    kHorizon = 'h',
    kLoading = 'i',
    kLease = 'l',
    kLeasedKey = 'm',
    kLeaseRestart = 'n',
    kOption = 'o',
    kPart = 'p',
    kRequest = 'r',
    kDecision = 'v',
    kMissingKey = 'w',
};

// The key of a row in kMeta.
[[nodiscard]] inline Bytes ledger_key(RowKind kind, ByteView name) {
    return Bytes(storage::kLedgerPrefix).append(1, static_cast<char>(kind)).append(name);
}

// Keeps the sum of the rows' hashes in `digest`.
class LedgerRows {
public:
    LedgerRows(storage::Engine& engine, std::uint64_t& digest) : engine_(engine), digest_(digest) {}

    // Requires: `value` is not bytes of the engine.
    void put(RowKind kind, ByteView name, ByteView value);
    void erase(RowKind kind, ByteView name);
    // The view lasts until the next call on the engine.
    [[nodiscard]] std::optional<ByteView> find(RowKind kind, ByteView name) const;
    // Counts a row that was stored before.
    void count(ByteView key, ByteView value);

private:
    storage::Engine& engine_;
    std::uint64_t& digest_;
    mutable Bytes key_;  // of the last find()
};

}  // namespace kvstore::mvcc

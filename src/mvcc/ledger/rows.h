// The ledger's rows in the engine. docs/internals/transactions.md has their bytes.
#pragma once

#include <array>
#include <bit>
#include <cstdint>
#include <optional>

#include "base/bytes.h"
#include "base/coding.h"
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

// A name that consists of big-endian numbers.
template <typename... Numbers>
class RowName {
public:
    explicit RowName(Numbers... numbers) {
        char* to = bytes_.data();
        for (const std::uint64_t number : {numbers...}) {
            store_fixed(to, std::byteswap(number));
            to += sizeof(number);
        }
    }

    [[nodiscard]] ByteView view() const { return {bytes_.data(), bytes_.size()}; }

private:
    std::array<char, sizeof...(Numbers) * sizeof(std::uint64_t)> bytes_{};
};

// A row that is in the digest, and whose owner writes it to the engine only when the batch ends.
// Most rows of transactions are gone by then.
struct DeferredRow {
    std::uint64_t hash = 0;  // its share of the digest
    bool is_stored = false;  // the engine has a version of it
    bool is_due = false;     // the engine lacks the newest version
};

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

    // The two halves of put(): the first changes the digest, and the second the engine.
    void defer(RowKind kind, ByteView name, ByteView value, DeferredRow& row);
    void store(RowKind kind, ByteView name, ByteView value, DeferredRow& row);
    void erase(RowKind kind, ByteView name, const DeferredRow& row);
    // For a row that count() has seen.
    [[nodiscard]] DeferredRow loaded(RowKind kind, ByteView name, ByteView value) const;

private:
    ByteView key_of(RowKind kind, ByteView name) const;

    storage::Engine& engine_;
    std::uint64_t& digest_;
    mutable Bytes key_;  // of the last key_of()
};

}  // namespace kvstore::mvcc

// On-disk layout of a file of changes, as pure functions over bytes.
//
// A file is a row of pieces. docs/internals/history.md has the bytes.
//
//     piece
//          0     4  checksum   CRC-32C of the rest, seeded with the file's salt and the offset
//          4     4  length     of the entries
//          8     8  revision   that the entries count from
//         16     8  time       the same, in ms
//         24     n  entries
//
// Changing this layout: raise kCatalogFormat in catalog.h, and keep a reader for the old one.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>

#include "base/assert.h"
#include "base/bytes.h"
#include "base/callback.h"
#include "base/coding.h"
#include "base/id.h"
#include "base/status.h"

namespace kvstore::storage::history {

inline constexpr std::size_t kPieceHeaderSize = 24;
inline constexpr std::uint8_t kChangeKindMax = 31;
// Of the change that a reader gets for a revision that is too large. It is never stored.
inline constexpr std::uint8_t kTooManyKind = 15;
// Of an entry that tells about its revision, and is the first of it.
inline constexpr std::uint8_t kHeadingKind = 5;
// Flags beside the kind, in the first byte of an entry.
inline constexpr std::uint8_t kEndsRecord = 1U << 4U;
inline constexpr std::uint8_t kHoldsRecord = 1U << 5U;
inline constexpr std::uint8_t kIsPatch = 1U << 7U;  // from level 4 on
// Bits 0-3 of that byte hold the low bits of the kind, and bit 6 its fifth, which needs level 3.
[[nodiscard]] constexpr unsigned flags_of_kind(unsigned kind) {
    return (kind & 0xfU) | (kind & 0x10U) << 2U;
}
[[nodiscard]] constexpr std::uint8_t kind_of_flags(unsigned flags) {
    return static_cast<std::uint8_t>((flags & 0xfU) | (flags >> 2U & 0x10U));
}

// A change, the end of a record, or both.
struct Entry {
    // The writer's own number, from 1. 0: no change; the record was ended by an earlier one.
    std::uint8_t kind = 0;
    Revision revision;
    std::uint64_t time_ms = 0;  // of a change
    ByteView key;
    // What the change wrote is `head` followed by `tail`. A reader finds all of it in `head`.
    ByteView head;
    ByteView tail;
    bool is_patch = false;  // what it wrote is stored as in patch.h

    // The record that stood at the key from `born` until `revision`; 0: there was none.
    Revision born;
    std::uint64_t replaced_size = 0;
    bool holds_replaced = false;  // otherwise the change of `born` has it
    ByteView replaced;
};

struct PieceBase {
    Revision revision;
    std::uint64_t time_ms = 0;
};

// Where a piece stands. It is valid in no other place.
struct PiecePlace {
    std::uint64_t salt = 0;
    std::uint64_t offset = 0;
};

[[nodiscard]] std::uint32_t checksum_at(ByteView bytes, PiecePlace place);

void begin_piece(Bytes& to, PieceBase base);

[[nodiscard]] inline std::size_t stored_bytes_max(const Entry& entry) {
    return 1 + (6 * kVarintBytesMax) + entry.key.size() + entry.head.size() + entry.tail.size() +
           (entry.holds_replaced ? entry.replaced.size() : 0);
}

// Up to the key's size. Requires: as store_entry().
[[gnu::always_inline]] inline char* store_entry_start(char* to,
                                                      PieceBase base,
                                                      const Entry& entry) {
    KVSTORE_DEBUG_ASSERT(entry.kind <= kChangeKindMax && entry.born <= entry.revision);
    KVSTORE_DEBUG_ASSERT(entry.kind == 0 || entry.time_ms >= base.time_ms);
    const bool ends_record = entry.born != Revision();
    KVSTORE_DEBUG_ASSERT(!entry.is_patch || (ends_record && entry.kind != 0));
    *to++ = static_cast<char>(flags_of_kind(entry.kind) | (ends_record ? kEndsRecord : 0U) |
                              (entry.is_patch ? kIsPatch : 0U) |
                              (ends_record && entry.holds_replaced ? kHoldsRecord : 0U));
    const auto ahead = static_cast<std::int64_t>(entry.revision.value() - base.revision.value());
    to = store_varint(to, zigzag_encode(ahead));
    if (entry.kind != 0) {
        to = store_varint(to, entry.time_ms - base.time_ms);
    }
    return store_varint(to, entry.key.size());
}

// Requires: `to` has room for stored_bytes_max(); a change is not older than `base`; a record is
//           not born after its end.
// Returns:  the end of the entry.
[[gnu::always_inline]] inline char* store_entry(char* to, PieceBase base, const Entry& entry) {
    to = store_bytes(store_entry_start(to, base, entry), entry.key);
    if (entry.kind != 0) {
        to = store_varint(to, entry.head.size() + entry.tail.size());
        to = std::copy_n(entry.tail.data(), entry.tail.size(), store_bytes(to, entry.head));
    }
    if (entry.born != Revision()) {
        to = store_varint(to, entry.revision.value() - entry.born.value());
        to = store_varint(to, entry.replaced.size());
        if (entry.holds_replaced) {
            to = std::copy_n(entry.replaced.data(), entry.replaced.size(), to);
        }
    }
    return to;
}

// As store_entry(), at the end of a buffer. It needs no room in advance, so it touches each byte once.
void put_entry(Bytes& to, PieceBase base, const Entry& entry);

// Finishes the piece that reaches from `begin` to the end of `bytes`.
void seal_piece(Bytes& bytes, std::size_t begin, PiecePlace place);

// The size of the piece that `bytes` begin with, unchecked. Requires: they hold its header.
[[nodiscard]] std::size_t piece_size(ByteView bytes);

// Told the offset of the entry's piece. The views last as long as the bytes.
using EntryVisitor = Callback<void(std::uint64_t piece_offset, const Entry& entry)>;

// Shows the entries of whole pieces that begin at `place`, each piece after its check.
// Errors: kCorruption with the offset.
Status visit_pieces(ByteView bytes, PiecePlace place, EntryVisitor& visit);

}  // namespace kvstore::storage::history

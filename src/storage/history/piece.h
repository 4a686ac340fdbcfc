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

#include <cstddef>
#include <cstdint>

#include "base/bytes.h"
#include "base/callback.h"
#include "base/id.h"
#include "base/status.h"

namespace kvstore::storage::history {

inline constexpr std::size_t kPieceHeaderSize = 24;
inline constexpr std::uint8_t kChangeKindMax = 15;
// Of an entry that tells about its revision, and is the first of it.
inline constexpr std::uint8_t kHeadingKind = 5;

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
// Requires: a change is not older than `base`; a record is not born after its end.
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

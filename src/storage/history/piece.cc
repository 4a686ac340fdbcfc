#include "storage/history/piece.h"

#include <array>
#include <limits>
#include <string>

#include "base/assert.h"
#include "base/coding.h"
#include "base/crc32c.h"

namespace kvstore::storage::history {
namespace {

std::uint32_t piece_checksum(ByteView piece, PiecePlace place) {
    return checksum_at(piece.substr(sizeof(std::uint32_t)), place);
}

bool take_entry(Decoder& from, PieceBase base, Entry& entry) {
    entry = {};
    const auto flags = from.fixed<std::uint8_t>();
    entry.kind = kind_of_flags(flags);
    entry.revision =
        Revision(base.revision.value() + static_cast<std::uint64_t>(zigzag_decode(from.varint())));
    if (entry.kind != 0) {
        entry.time_ms = base.time_ms + from.varint();
    }
    entry.key = from.length_prefixed();
    if (entry.kind != 0) {
        entry.head = from.length_prefixed();
    }
    if ((flags & kEndsRecord) == 0) {
        return from.ok() && flags == flags_of_kind(entry.kind) && entry.kind != 0;
    }
    const std::uint64_t age = from.varint();
    entry.born = Revision(entry.revision.value() - age);
    entry.replaced_size = from.varint();
    entry.is_patch = (flags & kIsPatch) != 0;
    entry.holds_replaced = (flags & kHoldsRecord) != 0;
    if (entry.holds_replaced) {
        entry.replaced = from.bytes(entry.replaced_size);
    }
    return from.ok() && (!entry.is_patch || entry.kind != 0) && age < entry.revision.value();
}

Status damaged_piece(const char* what, std::uint64_t offset) {
    return {Code::kCorruption, "the block at offset " + std::to_string(offset) + " " + what};
}

}  // namespace

std::uint32_t checksum_at(ByteView bytes, PiecePlace place) {
    std::array<char, 2 * sizeof(std::uint64_t)> seed{};
    store_fixed(seed.data(), place.salt);
    store_fixed(seed.data() + sizeof(std::uint64_t), place.offset);
    return crc32c(bytes, crc32c({seed.data(), seed.size()}));
}

void begin_piece(Bytes& to, PieceBase base) {
    put_fixed(to, std::uint64_t{0});  // checksum and length
    put_fixed(to, base.revision.value());
    put_fixed(to, base.time_ms);
}

void put_entry(Bytes& to, PieceBase base, const Entry& entry) {
    std::array<char, 1 + (3 * kVarintBytesMax)> start{};
    to.append(start.data(), store_entry_start(start.data(), base, entry)).append(entry.key);
    if (entry.kind != 0) {
        put_varint(to, entry.head.size() + entry.tail.size());
        to.append(entry.head).append(entry.tail);
    }
    if (entry.born != Revision()) {
        put_varint(to, entry.revision.value() - entry.born.value());
        put_varint(to, entry.replaced.size());
        to.append(entry.holds_replaced ? entry.replaced : ByteView());
    }
}

void seal_piece(Bytes& bytes, std::size_t begin, PiecePlace place) {
    const std::size_t length = bytes.size() - begin - kPieceHeaderSize;
    KVSTORE_ASSERT(length <= std::numeric_limits<std::uint32_t>::max());
    store_fixed(&bytes[begin + sizeof(std::uint32_t)], static_cast<std::uint32_t>(length));
    store_fixed(&bytes[begin], piece_checksum(ByteView(bytes).substr(begin), place));
}

std::size_t piece_size(ByteView bytes) {
    KVSTORE_ASSERT(bytes.size() >= kPieceHeaderSize);
    return kPieceHeaderSize + load_fixed<std::uint32_t>(bytes.data() + sizeof(std::uint32_t));
}

Status visit_pieces(ByteView bytes, PiecePlace place, EntryVisitor& visit) {
    Entry entry;
    while (!bytes.empty()) {
        if (bytes.size() < kPieceHeaderSize || piece_size(bytes) > bytes.size()) {
            return damaged_piece("is truncated", place.offset);
        }
        const ByteView piece = bytes.substr(0, piece_size(bytes));
        Decoder from(piece);
        if (from.fixed<std::uint32_t>() != piece_checksum(piece, place)) {
            return damaged_piece("fails its checksum", place.offset);
        }
        from.fixed<std::uint32_t>();
        const PieceBase base{.revision = Revision(from.fixed<std::uint64_t>()),
                             .time_ms = from.fixed<std::uint64_t>()};
        while (!from.at_end()) {
            if (!take_entry(from, base, entry)) {
                return damaged_piece("has an unreadable entry", place.offset);
            }
            visit(place.offset, entry);
        }
        bytes.remove_prefix(piece.size());
        place.offset += piece.size();
    }
    return {};
}

}  // namespace kvstore::storage::history

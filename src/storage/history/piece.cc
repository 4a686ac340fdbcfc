#include "storage/history/piece.h"

#include <algorithm>
#include <array>
#include <limits>
#include <string>

#include "base/assert.h"
#include "base/coding.h"
#include "base/crc32c.h"

namespace kvstore::storage::history {
namespace {

constexpr std::uint8_t kEndsRecord = 1U << 4U;
constexpr std::uint8_t kHoldsRecord = 1U << 5U;

std::uint32_t piece_checksum(ByteView piece, PiecePlace place) {
    return checksum_at(piece.substr(sizeof(std::uint32_t)), place);
}

bool take_entry(Decoder& from, PieceBase base, Entry& entry) {
    entry = {};
    const auto flags = from.fixed<std::uint8_t>();
    entry.kind = flags & kChangeKindMax;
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
        return from.ok() && flags == entry.kind && entry.kind != 0;
    }
    const std::uint64_t age = from.varint();
    entry.born = Revision(entry.revision.value() - age);
    entry.replaced_size = from.varint();
    entry.holds_replaced = (flags & kHoldsRecord) != 0;
    if (entry.holds_replaced) {
        entry.replaced = from.bytes(entry.replaced_size);
    }
    return from.ok() && flags < 2 * kHoldsRecord && age < entry.revision.value();
}

char* store_bytes(char* to, ByteView bytes) {
    return std::copy_n(bytes.data(), bytes.size(), to);
}

// Returns: the end of the entry.
char* store_entry(char* to, PieceBase base, const Entry& entry) {
    const bool ends_record = entry.born != Revision();
    *to++ = static_cast<char>(entry.kind | (ends_record ? kEndsRecord : 0) |
                              (ends_record && entry.holds_replaced ? kHoldsRecord : 0));
    const auto ahead = static_cast<std::int64_t>(entry.revision.value() - base.revision.value());
    to = store_varint(to, zigzag_encode(ahead));
    if (entry.kind != 0) {
        to = store_varint(to, entry.time_ms - base.time_ms);
    }
    to = store_bytes(store_varint(to, entry.key.size()), entry.key);
    if (entry.kind != 0) {
        to = store_varint(to, entry.head.size() + entry.tail.size());
        to = store_bytes(store_bytes(to, entry.head), entry.tail);
    }
    if (ends_record) {
        to = store_varint(to, entry.revision.value() - entry.born.value());
        to = store_varint(to, entry.replaced.size());
        if (entry.holds_replaced) {
            to = store_bytes(to, entry.replaced);
        }
    }
    return to;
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
    KVSTORE_DEBUG_ASSERT(entry.kind <= kChangeKindMax && entry.born <= entry.revision);
    KVSTORE_DEBUG_ASSERT(entry.kind == 0 || entry.time_ms >= base.time_ms);
    const std::size_t size_max = 1 + (6 * kVarintBytesMax) + entry.key.size() + entry.head.size() +
                                 entry.tail.size() +
                                 (entry.holds_replaced ? entry.replaced.size() : 0);
    // One append costs less than several, and less than zeroing the room first.
    std::array<char, 4096> small;  // NOLINT(*-member-init): written below
    if (size_max <= small.size()) {
        const char* const end = store_entry(small.data(), base, entry);
        to.append(small.data(), static_cast<std::size_t>(end - small.data()));
        return;
    }
    const std::size_t begin = to.size();
    to.resize(begin + size_max);
    to.resize(static_cast<std::size_t>(store_entry(&to[begin], base, entry) - to.data()));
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

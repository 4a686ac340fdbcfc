#include "rdb/internal/format.h"

#include <algorithm>
#include <array>
#include <limits>

#include "base/coding.h"
#include "rdb/internal/checksum.h"

namespace kvstore::rdb {
namespace {

constexpr auto kLayouts = std::to_array<Layout>({
    {Encoding::kString, Type::kString, Packing::kNone, false},
    {Encoding::kList, Type::kList, Packing::kNone, true},
    {Encoding::kSet, Type::kSet, Packing::kNone, true},
    {Encoding::kSortedSetText, Type::kSortedSet, Packing::kNone, true},
    {Encoding::kHash, Type::kHash, Packing::kNone, true},
    {Encoding::kSortedSet, Type::kSortedSet, Packing::kNone, true},
    {Encoding::kPrereleaseModule, Type::kUnsupported, Packing::kNone, false},
    {Encoding::kModule, Type::kUnsupported, Packing::kNone, false},
    {Encoding::kHashZipmap, Type::kHash, Packing::kZipmap, false},
    {Encoding::kListZiplist, Type::kList, Packing::kZiplist, false},
    {Encoding::kSetIntset, Type::kSet, Packing::kIntset, false},
    {Encoding::kSortedSetZiplist, Type::kSortedSet, Packing::kZiplist, false},
    {Encoding::kHashZiplist, Type::kHash, Packing::kZiplist, false},
    {Encoding::kQuicklist, Type::kList, Packing::kZiplist, true},
    {Encoding::kStream1, Type::kStream, Packing::kListpack, true},
    {Encoding::kHashListpack, Type::kHash, Packing::kListpack, false},
    {Encoding::kSortedSetListpack, Type::kSortedSet, Packing::kListpack, false},
    {Encoding::kQuicklist2, Type::kList, Packing::kListpack, true},
    {Encoding::kStream2, Type::kStream, Packing::kListpack, true},
    {Encoding::kSetListpack, Type::kSet, Packing::kListpack, false},
    {Encoding::kStream3, Type::kStream, Packing::kListpack, true},
    {Encoding::kPrereleaseExpiringHash, Type::kHash, Packing::kNone, true},
    {Encoding::kPrereleaseExpiringListpack, Type::kHash, Packing::kListpack, false},
    {Encoding::kExpiringHash, Type::kHash, Packing::kNone, true},
    {Encoding::kExpiringListpack, Type::kHash, Packing::kListpack, false},
    {Encoding::kStream4, Type::kStream, Packing::kListpack, true},
    {Encoding::kStream5, Type::kStream, Packing::kListpack, true},
    {Encoding::kArray, Type::kUnsupported, Packing::kNone, false},
});
constexpr Layout kValkeyHashLayout{
    Encoding::kValkeyExpiringHash, Type::kHash, Packing::kNone, true};

}  // namespace

const Layout* find_layout(std::uint8_t code, std::uint16_t version) {
    const auto encoding = static_cast<Encoding>(code);
    if (version >= kVersionValkey9 && encoding > Encoding::kStream3) {
        return encoding == Encoding::kPrereleaseExpiringHash ? &kValkeyHashLayout : nullptr;
    }
    const auto* const found = std::ranges::find(kLayouts, encoding, &Layout::encoding);
    return found == kLayouts.end() ? nullptr : found;
}

void put_encoding(Bytes& to, Encoding encoding) {
    to.push_back(static_cast<char>(encoding));
}

void put_length(Bytes& to, std::uint64_t length) {
    if (length < (1U << 6U)) {
        to.push_back(static_cast<char>(length));
    } else if (length < (1U << 14U)) {
        to.push_back(static_cast<char>((length >> 8U) | kLength14));
        to.push_back(static_cast<char>(length & 0xffU));
    } else if (length <= std::numeric_limits<std::uint32_t>::max()) {
        to.push_back(static_cast<char>(kLength32));
        put_big_endian32(to, static_cast<std::uint32_t>(length));
    } else {
        to.push_back(static_cast<char>(kLength64));
        put_big_endian64(to, length);
    }
}

void put_string(Bytes& to, ByteView string) {
    put_length(to, string.size());
    to.append(string);
}

void put_stream_id(Bytes& to, StreamId id) {
    put_big_endian64(to, id.ms);
    put_big_endian64(to, id.sequence);
}

void put_footer(Bytes& payload, std::uint16_t version) {
    put_fixed(payload, version);
    put_fixed(payload, crc64(payload));
}

}  // namespace kvstore::rdb

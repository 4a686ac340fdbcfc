// What is stored for a key: etcd's model of a value with the stamp of a hybrid logical clock.
//
// Layout in the engine's kCurrent table (varints are LEB128):
//
//     1 byte   kind and flags: bits 0-3 the value's kind, bit 4 expires, bit 5 lease
//     8 bytes  version, little-endian
//     varint   mod_revision
//     varint   mod_revision - create_revision
//     varint   version_count
//     varint   expires_at, ms since 1970 (only with bit 4)
//     varint   lease (only with bit 5): even numbers only; an odd one is none, but what the client
//              said of expires_at (lease_of_wall_time())
//     rest     value
//
// Changing this layout: a new kind or flag bit is enough for additions; readers refuse what they do
// not know with kCorruption.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>

#include "base/assert.h"
#include "base/bytes.h"
#include "base/coding.h"
#include "base/hlc.h"
#include "base/id.h"

namespace kvstore::mvcc {

// The value of a collection is its header (collection/header.h). Pages are hidden (page_key.h).
// All but strings are of level 3.
enum class ValueKind : std::uint8_t {
    kString = 0,
    kHash = 1,
    kSet = 2,
    kSortedSet = 3,
    kList = 4,
    kStream = 5,
    kPage = 15,
};

[[nodiscard]] constexpr bool is_collection(ValueKind kind) {
    return kind >= ValueKind::kHash && kind <= ValueKind::kStream;
}
[[nodiscard]] constexpr bool is_known(ValueKind kind) {
    return kind <= ValueKind::kStream || kind == ValueKind::kPage;
}
// As Redis' TYPE names it.
[[nodiscard]] constexpr std::string_view kind_name(ValueKind kind) {
    switch (kind) {
        case ValueKind::kString: return "string";
        case ValueKind::kHash: return "hash";
        case ValueKind::kSet: return "set";
        case ValueKind::kSortedSet: return "zset";
        case ValueKind::kList: return "list";
        case ValueKind::kStream: return "stream";
        case ValueKind::kPage: break;
    }
    return "page";
}

struct Record {
    ByteView value;
    ValueKind kind = ValueKind::kString;
    Version version;
    Revision create_revision;
    Revision mod_revision;
    std::uint64_t version_count = 0;  // 1 when created, rising with each put until deleted
    std::uint64_t lease = 0;          // 0: none; odd: see lease_of_wall_time()
    std::uint64_t expires_at_ms = 0;  // 0: never

    // Whether the record has run out at `now_ms`, whether or not that was logged already.
    [[nodiscard]] bool has_expired(std::uint64_t now_ms) const {
        return expires_at_ms != 0 && expires_at_ms <= now_ms;
    }
};

// A key runs out by the shard's own time, which is counted. One whose end the client named as a
// date (EXAT) is to end at that date, also when the shard's time turns out to differ from the wall
// clock. So its record remembers the date, in the place of a lease: members of every version keep
// what stands there. 0: the client named a span.
[[nodiscard]] constexpr std::uint64_t lease_of_wall_time(std::uint64_t wall_ms) {
    return wall_ms << 1U | 1U;
}
[[nodiscard]] constexpr bool is_lease(std::uint64_t lease) {
    return lease != 0 && lease % 2 == 0;
}
// 0: `lease` remembers no date.
[[nodiscard]] constexpr std::uint64_t wall_time_of(std::uint64_t lease) {
    return (lease & 1U) != 0 ? lease >> 1U : 0;
}

inline constexpr std::uint8_t kExpiresFlag = 0x10;
inline constexpr std::uint8_t kLeaseFlag = 0x20;
inline constexpr std::size_t kRecordFixedBytes = 1 + sizeof(std::uint64_t);

// Everything but the value, ready to stand before it.
class RecordHead {
public:
    [[gnu::always_inline]] explicit RecordHead(const Record& record) {  // NOLINT(*-member-init)
        KVSTORE_ASSERT(record.create_revision <= record.mod_revision);
        auto first = static_cast<unsigned>(record.kind);
        first |= record.expires_at_ms != 0 ? kExpiresFlag : 0U;
        first |= record.lease != 0 ? kLeaseFlag : 0U;
        raw_[0] = static_cast<char>(first);
        store_fixed(&raw_[1], record.version.raw());
        char* at = store_varint(&raw_[kRecordFixedBytes], record.mod_revision.value());
        at = store_varint(at, record.mod_revision.value() - record.create_revision.value());
        at = store_varint(at, record.version_count);
        if (record.expires_at_ms != 0) {
            at = store_varint(at, record.expires_at_ms);
        }
        if (record.lease != 0) {
            at = store_varint(at, record.lease);
        }
        size_ = static_cast<std::size_t>(at - raw_.data());
    }
    [[nodiscard]] ByteView bytes() const { return {raw_.data(), size_}; }

private:
    std::array<char, kRecordFixedBytes + 5 * kVarintBytesMax> raw_;
    std::size_t size_ = 0;
};

// The value is a view into `stored`. Nullopt when `stored` is not a record.
[[nodiscard]] std::optional<Record> decode_record(ByteView stored) noexcept;
// The same without a copy. After false, `record` is unspecified.
[[nodiscard]] bool decode_record(ByteView stored, Record& record) noexcept;

}  // namespace kvstore::mvcc

#include "mvcc/record.h"

namespace kvstore::mvcc {
namespace {

constexpr std::uint8_t kKnownFlags = kExpiresFlag | kLeaseFlag;

// As Decoder::varint(), without a call: every read and write decodes a record.
[[gnu::always_inline]] inline bool take_varint(const char*& at,
                                               const char* end,
                                               std::uint64_t& to) {
    std::uint64_t value = 0;
#pragma GCC unroll 10
    for (unsigned shift = 0; shift < 64; shift += 7) {
        if (at == end) {
            return false;
        }
        const auto byte = static_cast<unsigned char>(*at++);
        value |= static_cast<std::uint64_t>(byte & 0x7fU) << shift;
        if (byte < 0x80) {
            to = value;
            return shift < 63 || byte <= 1;
        }
    }
    return false;
}

}  // namespace

bool decode_record(ByteView stored, Record& record) noexcept {
    if (stored.size() < kRecordFixedBytes) {
        return false;
    }
    const auto first = static_cast<std::uint8_t>(stored.front());
    record.kind = static_cast<ValueKind>(first & ~kKnownFlags);
    if (!is_known(record.kind)) {
        return false;
    }
    const char* at = stored.data() + kRecordFixedBytes;
    const char* const end = stored.data() + stored.size();
    std::uint64_t mod_revision = 0;
    std::uint64_t age = 0;
    if (!take_varint(at, end, mod_revision) || !take_varint(at, end, age) ||
        !take_varint(at, end, record.version_count) || age > mod_revision) {
        return false;
    }
    record.expires_at_ms = 0;
    record.lease = 0;
    if ((first & kExpiresFlag) != 0 &&
        (!take_varint(at, end, record.expires_at_ms) || record.expires_at_ms == 0)) {
        return false;
    }
    if ((first & kLeaseFlag) != 0 && (!take_varint(at, end, record.lease) || record.lease == 0)) {
        return false;
    }
    record.version = Version(load_fixed<std::uint64_t>(&stored[1]));
    record.mod_revision = Revision(mod_revision);
    record.create_revision = Revision(mod_revision - age);
    record.value = {at, static_cast<std::size_t>(end - at)};
    return true;
}

std::optional<Record> decode_record(ByteView stored) noexcept {
    Record record;
    return decode_record(stored, record) ? std::optional(record) : std::nullopt;
}

}  // namespace kvstore::mvcc

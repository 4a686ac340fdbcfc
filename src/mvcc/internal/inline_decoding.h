// decode_record() for the loops that every read and write passes.
#pragma once

#include <cstddef>
#include <cstdint>

#include "base/coding.h"
#include "mvcc/record.h"

namespace kvstore::mvcc::internal {

inline constexpr unsigned kShortVarintBytesMax = 5;

// Requires: kShortVarintBytesMax bytes can be read. Returns: false if the varint is longer.
[[gnu::always_inline]] inline bool take_short_varint(const char*& at, std::uint64_t& to) {
    // The top bit of a byte counts as a 1 in the next one's place, where it is taken off again.
    to = 1;
#pragma GCC unroll 5
    for (unsigned i = 0; i < kShortVarintBytesMax; ++i) {
        const std::uint64_t byte = static_cast<unsigned char>(*at++);
        to += (byte - 1) << (7 * i);
        if (byte < 0x80) {
            return true;
        }
    }
    return false;
}

// A record without flags that is long enough for any three short varints needs no other check of
// its size, and no call.
[[gnu::always_inline]] inline bool decode_record_inline(ByteView stored, Record& record) {
    const char* at = stored.data();
    if (stored.size() >= kRecordFixedBytes + (std::size_t{3} * kShortVarintBytesMax) && *at == 0)
        [[likely]] {
        std::uint64_t revision = 0;
        std::uint64_t age = 0;
        std::uint64_t count = 0;
        const Version version(load_fixed<std::uint64_t>(at + 1));
        at += kRecordFixedBytes;
        if (take_short_varint(at, revision) && take_short_varint(at, age) &&
            take_short_varint(at, count) && age <= revision) [[likely]] {
            record = {.value = {at, stored.data() + stored.size()},
                      .version = version,
                      .create_revision = Revision(revision - age),
                      .mod_revision = Revision(revision),
                      .version_count = count};
            return true;
        }
    }
    return decode_record(stored, record);
}

}  // namespace kvstore::mvcc::internal

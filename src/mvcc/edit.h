// What a program logs: the bytes that it has changed, and conditions on what it has read.
#pragma once

#include <cstddef>
#include <cstdint>

#include "base/hash.h"
#include "base/level.h"
#include "mvcc/change.h"
#include "mvcc/record.h"

namespace kvstore::mvcc {

// From this level on, a small change of a large value is applied and stored as a change.
inline constexpr Level kPatchLevel{4};

// The `delta` of a kEdit. The new value is the first `front` bytes of the old one, the operation's
// argument, and the last `back` bytes of the old one.
//
// A header changes in one place and in its trailer. With `has_trailer`, the argument's last
// kTrailerBytes therefore replace those of the old value, and the rule applies to the rest of both.
struct Edit {
    static constexpr std::size_t kTrailerBytes = 24;

    ValueKind kind = ValueKind::kString;
    Change::Cause cause = Change::Cause::kNone;
    bool is_erase = false;
    bool has_trailer = false;
    std::size_t front = 0;
    std::size_t back = 0;

    // Bits 0-3 kind, 4-7 cause, 8 erase, 9-33 front, 34-58 back, 59 the fifth bit of the cause,
    // 60 trailer.
    [[nodiscard]] constexpr std::int64_t pack() const {
        const auto cause_bits = static_cast<std::uint64_t>(cause);
        return static_cast<std::int64_t>(
            static_cast<std::uint64_t>(kind) | (cause_bits & 0xfU) << 4U |
            static_cast<std::uint64_t>(is_erase) << 8U | front << 9U | back << 34U |
            cause_bits >> 4U << 59U | static_cast<std::uint64_t>(has_trailer) << 60U);
    }
    [[nodiscard]] static constexpr Edit unpack(std::int64_t delta) {
        constexpr std::uint64_t kSizeMask = (1U << 25U) - 1;
        const auto bits = static_cast<std::uint64_t>(delta);
        return {.kind = static_cast<ValueKind>(bits & 0xfU),
                .cause = static_cast<Change::Cause>((bits >> 4U & 0xfU) | (bits >> 59U & 1U) << 4U),
                .is_erase = (bits >> 8U & 1U) != 0,
                .has_trailer = (bits >> 60U & 1U) != 0,
                .front = bits >> 9U & kSizeMask,
                .back = bits >> 34U & kSizeMask};
    }
};

// Of all that a program can see of a record. It leaves out revisions and stamps, which a leader
// cannot predict. Never 0.
[[nodiscard]] inline std::uint64_t fingerprint_of(const Record& record) {
    const std::uint64_t seed =
        mix64(mix64(record.expires_at_ms) ^ record.lease) + static_cast<std::uint64_t>(record.kind);
    return hash64(record.value, seed) | 1U;
}

}  // namespace kvstore::mvcc

// The bytes of one operation, as command.cc describes them. Inline, because commands and bundles
// both run this for every write.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>

#include "base/assert.h"
#include "base/coding.h"
#include "mvcc/command.h"

namespace kvstore::mvcc::internal {

inline constexpr unsigned kExpiryConditionShift = 2;
inline constexpr unsigned kExpiryModeMask = 0x3;
inline constexpr unsigned kExpiryConditionMask = 0x7;
inline constexpr unsigned kWantsPrevious = 1U << 5U;
inline constexpr unsigned kHasArgument = 1U << 6U;
inline constexpr unsigned kHasCondition = 1U << 7U;
inline constexpr unsigned kHasDelta = 1U << 8U;
inline constexpr unsigned kHasExpiry = 1U << 9U;
inline constexpr unsigned kHasLease = 1U << 10U;
inline constexpr unsigned kHasValueLimit = 1U << 11U;
inline constexpr unsigned kKnownFlags = (1U << 12U) - 1U;

// ---- encode: `to` has enough room, and the result is the end of what was written ----

inline char* store_length_prefixed(char* to, ByteView bytes) {
    return std::copy_n(bytes.data(), bytes.size(), store_varint(to, bytes.size()));
}

inline char* store_test(char* to, const Condition& condition) {
    *to++ = static_cast<char>(condition.kind);
    return store_length_prefixed(store_varint(to, condition.revision.value()), condition.value);
}

inline unsigned flags_of(const Operation& operation) {
    const Condition& condition = operation.condition;
    const bool has_condition = condition.kind != ConditionKind::kNone ||
                               condition.revision != Revision() || !condition.value.empty();
    unsigned flags = static_cast<unsigned>(operation.expiry_mode);
    flags |= static_cast<unsigned>(operation.expiry_condition) << kExpiryConditionShift;
    flags |= operation.wants_previous ? kWantsPrevious : 0U;
    flags |= !operation.argument.empty() ? kHasArgument : 0U;
    flags |= has_condition ? kHasCondition : 0U;
    flags |= operation.delta != 0 ? kHasDelta : 0U;
    flags |= operation.expires_at_ms != 0 ? kHasExpiry : 0U;
    flags |= operation.lease != 0 ? kHasLease : 0U;
    flags |= operation.value_bytes_max != 0 ? kHasValueLimit : 0U;
    return flags;
}

// Writes at most encoded_bytes_max().
inline char* store_operation(char* to, const Operation& operation) {
    KVSTORE_ASSERT(operation.expiry_mode != ExpiryMode::kAfter);
    const unsigned flags = flags_of(operation);
    *to++ = static_cast<char>(operation.kind);
    store_fixed(to, static_cast<std::uint16_t>(flags));
    to = store_length_prefixed(to + sizeof(std::uint16_t), operation.key);
    if ((flags & kHasArgument) != 0) {
        to = store_length_prefixed(to, operation.argument);
    }
    if (flags < kHasCondition) {
        return to;
    }
    if ((flags & kHasCondition) != 0) {
        to = store_test(to, operation.condition);
    }
    if ((flags & kHasDelta) != 0) {
        to = store_varint(to, zigzag_encode(operation.delta));
    }
    if ((flags & kHasExpiry) != 0) {
        to = store_varint(to, operation.expires_at_ms);
    }
    if ((flags & kHasLease) != 0) {
        to = store_varint(to, operation.lease);
    }
    if ((flags & kHasValueLimit) != 0) {
        to = store_varint(to, operation.value_bytes_max);
    }
    return to;
}

// ---- decode: false means malformed ----

inline bool take_test(Decoder& decoder, Condition& condition) {
    const auto kind = decoder.fixed<std::uint8_t>();
    condition.kind = static_cast<ConditionKind>(kind);
    condition.revision = Revision(decoder.varint());
    condition.value = decoder.length_prefixed();
    return decoder.ok() && kind <= static_cast<std::uint8_t>(ConditionKind::kBeforeDate) &&
           condition.value.size() <= kValueBytesMax;
}

// The bounds of a range may be the first key after one of the longest.
inline bool sizes_are_allowed(const Operation& operation) {
    const std::size_t key = operation.key.size();
    const std::size_t argument = operation.argument.size();
    if (std::max(key, argument) <= kKeyBytesMax) {
        return true;
    }
    switch (traits_of(operation.kind).target) {
        case Target::kRange: return key <= kKeyBytesMax + 1 && argument <= kKeyBytesMax + 1;
        case Target::kTwoKeys: return false;
        default: {
            const bool is_record = operation.kind == OperationKind::kLoad;
            return key <= kKeyBytesMax &&
                   argument <= kValueBytesMax + (is_record ? sizeof(RecordHead) : 0);
        }
    }
}

inline bool take_enums(unsigned kind, unsigned flags, Operation& operation) {
    const unsigned mode = flags & kExpiryModeMask;
    const unsigned condition = (flags >> kExpiryConditionShift) & kExpiryConditionMask;
    operation.kind = static_cast<OperationKind>(kind);
    operation.expiry_mode = static_cast<ExpiryMode>(mode);
    operation.expiry_condition = static_cast<ExpiryCondition>(condition);
    return traits_of(operation.kind).kind != OperationKind() &&
           mode <= static_cast<unsigned>(ExpiryMode::kAt) &&
           condition <= static_cast<unsigned>(ExpiryCondition::kOnlyIfSomeAndLess) &&
           (flags & ~kKnownFlags) == 0;
}

// The fields behind the argument.
inline bool take_rare_fields(Decoder& decoder, unsigned flags, Operation& operation) {
    if ((flags & kHasCondition) != 0 && !take_test(decoder, operation.condition)) {
        return false;
    }
    if ((flags & kHasDelta) != 0) {
        operation.delta = zigzag_decode(decoder.varint());
    }
    if ((flags & kHasExpiry) != 0) {
        operation.expires_at_ms = decoder.varint();
    }
    if ((flags & kHasLease) != 0) {
        operation.lease = decoder.varint();
    }
    if ((flags & kHasValueLimit) != 0) {
        const std::uint64_t value_bytes_max = decoder.varint();
        if (value_bytes_max > kValueBytesMax) {
            return false;
        }
        operation.value_bytes_max = static_cast<std::uint32_t>(value_bytes_max);
    }
    return operation.condition.kind != ConditionKind::kRange &&
           operation.condition.kind != ConditionKind::kShardRevision &&
           operation.condition.kind != ConditionKind::kMissingSince &&
           operation.condition.kind != ConditionKind::kBeforeDate;
}

// Requires: `operation` is as constructed.
inline bool take_operation(Decoder& decoder, Operation& operation) {
    const auto kind = decoder.fixed<std::uint8_t>();
    const unsigned flags = decoder.fixed<std::uint16_t>();
    if (!take_enums(kind, flags, operation)) {
        return false;
    }
    operation.wants_previous = (flags & kWantsPrevious) != 0;
    operation.key = decoder.length_prefixed();
    if ((flags & kHasArgument) != 0) {
        operation.argument = decoder.length_prefixed();
    }
    return (flags < kHasCondition || take_rare_fields(decoder, flags, operation)) && decoder.ok() &&
           sizes_are_allowed(operation);
}

}  // namespace kvstore::mvcc::internal

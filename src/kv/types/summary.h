// How a collection appears outside the Redis protocol: as its type and length, never as its header.
#pragma once

#include <cstdint>
#include <optional>

#include "base/bytes.h"
#include "base/status.h"
#include "mvcc/previous.h"
#include "mvcc/record.h"

namespace kvstore::kv {

// The number of elements. Nullopt: the record was read without its value.
[[nodiscard]] std::optional<std::uint64_t> collection_length(ByteView header);

// The value that a client is shown: empty for a collection.
[[nodiscard]] constexpr ByteView shown_value(mvcc::ValueKind kind, ByteView value) {
    return mvcc::is_collection(kind) ? ByteView() : value;
}

// For a read of a value. Errors: kWrongType, which says what the key holds and how to read it.
[[nodiscard]] Status check_is_string(mvcc::ValueKind kind);

// For an operation whose outcome is kWrongType.
[[nodiscard]] Status needs_string_status();

}  // namespace kvstore::kv

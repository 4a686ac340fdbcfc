// The keys of a stream's trees. docs/internals/collections.md has the layout.
#pragma once

#include <bit>
#include <cstdint>
#include <initializer_list>
#include <optional>

#include "base/bytes.h"
#include "base/coding.h"
#include "collection/stream_items.h"

namespace kvstore::collection {

// Each number is a byte for its size, and that many big-endian bytes. Keys then sort as their numbers.
[[nodiscard]] inline Bytes key_of_numbers(std::initializer_list<std::uint64_t> numbers) {
    Bytes key;
    for (const std::uint64_t number : numbers) {
        const auto size = static_cast<unsigned>(std::bit_width(number) + 7) / 8;
        key.push_back(static_cast<char>(size));
        for (unsigned byte = size; byte > 0; --byte) {
            key.push_back(static_cast<char>(number >> (8 * (byte - 1))));
        }
    }
    return key;
}

[[nodiscard]] inline Bytes key_of_id(StreamId id) {
    return key_of_numbers({id.ms, id.sequence});
}

// Nullopt: key_of_numbers() would not have written these bytes.
[[nodiscard]] inline std::optional<std::uint64_t> take_key_number(Decoder& key) {
    const ByteView bytes = key.bytes(key.fixed<std::uint8_t>());
    if (!key.ok() || bytes.size() > sizeof(std::uint64_t) || bytes.starts_with('\0')) {
        return std::nullopt;
    }
    std::uint64_t number = 0;
    for (const char byte : bytes) {
        number = (number << 8U) | static_cast<unsigned char>(byte);
    }
    return number;
}

[[nodiscard]] inline std::optional<StreamId> id_of_key(ByteView key) {
    Decoder from(key);
    const std::optional<std::uint64_t> ms = take_key_number(from);
    const std::optional<std::uint64_t> sequence = take_key_number(from);
    if (!ms || !sequence || !from.at_end()) {
        return std::nullopt;
    }
    return StreamId{.ms = *ms, .sequence = *sequence};
}

}  // namespace kvstore::collection

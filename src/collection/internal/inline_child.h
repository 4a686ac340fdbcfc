// child_at(), for loops over all children of a node. Inlined, it computes only the fields they use.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>

#include "base/bytes.h"
#include "base/coding.h"
#include "collection/internal/node.h"

namespace kvstore::collection {

// As Decoder::varint(), which needs a call for two bytes. Most page numbers and counts have two.
[[nodiscard, gnu::always_inline]] inline std::uint64_t take_number(ByteView& from) noexcept {
    if (!from.empty() && static_cast<unsigned char>(from.front()) < 0x80) {
        const std::uint64_t number = static_cast<unsigned char>(from.front());
        from.remove_prefix(1);
        return number;
    }
    if (from.size() >= 2 && static_cast<unsigned char>(from[1]) < 0x80) {
        const std::uint64_t low = static_cast<unsigned char>(from.front()) & 0x7fU;
        const std::uint64_t high = static_cast<unsigned char>(from[1]);
        from.remove_prefix(2);
        return low | (high << 7U);
    }
    Decoder decoder(from);
    const std::uint64_t number = decoder.varint();  // 0 if it is malformed
    from = decoder.rest();
    return number;
}

[[nodiscard, gnu::always_inline]] inline std::optional<Child> inline_child_at(
    ByteView node, std::size_t begin) noexcept {
    const std::optional<Entry> entry = entry_at(node, begin);
    if (!entry) {
        return std::nullopt;
    }
    ByteView rest = entry->value;
    const std::uint64_t page = take_number(rest);
    const std::size_t count_size = rest.size();
    const std::uint64_t count = take_number(rest);
    if (!rest.empty() || page == 0 || count == 0) {
        return std::nullopt;
    }
    return Child{.entry = *entry, .page = page, .count = count, .count_size = count_size};
}

}  // namespace kvstore::collection

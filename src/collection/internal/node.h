// The bytes of one node of a tree: a height byte, then entries. docs/internals/collections.md has
// the layout. Nodes are read in place, and every function that reads takes any bytes.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>

#include "base/bytes.h"
#include "base/coding.h"

namespace kvstore::collection {

// An inner node has at least two children, so no real tree is this high.
inline constexpr unsigned kHeightMax = 48;
// The offset of a node's first entry.
inline constexpr std::size_t kFirstEntry = 1;
inline constexpr ByteView kEmptyLeaf{"\0", 1};

// Requires: `node` is not empty.
[[nodiscard]] inline unsigned height_of(ByteView node) noexcept {
    return static_cast<unsigned char>(node.front());
}

struct Entry {
    ByteView key;
    ByteView value;
    std::size_t begin = 0;  // offsets in the node
    std::size_t end = 0;
};

// Returns: nullopt at the end of the node, and for a malformed entry.
[[nodiscard, gnu::always_inline]] inline std::optional<Entry> entry_at(ByteView node,
                                                                       std::size_t begin) noexcept {
    std::size_t key_at = begin + 2;
    if (key_at > node.size()) {
        return std::nullopt;
    }
    const char* const bytes = node.data();  // NOLINT(*-data-usage): offsets are checked
    std::uint64_t key_size = static_cast<unsigned char>(bytes[begin]);
    std::uint64_t value_size = static_cast<unsigned char>(bytes[begin + 1]);
    if ((key_size | value_size) >= 0x80) [[unlikely]] {
        Decoder decoder(node.substr(begin));
        key_size = decoder.varint();
        value_size = decoder.varint();
        if (!decoder.ok() || key_size > node.size() || value_size > node.size()) {
            return std::nullopt;
        }
        key_at = node.size() - decoder.rest().size();
    }
    const std::size_t end = key_at + key_size + value_size;
    if (end > node.size()) {
        return std::nullopt;
    }
    return Entry{.key = {bytes + key_at, key_size},
                 .value = {bytes + key_at + key_size, value_size},
                 .begin = begin,
                 .end = end};
}

// An entry of an inner node. Its key is the separator, which is empty in the first entry.
struct Child {
    Entry entry;
    std::uint64_t page = 0;
    std::uint64_t count = 0;  // of the elements below it; never 0
};

// Returns: as entry_at().
[[nodiscard]] std::optional<Child> child_at(ByteView node, std::size_t begin) noexcept;

[[nodiscard]] bool has_one_entry(ByteView node) noexcept;

[[nodiscard]] std::size_t entry_size(ByteView key, ByteView value) noexcept;
// Requires: `to` has room for entry_size() bytes.
void store_entry(char* to, ByteView key, ByteView value) noexcept;
void put_entry(Bytes& to, ByteView key, ByteView value);
void put_child(Bytes& to, ByteView separator, std::uint64_t page, std::uint64_t count);

}  // namespace kvstore::collection

// The bytes of one node of a tree: a height byte, then entries. docs/internals/collections.md has
// the layout. Nodes are read in place, and every function that reads takes any bytes.
#pragma once

#include <bit>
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

// The first two fields of an entry.
struct EntrySizes {
    std::size_t key_at = 0;  // 0: they are malformed
    std::uint32_t key = 0;
    std::uint32_t value = 0;
};
// The rare case of entry_at(), which is not inlined.
[[nodiscard, gnu::pure]] EntrySizes long_sizes_at(ByteView node, std::size_t begin) noexcept;

// Returns: nullopt at the end of the node, and for a malformed entry.
[[nodiscard, gnu::always_inline]] inline std::optional<Entry> entry_at(ByteView node,
                                                                       std::size_t begin) noexcept {
    std::size_t key_at = begin + 2;
    if (key_at > node.size()) {
        return std::nullopt;
    }
    const char* const bytes = node.data();  // NOLINT(*-data-usage): offsets are checked
    std::size_t key_size = static_cast<unsigned char>(bytes[begin]);
    std::size_t value_size = static_cast<unsigned char>(bytes[begin + 1]);
    if ((key_size | value_size) >= 0x80) [[unlikely]] {
        const EntrySizes sizes = long_sizes_at(node, begin);
        if (sizes.key_at == 0) {
            return std::nullopt;
        }
        key_at = sizes.key_at;
        key_size = sizes.key;
        value_size = sizes.value;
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

// These return nullopt if there is no such entry, or the node is malformed.
[[nodiscard]] std::optional<Entry> entry_by_index(ByteView node, std::uint64_t index) noexcept;
// The entry that ends at `end`.
[[nodiscard]] std::optional<Entry> entry_before(ByteView node, std::size_t end) noexcept;

// The first 8 bytes of `key`, padded with zeros, as a number that sorts as they do.
[[nodiscard]] std::uint64_t first_word_of(ByteView key) noexcept;

// A place between the entries of a node.
struct Gap {
    std::size_t previous = kFirstEntry;  // the offset of the entry before it, or of the first
    std::size_t offset = kFirstEntry;
    std::uint64_t index = 0;  // the number of entries before it
};
enum class Side : std::uint8_t { kBeforeEqual, kAfterEqual };
// Where `key` belongs in a node whose keys are in byte order. Nullopt: the node is malformed.
[[nodiscard]] std::optional<Gap> find_gap(ByteView node, ByteView key, Side side) noexcept;

// An entry of an inner node. Its key is the separator, which is empty in the first entry.
struct Child {
    Entry entry;
    std::uint64_t page = 0;
    std::uint64_t count = 0;     // of the elements below it; never 0
    std::size_t count_size = 0;  // its bytes, which are the last of the entry
};

// Returns: as entry_at().
[[nodiscard]] std::optional<Child> child_at(ByteView node, std::size_t begin) noexcept;

// As ends_with(). Keys often share their first bytes, so it compares the last one first.
[[nodiscard, gnu::always_inline]] inline bool key_ends_with(ByteView key, ByteView end) noexcept {
    return end.empty() || (key.size() >= end.size() && key.back() == end.back() &&
                           are_equal({key.end() - end.size(), key.end()}, end));
}

[[nodiscard]] bool has_one_entry(ByteView node) noexcept;

[[nodiscard]] inline std::size_t varint_size(std::uint64_t value) noexcept {
    return value < 0x80 ? 1 : (static_cast<std::size_t>(std::bit_width(value)) + 6) / 7;
}
[[nodiscard]] inline std::size_t entry_size(ByteView key, ByteView value) noexcept {
    return varint_size(key.size()) + varint_size(value.size()) + key.size() + value.size();
}
// Requires: `to` has room for entry_size() bytes.
void store_entry(char* to, ByteView key, ByteView value) noexcept;
void put_entry(Bytes& to, ByteView key, ByteView value);
void put_child(Bytes& to, ByteView separator, std::uint64_t page, std::uint64_t count);

}  // namespace kvstore::collection

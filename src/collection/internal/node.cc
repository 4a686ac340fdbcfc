#include "collection/internal/node.h"

#include <algorithm>
#include <array>
#include <limits>
#include <utility>

#include "collection/internal/inline_child.h"

namespace kvstore::collection {
namespace {

constexpr std::size_t kWordBytes = sizeof(std::uint64_t);

// Passes entries that are certainly smaller than a key whose first word is `wanted`. It compares
// one word of each. After a short key, that word has other bytes, which can only make it larger.
// The gap may be beyond the end of a malformed node.
Gap pass_smaller(ByteView node, std::uint64_t wanted) noexcept {
    Gap gap;
    while (gap.offset + 2 + kWordBytes <= node.size()) {
        const char* const entry = node.begin() + gap.offset;
        const std::size_t key_size = static_cast<unsigned char>(entry[0]);
        const std::size_t value_size = static_cast<unsigned char>(entry[1]);
        if ((key_size | value_size) >= 0x80 ||
            (load_big_endian64(entry + 2) >= wanted && key_size != 0)) {
            break;
        }
        gap.previous = std::exchange(gap.offset, gap.offset + 2 + key_size + value_size);
        ++gap.index;
    }
    return gap;
}

}  // namespace

std::uint64_t first_word_of(ByteView key) noexcept {
    if (key.size() >= kWordBytes) {
        return load_big_endian64(key.begin());
    }
    std::array<char, kWordBytes> padded{};
    std::ranges::copy(key, padded.begin());
    return load_big_endian64(padded.data());
}

EntrySizes long_sizes_at(ByteView node, std::size_t begin) noexcept {
    Decoder decoder(node.substr(begin));
    const std::uint64_t key_size = decoder.varint();
    const std::uint64_t value_size = decoder.varint();
    if (!decoder.ok() || (key_size | value_size) > std::numeric_limits<std::uint32_t>::max()) {
        return {};
    }
    return {.key_at = node.size() - decoder.rest().size(),
            .key = static_cast<std::uint32_t>(key_size),
            .value = static_cast<std::uint32_t>(value_size)};
}

std::optional<Entry> entry_by_index(ByteView node, std::uint64_t index) noexcept {
    std::size_t offset = kFirstEntry;
    for (; index > 0; --index) {
        const std::optional<Entry> entry = entry_at(node, offset);
        if (!entry) {
            return std::nullopt;
        }
        offset = entry->end;
    }
    return entry_at(node, offset);
}

std::optional<Entry> entry_before(ByteView node, std::size_t end) noexcept {
    for (std::size_t offset = kFirstEntry;;) {
        const std::optional<Entry> entry = entry_at(node, offset);
        if (!entry || entry->end >= end) {
            return entry && entry->end == end ? entry_at(node, offset) : std::nullopt;
        }
        offset = entry->end;
    }
}

std::optional<Gap> find_gap(ByteView node, ByteView key, Side side) noexcept {
    const std::uint64_t wanted = first_word_of(key);
    Gap gap = wanted != 0 ? pass_smaller(node, wanted) : Gap();
    for (; gap.offset != node.size(); ++gap.index) {
        const std::optional<Entry> entry = entry_at(node, gap.offset);
        if (!entry) {
            return std::nullopt;
        }
        if (side == Side::kBeforeEqual ? entry->key >= key : entry->key > key) {
            break;
        }
        gap.previous = std::exchange(gap.offset, entry->end);
    }
    return gap;
}

std::optional<Child> child_at(ByteView node, std::size_t begin) noexcept {
    return inline_child_at(node, begin);
}

bool has_one_entry(ByteView node) noexcept {
    const std::optional<Entry> first = entry_at(node, kFirstEntry);
    return first && first->end == node.size();
}

void store_entry(char* to, ByteView key, ByteView value) noexcept {
    to = store_varint(to, key.size());
    to = store_varint(to, value.size());
    store_bytes(store_bytes(to, key), value);
}

void put_entry(Bytes& to, ByteView key, ByteView value) {
    const std::size_t begin = to.size();
    to.resize(begin + entry_size(key, value));
    store_entry(to.data() + begin, key, value);
}

void put_child(Bytes& to, ByteView separator, std::uint64_t page, std::uint64_t count) {
    std::array<char, 2 * kVarintBytesMax> value{};
    const char* const end = store_varint(store_varint(value.data(), page), count);
    put_entry(to, separator, {value.data(), static_cast<std::size_t>(end - value.data())});
}

}  // namespace kvstore::collection

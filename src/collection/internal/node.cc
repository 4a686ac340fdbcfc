#include "collection/internal/node.h"

#include <array>
#include <bit>

namespace kvstore::collection {
namespace {

std::size_t varint_size(std::uint64_t value) noexcept {
    return (static_cast<std::size_t>(std::bit_width(value | 1U)) + 6) / 7;
}

}  // namespace

std::optional<Child> child_at(ByteView node, std::size_t begin) noexcept {
    const std::optional<Entry> entry = entry_at(node, begin);
    if (!entry) {
        return std::nullopt;
    }
    Decoder decoder(entry->value);
    const std::uint64_t page = decoder.varint();
    const std::uint64_t count = decoder.varint();
    if (!decoder.at_end() || page == 0 || count == 0) {
        return std::nullopt;
    }
    return Child{.entry = *entry, .page = page, .count = count};
}

bool has_one_entry(ByteView node) noexcept {
    const std::optional<Entry> first = entry_at(node, kFirstEntry);
    return first && first->end == node.size();
}

std::size_t entry_size(ByteView key, ByteView value) noexcept {
    return varint_size(key.size()) + varint_size(value.size()) + key.size() + value.size();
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

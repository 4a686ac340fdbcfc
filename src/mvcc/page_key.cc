#include "mvcc/page_key.h"

#include <algorithm>
#include <array>
#include <bit>

#include "base/coding.h"
#include "collection/header.h"
#include "mvcc/internal/keys.h"

namespace kvstore::mvcc {
namespace {

constexpr std::size_t kPageNumberBytes = sizeof(std::uint64_t);

void make_owner_prefix(ByteView owner, Bytes& to) {
    to.assign(kPagePrefix);
    internal::append_index_prefix(owner, to);
}

}  // namespace

void make_page_key(ByteView owner, collection::PageAddress page, Bytes& to) {
    const std::array address{std::byteswap(page.id), std::byteswap(page.number)};
    if (owner.contains('\0')) {
        make_owner_prefix(owner, to);
        put_fixed(to, address);
        return;
    }
    // Each access to a page makes its key, so the usual one is written without appends.
    to.resize(kPagePrefix.size() + owner.size() + internal::kIndexTerminator.size() +
              sizeof(address));
    char* const escaped_end = store_bytes(store_bytes(to.data(), kPagePrefix), owner);
    store_fixed(store_bytes(escaped_end, internal::kIndexTerminator), address);
}

// Without its prefix and number, a page key has the form of an index key.
std::optional<PageName> parse_page_key(ByteView key) {
    PageName name;
    Revision unused;
    if (!is_page_key(key) || key.size() < kPagePrefix.size() + kPageNumberBytes ||
        !internal::parse_index_key(
            key.substr(kPagePrefix.size(), key.size() - kPagePrefix.size() - kPageNumberBytes),
            name.owner,
            unused)) {
        return std::nullopt;
    }
    name.address = address_of(key);
    return name;
}

Bytes owner_of(ByteView key) {
    std::optional<PageName> page = parse_page_key(key);
    return page ? std::move(page->owner) : Bytes(key);
}

collection::PageAddress address_of(ByteView page_key) noexcept {
    return {.id = load_big_endian64(&page_key[page_key.size() - (2 * kPageNumberBytes)]),
            .number = load_big_endian64(&page_key[page_key.size() - kPageNumberBytes])};
}

PageRange pages_of(ByteView from, ByteView to) {
    PageRange range{.from = {}, .to = Bytes(kPagesEnd)};
    make_owner_prefix(from, range.from);
    if (!to.empty()) {
        make_owner_prefix(to, range.to);
    }
    return range;
}

ByteView PageCopies::keep(unsigned slot, ByteView node) {
    // Two trees of four heights, which is a sorted set of millions of members.
    constexpr std::size_t kUsualSlotCount = 8;
    auto copy = std::ranges::find(copies_, slot, &Copy::slot);
    if (copy == copies_.end()) {
        copies_.reserve(kUsualSlotCount);
        copies_.push_back({.slot = slot, .node = {node.begin(), node.end()}});
        copy = copies_.end() - 1;
    } else {
        copy->node.assign(node.begin(), node.end());
    }
    return {copy->node.data(), copy->node.size()};
}

std::uint64_t pages_id_of(const Record& record) noexcept {
    return is_collection(record.kind) ? collection::id_of(record.value) : 0;
}

bool WholeCollection::is_well_formed() const {
    const auto is_misplaced = [](const auto& first, const auto& second) {
        return first.first >= second.first;
    };
    return std::ranges::adjacent_find(pages, is_misplaced) == pages.end() &&
           (pages.empty() || (pages.front().first != 0 && collection::id_of(header) != 0));
}

}  // namespace kvstore::mvcc

#include "mvcc/page_key.h"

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
    make_owner_prefix(owner, to);
    put_big_endian64(to, page.id);
    put_big_endian64(to, page.number);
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

std::uint64_t pages_id_of(const Record& record) noexcept {
    return is_collection(record.kind) ? collection::id_of(record.value) : 0;
}

}  // namespace kvstore::mvcc

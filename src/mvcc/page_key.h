// The hidden keys under which the pages of large collections are stored, from level 3 on:
//
//     kPagePrefix, the collection's key as in make_index_prefix(), its id (BE64), the page number (BE64)
//
// A page lives in the shard of its collection, whatever that shard's range is. Page 0 is the drop
// marker: once it has expired, the leader deletes all pages of the id. docs/internals/collections.md
// has the rules.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "base/bytes.h"
#include "base/fields.h"
#include "base/level.h"
#include "collection/pages.h"
#include "mvcc/record.h"

namespace kvstore::mvcc {

inline constexpr Level kCollectionLevel{3};
inline constexpr std::size_t kCollectionKeyBytesMax = 16U << 10U;

// Drawn at random after the releases that store any key, so that none of their keys has it.
inline constexpr ByteView kPagePrefix =
    "\xff\x9d\x41\xe6\x2b\x87\xc3\x5a\xd0\x1f\x74\xb9\x0e\x63\xa8\x35";
// The first key behind all pages.
inline constexpr ByteView kPagesEnd =
    "\xff\x9d\x41\xe6\x2b\x87\xc3\x5a\xd0\x1f\x74\xb9\x0e\x63\xa8\x36";

[[nodiscard]] constexpr bool is_page_key(ByteView key) noexcept {
    return key.size() >= kPagePrefix.size() && key.front() == kPagePrefix.front() &&
           key.starts_with(kPagePrefix);
}

// Overwrites `to`.
void make_page_key(ByteView owner, collection::PageAddress page, Bytes& to);

struct PageName {
    Bytes owner;
    collection::PageAddress address;
};
// Nullopt: it is not the key of a page.
[[nodiscard]] std::optional<PageName> parse_page_key(ByteView key);
// The key by which a record is routed, locked and erased: that of its collection, or its own.
[[nodiscard]] Bytes owner_of(ByteView key);
// Requires: parse_page_key() takes it.
[[nodiscard]] collection::PageAddress address_of(ByteView page_key) noexcept;

struct PageRange {
    Bytes from;
    Bytes to;  // exclusive
};
// The pages of all collections from `from` on and before `to`; empty `to`: to the last key.
[[nodiscard]] PageRange pages_of(ByteView from, ByteView to);

// Keeps the last page of each slot, as collection::Pages::read() promises.
class PageCopies {
public:
    ByteView keep(unsigned slot, ByteView node);

private:
    struct Copy {
        unsigned slot = 0;
        std::vector<char> node;  // unlike a short string, its bytes stay in place when it moves
    };

    std::vector<Copy> copies_;
};

// The id of a collection that has pages; 0 for any other record.
[[nodiscard]] std::uint64_t pages_id_of(const Record& record) noexcept;

// A collection with its pages, as a link sends it.
struct WholeCollection {
    // Whether its pages rise, and its header has an id for them.
    [[nodiscard]] bool is_well_formed() const;

    Bytes header{};
    std::vector<std::pair<std::uint64_t, Bytes>> pages{};  // by rising number

    static auto fields(auto& it) { return field_list(it.header, it.pages); }
};

}  // namespace kvstore::mvcc

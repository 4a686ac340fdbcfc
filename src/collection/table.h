// A hash or a set: names with values. The values of a set are empty.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>

#include "base/bytes.h"
#include "base/callback.h"
#include "collection/header.h"
#include "collection/internal/header_codec.h"
#include "collection/internal/tree.h"
#include "collection/pages.h"

namespace kvstore::collection {

// In bytes. Tests use tiny ones; any sizes can read what others wrote.
struct NodeSizes {
    std::size_t page_max = 512;
    std::size_t root_leaf_max = 2048;
};

struct Element {
    ByteView name;
    ByteView value;
};

// After a page was not at hand or anything was malformed, has_failed() holds. All calls then do
// nothing and find nothing, and the caller must discard what was written.
//
// Lifetime  One command. `header` and `pages` outlive it. Views last until the next call.
//           It keeps views of `pages` between calls, so each table needs its own Pages object.
class Table {
public:
    // An empty `header` starts a new table.
    Table(ByteView header, Pages& pages, NodeSizes sizes = {});

    [[nodiscard]] bool has_failed() const;
    [[nodiscard]] std::uint64_t size() const;
    [[nodiscard]] bool has_pages() const;

    [[nodiscard]] std::optional<ByteView> find(ByteView name);
    // By position in the order of visit(). Requires: rank < size(), unless it has failed.
    [[nodiscard]] Element at(std::uint64_t rank);
    // Until `visitor` returns false. Without pages the order is that of insertion.
    // The visitor may use other tables, but not this one.
    void visit(Callback<bool(Element element)> visitor);
    // Visits about `count` elements from `cursor` on; 0 is the start. Without pages it visits all.
    // An element that stays in the table is visited once, whatever else changes between the calls.
    // If the table loses its pages meanwhile, the last call visits some elements a second time.
    // Returns: the next cursor, below 2^63; 0 at the end.
    std::uint64_t scan(std::uint64_t cursor, std::size_t count, Callback<void(Element)> visitor);

    // Requires of both: the arguments are not views of this table.
    // Returns: whether the name is new.
    bool put(ByteView name, ByteView value);
    // Returns: whether it was there.
    bool erase(ByteView name);

    // Writes what is still buffered, and returns the new header. Also valid when it is empty now.
    // With `keeps_events`, `event` follows those of the old header, which must have room for it.
    // Requires: it is the last call.
    [[nodiscard]] Bytes finish(Event event, bool keeps_events);

private:
    // Nullopt: the header is malformed.
    Table(Pages& pages, NodeSizes sizes, const std::optional<Header>& header);

    [[nodiscard]] std::uint64_t hash_of(ByteView name) const;
    [[nodiscard]] std::optional<Entry> locate(ByteView name);
    [[nodiscard]] std::optional<std::size_t> lower_bound(std::uint64_t hash, ByteView name);
    template <typename Visitor>
    bool visit_from(std::size_t offset, Visitor visitor);
    void move_to_pages();

    Pages* pages_;
    std::size_t root_leaf_max_;
    EventRuns events_;  // of the old header
    Tree tree_;
    // Where the last call found an element in the current leaf, or 0. A put() or erase() of that
    // element then needs no search.
    std::size_t found_offset_ = 0;
};

// Copies all pages of `header` under a new id, without decoding their elements.
// Returns: the header of the copy, without events; nullopt: failed as a Table would.
[[nodiscard]] std::optional<Bytes> copy_pages(ByteView header, Pages& from, Pages& to);

// Reads all pages, and checks order, heights and counts.
// Returns: the number of pages; nullopt: one is missing or anything is wrong.
[[nodiscard]] std::optional<std::uint64_t> verify(ByteView header, Pages& pages);

}  // namespace kvstore::collection

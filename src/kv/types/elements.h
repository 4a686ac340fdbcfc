// The elements of a collection, as export and import read and write them.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "base/bytes.h"
#include "collection/stream_items.h"
#include "mvcc/record.h"

namespace kvstore::kv {

struct OwnedElement {
    Bytes name;                // empty in a list
    Bytes value;               // empty in a set; in a sorted set, the score as text
    std::uint64_t ttl_ms = 0;  // of a hash field; 0: it does not expire
};

// An element that stays in the collection is returned at least once, whatever else changes.
// In a list the cursor is a position, so that holds only while the elements before it stay.
struct ElementScan {
    Bytes key;
    std::string cursor;  // empty or "0": the start
    // A page has about so many elements or bytes. A small collection is returned whole.
    std::size_t limit = 1000;
    std::size_t bytes_max = 1U << 20U;
};

struct ElementPage {
    mvcc::ValueKind kind = mvcc::ValueKind::kHash;
    std::uint64_t length = 0;  // of the whole collection
    std::vector<OwnedElement> elements;
    std::vector<collection::StreamItem> stream_items;  // instead of `elements`
    std::string cursor;                                // of the next page; empty: this is the last
};

struct ElementWrite {
    enum class Mode : std::uint8_t {
        kReplace,  // ends whatever the key held
        kAdd,      // to an existing collection, which keeps its expiry
        kCreate,   // only if the key does not exist
    };

    Bytes key;
    Mode mode = Mode::kReplace;
    mvcc::ValueKind kind = mvcc::ValueKind::kHash;
    std::vector<OwnedElement> elements;
    std::vector<collection::StreamItem> stream_items;  // instead of `elements`
    // Of kAdd to a list: the position of the first element. Elements that are there already are
    // replaced, so a retry adds nothing twice.
    std::uint64_t offset = 0;
    std::uint64_t ttl_ms = 0;  // not of kAdd; 0: it does not expire
};

}  // namespace kvstore::kv

// One change in the history of a shard.
#pragma once

#include <algorithm>
#include <cstdint>
#include <vector>

#include "base/bytes.h"
#include "base/id.h"
#include "collection/pages.h"

namespace kvstore::mvcc {

struct Change {
    enum class Kind : std::uint8_t {
        kPut = 1,
        kDelete = 2,
        kExpire = 3,
        kClear = 4,
        // The first of a revision that is part of a transaction over shards. Its record is a
        // txn::Mark.
        kMark = 5,
        // Stands for a whole revision that is too large to be read. Its key is the lowest that
        // changed, and its record the highest. Never stored.
        kTooMany = 15,
        // Only in the pages of a watch: the stamp row of a linked key, under that key.
        kStamp = 32,
        // Only there too: the revision is so large that its stamp rows were left out.
        kStampsOmitted = 33,
        // Only for a watch that asks for them: the page `page` of the collection at the key.
        kPagePut = 34,
        kPageDelete = 35,
        // Only for a watch that asks for them: the records of programs/element_records.h.
        kElements = 36,
    };
    // The operation behind a put or delete. History files store it in the place of the kind.
    enum class Cause : std::uint8_t {
        kNone = 0,
        kIncrement = 6,
        kIncrementFloat = 7,
        kAppend = 8,
        kSetRange = 9,
        kSetExpiry = 10,
        kMovedTo = 11,
        kCopiedTo = 12,
        // These two are of a delete.
        kMovedFrom = 13,
        kEvicted = 14,  // by a cache
        // These are of a put, and need level 3. 15 is Kind::kTooMany, and 31 is the highest that can be stored.
        kSetBit = 16,
        kHyperLogLogAdd = 17,
        kMovedIn = 18,   // from another keyspace
        kMovedOut = 19,  // of the delete that follows there
        // These are of a put, and need level 4.
        kRestored = 20,
        kKeptExpiry = 21,
        // The put only deletes pages that a large trim has dropped, and keeps the version count.
        // No command names this cause: the shard derives it from the two headers.
        kDeletedPages = 22,
    };

    Kind kind = Kind::kPut;
    Cause cause = Cause::kNone;
    bool lacks_value = false;  // see WantedStrings
    Revision revision;
    std::uint32_t number = 0;  // within its revision
    Bytes key;
    Bytes stored_record;  // decode_record(); for deletes only version and revisions mean anything
    Bytes previous{};     // with Previous::kInclude: the record that it ended; empty: none
    collection::PageAddress page{};
};

// Whether a read of changes also gives the records that they replaced or deleted.
enum class Previous : std::uint8_t { kOmit, kInclude };

// The keys whose strings a read of changes rebuilds from patches. A patch of another string comes
// with `lacks_value` and an empty value, and the previous records of that key are then unspecified.
struct WantedStrings {
    struct Range {
        Bytes from;  // inclusive
        Bytes to;    // exclusive; empty: to the last key

        friend bool operator==(const Range&, const Range&) = default;
    };

    [[nodiscard]] bool has(ByteView key) const {
        return std::ranges::any_of(ranges, [key](const Range& range) {
            return key >= range.from && (range.to.empty() || key < range.to);
        });
    }

    std::vector<Range> ranges{};
};

// Whether it is a known cause other than kNone.
[[nodiscard]] constexpr bool names_operation(Change::Cause cause) {
    using enum Change::Cause;
    return (cause >= kIncrement && cause <= kEvicted) || (cause >= kSetBit && cause <= kKeptExpiry);
}
[[nodiscard]] constexpr bool is_of_delete(Change::Cause cause) {
    return cause == Change::Cause::kMovedFrom || cause == Change::Cause::kEvicted ||
           cause == Change::Cause::kMovedOut;
}

}  // namespace kvstore::mvcc

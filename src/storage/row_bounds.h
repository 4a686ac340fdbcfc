// The rows that belong to an engine whose files were linked from those of a larger one.
//
// The files hold other rows too, until a trim has removed them. Views hide those rows meanwhile.
#pragma once

#include <cstdint>
#include <vector>

#include "base/bytes.h"
#include "base/fields.h"

namespace kvstore::storage {

// The row of Table::kMeta that holds the bounds (base/fields.h) until the trim has ended.
inline constexpr ByteView kBoundsKey = "bounds";

enum class Table : std::uint8_t;

struct RowBounds {
    struct Interval {
        Bytes from;
        Bytes to;  // exclusive; empty: to the last key

        static auto fields(auto& it) { return field_list(it.from, it.to); }
    };

    // The first interval that ends after `key`; null: there is none.
    [[nodiscard]] const Interval* find_at_or_after(ByteView key) const;
    // The last interval that begins at or before `key`; null: there is none.
    [[nodiscard]] const Interval* find_at_or_before(ByteView key) const;
    [[nodiscard]] bool has_record(ByteView key) const;
    // Whether a row of kCurrent, kExpiry or kLookup belongs to one of its records.
    [[nodiscard]] bool has_row(Table table, ByteView key, ByteView value) const;
    // The intervals of all other keys.
    [[nodiscard]] std::vector<Interval> gaps() const;

    std::vector<Interval> records;  // of Table::kCurrent; rising, and none is empty
    // A key of Table::kExpiry is this prefix or nothing, a time of eight bytes, and a record's key.
    Bytes timer_prefix;

    static auto fields(auto& it) { return field_list(it.records, it.timer_prefix); }
};

}  // namespace kvstore::storage

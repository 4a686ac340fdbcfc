// All that a replica keeps of one key, and how two copies of it merge.
//
// A row is a register (a value or a tombstone) and the shares of a counter on top of it. Merging
// keeps the higher register and all shares that were born after it. It knows no order and no time.
//
//     1 byte    flags: 1 has a value, 2 has an end, 4 has shares
//     8 bytes   the register's time; then varints: node, tie
//     varints   the end: stamp, date in ms (only with flag 2)
//     varint    how many shares (only with flag 4); each: born, life, last (8 bytes each), then
//               varints: sum (zigzag), the end's stamp and date
//     rest      the value
//
// Changing this layout: a new flag, of a new level. Readers refuse flags that they do not know.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "base/bytes.h"
#include "quorum/stamp.h"

namespace kvstore::quorum {

// The end of a life. It has a stamp of its own, so EXPIRE never brings back an overwritten value.
struct End {
    Version stamp{};          // 0: it came with the value
    std::uint64_t at_ms = 0;  // 0: never

    [[nodiscard]] bool has_passed(std::uint64_t now_ms) const {
        return at_ms != 0 && at_ms <= now_ms;
    }
    friend constexpr auto operator<=>(const End&, const End&) = default;
};

// The sum of one replica's additions to a counter. Only that replica changes it.
struct Share {
    Version born{};
    std::uint64_t life = 0;  // of the replica; it ends when the replica may have forgotten a sum
    Version last{};          // of the sum
    std::int64_t sum = 0;
    End end{};

    friend constexpr auto operator<=>(const Share&, const Share&) = default;
};

// Invariants  shares are born after the register, and stand in the order of birth and life
struct Row {
    Stamp stamp{};
    bool has_value = false;
    End end{};
    ByteView value{};  // the row's maker keeps the bytes
    std::vector<Share> shares{};

    [[nodiscard]] bool is_absent() const { return stamp.time == Version() && shares.empty(); }
    // The time of the last change of its value, and of the last change of any kind.
    [[nodiscard]] Version version() const;
    [[nodiscard]] Version highest() const;

    friend bool operator==(const Row&, const Row&) = default;
};

// Rows below it are forgotten.
struct Floor {
    std::uint64_t gc_watermark_ms =
        0;            // every replica has all rows up to here, so dead ones may go
    Version flush{};  // all rows up to here are deleted

    friend bool operator==(const Floor&, const Floor&) = default;
};

// Appends all but the value, which belongs right behind it.
void put_head(Bytes& to, const Row& row);
[[nodiscard]] Bytes encode_row(const Row& row);
// The value views `stored`. Nullopt: it is no row.
[[nodiscard]] std::optional<Row> decode_row(ByteView stored);
// A hash of all but the value.
[[nodiscard]] std::uint64_t head_digest(const Row& row);

// Returns: whether `row` has changed. Its value may then view that of `other`.
bool merge(Row& row, const Row& other);

// The pieces of a row that clients see. A share that is born after an end begins a new counter,
// unless it names that end.
struct Latest {
    bool has_value = false;
    std::size_t first_share = 0;
    End end{};
};
[[nodiscard]] Latest latest_of(const Row& row);
[[nodiscard]] bool is_live(const Row& row, std::uint64_t now_ms);

// The lowest mark at which trim() takes something away; 0: none does.
[[nodiscard]] std::uint64_t due_ms(const Row& row);
// Takes away what the floor has made void.
void trim(Row& row, const Floor& floor);
// Takes away the pieces of `copy` from below the mark that `stored` lacks. Every replica had them, so
// they were deleted since.
void drop_late_pieces(Row& copy, const Row& stored, std::uint64_t gc_watermark_ms);

// What a session keeps of a row beside its time: the head, or nothing where the time says all.
[[nodiscard]] Bytes session_head(const Row& row);
// Merges two such heads. One that is empty or no row adds nothing.
void merge_heads(Bytes& head, ByteView other);
// Whether `row` has every change of `seen`, or what has replaced it. Values do not count.
[[nodiscard]] bool covers(const Row& row, const Row& seen, const Floor& floor);

}  // namespace kvstore::quorum

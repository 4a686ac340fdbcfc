// How a client's write turns the newest row into the next one, and what clients see of a row.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>

#include "base/status.h"
#include "quorum/row.h"

namespace kvstore::quorum {

enum class ChangeKind : std::uint8_t { kPut, kDelete, kSetEnd, kAdd };

struct Change {
    ChangeKind kind = ChangeKind::kPut;
    ByteView value{};
    std::int64_t delta = 0;
    std::uint64_t end_ms = 0;  // of kPut and kSetEnd; 0: never
    bool is_span = false;      // `end_ms` counts from now
};

struct Changed {
    // kNotFound: no key to set an end on. kConflict: no end to take away. kInvalidArgument: no
    // integer to add to. kOutOfRange: the sum overflows. The row is as before then.
    Code code = Code::kOk;
    bool was_live = false;
    std::int64_t sum = 0;  // of kAdd
};

struct Writer {
    Stamp stamp;  // above all that the row has
    std::uint64_t now_ms = 0;
    std::uint64_t life = 0;  // for kAdd: no replica has a newer sum of this life than the row has
    bool may_be_behind = false;   // the row may lack acknowledged writes
    std::uint64_t missed_ms = 0;  // the replica may have missed a reset up to this date
};

// A replica adds no second share to a row that has this many.
inline constexpr std::size_t kSharesMax = 32;

Changed apply(const Change& change, const Writer& writer, Row& row);

struct Shown {
    Bytes value;
    Version version;
    std::uint64_t end_ms = 0;
};

// Nullopt: the key is absent, deleted or expired.
[[nodiscard]] std::optional<Shown> show(const Row& row, std::uint64_t now_ms);

}  // namespace kvstore::quorum

// HyperLogLog values in the format of Redis, so that they can move between the two and give the
// same counts.
//
//     offset  size  field
//          0     4  "HYLL"
//          4     1  0: dense, 1: sparse
//          5     3  unused
//          8     8  the cached count, little-endian; the highest bit says that it is stale
//         16        16,384 registers
//
// Dense registers have 6 bits each, from the lowest bit of a byte upwards. Sparse ones are runs:
//
//     00nnnnnn            n + 1 zeros
//     01nnnnnn nnnnnnnn   n + 1 zeros
//     1vvvvvnn            n + 1 registers of the value v + 1
//
// The low 14 bits of an element's MurmurHash64A choose its register. The register keeps the highest
// position, from 1, at which the lowest 1 was seen among the other bits.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>

#include "base/bytes.h"

namespace kvstore::redis {

// Sparse, with one run of zeros.
inline constexpr ByteView kEmptyHyperLogLog("HYLL\1\0\0\0\0\0\0\0\0\0\0\x80\x7f\xff", 18);

// Whether the header and the size are right. Only the runs of a sparse value can still be corrupt.
[[nodiscard]] bool is_hyperloglog(ByteView value);

// The registers of a union of values and elements.
class HyperLogLog {
public:
    static constexpr std::size_t kRegisterCount = 16'384;

    // Requires: is_hyperloglog(value). Returns: false if it is corrupt; a part is merged then.
    [[nodiscard]] bool merge(ByteView value);
    // Returns: whether a register has changed.
    bool add(ByteView element);

    [[nodiscard]] std::int64_t estimate() const;
    // It is sparse if that is short and no dense value was merged. Its cached count is stale.
    [[nodiscard]] Bytes encode() const;

private:
    std::array<std::uint8_t, kRegisterCount> registers_{};
    bool is_dense_ = false;
};

// What adding elements changes in a value.
struct HyperLogLogEdit {
    [[nodiscard]] Bytes applied_to(ByteView value) &&;

    Bytes bytes{};  // empty: no register changes
    // Where they overwrite a dense value. Nullopt: they are the whole new value.
    std::optional<std::size_t> offset{};
};

// Requires of these two: is_hyperloglog(value). Nullopt: it is corrupt.
[[nodiscard]] std::optional<std::int64_t> count_hyperloglog(ByteView value);
[[nodiscard]] std::optional<HyperLogLogEdit> edit_hyperloglog(ByteView value,
                                                              std::span<const ByteView> elements);

}  // namespace kvstore::redis

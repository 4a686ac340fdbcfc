// The four formats in which Redis packs many small elements into one string.
//
//     listpack  size (4), count (2), elements, 0xff. An element ends with its own size.
//     ziplist   size (4), offset of the last element (4), count (2), elements, 0xff. An element
//               starts with the size of the previous one.
//     intset    bytes of each integer (4), count (4), ascending integers
//     zipmap    count of pairs (1), pairs, 0xff. A value may be followed by unused bytes.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>

#include "base/bytes.h"
#include "base/coding.h"

namespace kvstore::rdb {

enum class Packing : std::uint8_t { kNone, kListpack, kZiplist, kIntset, kZipmap };

[[nodiscard]] std::string_view packing_name(Packing packing);

// A cursor over a packed string, which must outlive it. A copy continues independently.
class Packed {
public:
    // Has no elements.
    Packed() = default;

    // Checks the whole structure, so that reading elements cannot fail.
    [[nodiscard]] static std::optional<Packed> open(Packing packing, ByteView bytes);

    [[nodiscard]] std::size_t remaining() const { return remaining_; }

    // Returns: a view of the packed string, or of `digits` for an integer.
    // Requires: remaining() > 0.
    ByteView next_text(Bytes& digits);
    // Returns: nullopt if the element is not an integer, or none is left.
    std::optional<std::int64_t> next_integer();
    // Requires: remaining() >= count.
    void skip(std::size_t count);

private:
    struct Scalar {
        ByteView text{};
        std::optional<std::int64_t> integer{};  // replaces `text`
    };

    Scalar next();
    std::optional<Scalar> decode();
    std::optional<Scalar> decode_listpack();
    std::optional<Scalar> decode_ziplist();
    std::optional<Scalar> decode_intset();
    std::optional<Scalar> decode_zipmap();

    Packing packing_ = Packing::kNone;
    Decoder in_{ByteView()};
    std::size_t remaining_ = 0;
    std::size_t decoded_ = 0;
    std::size_t element_size_ = 0;       // intset: of each element; ziplist: of the previous one
    std::int64_t previous_integer_ = 0;  // intset
};

void put_listpack_text(Bytes& to, ByteView text);
void put_listpack_integer(Bytes& to, std::int64_t integer);
// Adds the header and the end marker to `count` encoded elements.
[[nodiscard]] Bytes make_listpack(ByteView elements, std::size_t count);

}  // namespace kvstore::rdb

#include "rdb/internal/packed.h"

#include <algorithm>
#include <array>
#include <bit>
#include <charconv>

#include "base/assert.h"
#include "base/parse.h"

namespace kvstore::rdb {
namespace {

constexpr std::uint8_t kEndMarker = 0xff;
constexpr std::size_t kUnknownCount = 0xffff;  // listpack and ziplist
constexpr std::uint8_t kLongSize = 0xfe;       // ziplist and zipmap: 4 bytes follow
constexpr std::size_t kListpackHeaderSize = 6;

// The first byte of a listpack element. Below kListpackText6 it is the integer itself.
constexpr std::uint8_t kListpackText6 = 0x80;
constexpr std::uint8_t kListpackInteger13 = 0xc0;
constexpr std::uint8_t kListpackText12 = 0xe0;
constexpr std::uint8_t kListpackText32 = 0xf0;
// The bytes of the integers that 0xf1 to 0xf4 announce.
constexpr std::array<std::size_t, 4> kListpackIntegerSizes{2, 3, 4, 8};

std::int64_t extend_sign(std::uint64_t value, std::size_t bits) {
    return static_cast<std::int64_t>(value << (64 - bits)) >> (64 - bits);
}

std::int64_t take_signed(Decoder& in, std::size_t size) {
    std::array<char, sizeof(std::uint64_t)> raw{};
    in.bytes(size).copy(raw.data(), size);
    return extend_sign(load_fixed<std::uint64_t>(raw.data()), size * 8);
}

// Returns: nullopt at the end marker, which cannot start an element.
std::optional<std::size_t> take_short_or_long_size(Decoder& in) {
    const auto first = in.fixed<std::uint8_t>();
    if (first == kEndMarker) {
        return std::nullopt;
    }
    return first == kLongSize ? in.fixed<std::uint32_t>() : first;
}

// The size at the end of a listpack element has 7 bits in each byte, the highest first. All bytes
// but the first have their top bit set.
std::size_t suffix_width(std::size_t size) {
    return (static_cast<std::size_t>(std::bit_width(size)) + 6) / 7;
}

// Redis 7.0 gives the sizes 2^14 - 1, 2^21 - 1 and 2^28 - 1 one more byte than they need. Redis 8.8
// and Valkey 9.1 do not. Each accepts only its own form.
bool has_padded_suffix(std::size_t size) {
    const std::size_t width = suffix_width(size);
    return width > 1 && suffix_width(size + 1) > width;
}

std::uint8_t suffix_byte(std::size_t size, std::size_t width, std::size_t index) {
    const std::size_t bits = (size >> (7 * (width - 1 - index))) & 0x7fU;
    return static_cast<std::uint8_t>(index == 0 ? bits : bits | 0x80U);
}

bool take_suffix(Decoder& in, std::size_t size) {
    const bool is_padded = in.rest().starts_with('\0') && has_padded_suffix(size);
    const std::size_t width = suffix_width(size) + (is_padded ? 1 : 0);
    for (std::size_t i = 0; i < width; ++i) {
        if (in.fixed<std::uint8_t>() != suffix_byte(size, width, i)) {
            return false;
        }
    }
    return true;
}

void put_suffix(Bytes& to, std::size_t size) {
    const std::size_t width = suffix_width(size) + (has_padded_suffix(size) ? 1 : 0);
    for (std::size_t i = 0; i < width; ++i) {
        put_fixed(to, suffix_byte(size, width, i));
    }
}

struct PackedHeader {
    std::optional<std::size_t> count;
    std::size_t integer_size = 0;  // intset
    std::size_t last_offset = 0;   // ziplist
};

std::optional<PackedHeader> take_header(Packing packing, Decoder& in, std::size_t size) {
    PackedHeader header;
    bool is_valid = true;
    if (packing == Packing::kIntset) {
        header.integer_size = in.fixed<std::uint32_t>();
        header.count = in.fixed<std::uint32_t>();
        is_valid = header.integer_size == 2 || header.integer_size == 4 || header.integer_size == 8;
    } else if (packing == Packing::kZipmap) {
        if (const std::size_t pairs = in.fixed<std::uint8_t>(); pairs < kLongSize) {
            header.count = 2 * pairs;
        }
    } else {
        is_valid = in.fixed<std::uint32_t>() == size;
        if (packing == Packing::kZiplist) {
            header.last_offset = in.fixed<std::uint32_t>();
        }
        if (const std::size_t count = in.fixed<std::uint16_t>(); count != kUnknownCount) {
            header.count = count;
        }
    }
    return is_valid && in.ok() ? std::optional(header) : std::nullopt;
}

}  // namespace

std::string_view packing_name(Packing packing) {
    constexpr std::array<std::string_view, 5> kNames{
        "string", "listpack", "ziplist", "intset", "zipmap"};
    return kNames[static_cast<std::size_t>(packing)];
}

std::optional<Packed> Packed::open(Packing packing, ByteView bytes) {
    const std::size_t size = bytes.size();
    if (packing != Packing::kIntset) {
        if (!bytes.ends_with(static_cast<char>(kEndMarker))) {
            return std::nullopt;
        }
        bytes.remove_suffix(1);
    }
    Packed start;
    start.packing_ = packing;
    start.in_ = Decoder(bytes);
    const std::optional<PackedHeader> header = take_header(packing, start.in_, size);
    if (!header) {
        return std::nullopt;
    }
    start.element_size_ = header->integer_size;

    Packed end = start;
    while (!end.in_.at_end()) {
        if (!end.decode() || !end.in_.ok()) {
            return std::nullopt;
        }
    }
    if (header->count.value_or(end.decoded_) != end.decoded_ ||
        (packing == Packing::kZiplist && header->last_offset != bytes.size() - end.element_size_)) {
        return std::nullopt;
    }
    start.remaining_ = end.decoded_;
    return start;
}

ByteView Packed::next_text(Bytes& digits) {
    const Scalar scalar = next();
    if (!scalar.integer) {
        return scalar.text;
    }
    std::array<char, 20> raw{};
    const char* const end = std::to_chars(raw.begin(), raw.end(), *scalar.integer).ptr;
    return digits.assign(raw.cbegin(), end);
}

std::optional<std::int64_t> Packed::next_integer() {
    if (remaining_ == 0) {
        return std::nullopt;
    }
    const Scalar scalar = next();
    return scalar.integer ? scalar.integer : parse_int64(scalar.text);
}

void Packed::skip(std::size_t count) {
    for (std::size_t i = 0; i < count; ++i) {
        next();
    }
}

Packed::Scalar Packed::next() {
    KVSTORE_ASSERT(remaining_ > 0);
    --remaining_;
    const std::optional<Scalar> scalar = decode();
    KVSTORE_ASSERT(scalar.has_value());
    return *scalar;
}

// The result is valid only if `in_` is still ok.
std::optional<Packed::Scalar> Packed::decode() {
    ++decoded_;
    switch (packing_) {
        case Packing::kListpack: return decode_listpack();
        case Packing::kZiplist: return decode_ziplist();
        case Packing::kIntset: return decode_intset();
        case Packing::kZipmap: return decode_zipmap();
        case Packing::kNone: break;
    }
    return std::nullopt;
}

std::optional<Packed::Scalar> Packed::decode_listpack() {
    const std::size_t before = in_.rest().size();
    const std::size_t first = in_.fixed<std::uint8_t>();
    Scalar scalar;
    if (first < kListpackText6) {
        scalar.integer = static_cast<std::int64_t>(first);
    } else if (first < kListpackInteger13) {
        scalar.text = in_.bytes(first - kListpackText6);
    } else if (first < kListpackText12) {
        scalar.integer = extend_sign((first << 8U) | in_.fixed<std::uint8_t>(), 13);
    } else if (first < kListpackText32) {
        scalar.text = in_.bytes(((first - kListpackText12) << 8U) | in_.fixed<std::uint8_t>());
    } else if (first == kListpackText32) {
        scalar.text = in_.bytes(in_.fixed<std::uint32_t>());
    } else if (first - kListpackText32 <= kListpackIntegerSizes.size()) {
        scalar.integer = take_signed(in_, kListpackIntegerSizes[first - kListpackText32 - 1]);
    } else {
        return std::nullopt;
    }
    return take_suffix(in_, before - in_.rest().size()) ? std::optional(scalar) : std::nullopt;
}

std::optional<Packed::Scalar> Packed::decode_ziplist() {
    const std::size_t before = in_.rest().size();
    if (take_short_or_long_size(in_) != element_size_) {
        return std::nullopt;
    }
    const std::size_t first = in_.fixed<std::uint8_t>();
    Scalar scalar;
    if (first < 0x40) {
        scalar.text = in_.bytes(first);
    } else if (first < 0x80) {
        scalar.text = in_.bytes(((first - 0x40) << 8U) | in_.fixed<std::uint8_t>());
    } else if (first < 0xc0) {
        scalar.text = in_.bytes(std::byteswap(in_.fixed<std::uint32_t>()));
    } else if (first >= 0xf1 && first <= 0xfd) {
        scalar.integer = static_cast<std::int64_t>(first - 0xf1);
    } else {
        switch (first) {
            case 0xfe: scalar.integer = take_signed(in_, 1); break;
            case 0xc0: scalar.integer = take_signed(in_, 2); break;
            case 0xf0: scalar.integer = take_signed(in_, 3); break;
            case 0xd0: scalar.integer = take_signed(in_, 4); break;
            case 0xe0: scalar.integer = take_signed(in_, 8); break;
            default: return std::nullopt;
        }
    }
    element_size_ = before - in_.rest().size();
    return scalar;
}

std::optional<Packed::Scalar> Packed::decode_intset() {
    const std::int64_t integer = take_signed(in_, element_size_);
    if (decoded_ > 1 && integer <= previous_integer_) {
        return std::nullopt;
    }
    previous_integer_ = integer;
    return Scalar{.integer = integer};
}

std::optional<Packed::Scalar> Packed::decode_zipmap() {
    const std::optional<std::size_t> size = take_short_or_long_size(in_);
    if (!size) {
        return std::nullopt;
    }
    const bool is_value = decoded_ % 2 == 0;
    const std::size_t unused = is_value ? in_.fixed<std::uint8_t>() : 0;
    const ByteView text = in_.bytes(*size);
    in_.bytes(unused);
    return Scalar{.text = text};
}

void put_listpack_text(Bytes& to, ByteView text) {
    const std::size_t before = to.size();
    if (text.size() < (1U << 6U)) {
        to.push_back(static_cast<char>(kListpackText6 | text.size()));
    } else if (text.size() < (1U << 12U)) {
        to.push_back(static_cast<char>(kListpackText12 | (text.size() >> 8U)));
        to.push_back(static_cast<char>(text.size() & 0xffU));
    } else {
        put_fixed(to, kListpackText32);
        put_fixed(to, static_cast<std::uint32_t>(text.size()));
    }
    to.append(text);
    put_suffix(to, to.size() - before);
}

void put_listpack_integer(Bytes& to, std::int64_t integer) {
    const std::size_t before = to.size();
    const auto bits = static_cast<std::uint64_t>(integer);
    if (bits < kListpackText6) {
        to.push_back(static_cast<char>(bits));
    } else {
        std::size_t form = 0;
        while (extend_sign(bits, 8 * kListpackIntegerSizes[form]) != integer) {
            ++form;
        }
        to.push_back(static_cast<char>(kListpackText32 + 1 + form));
        put_fixed(to, bits);
        to.resize(before + 1 + kListpackIntegerSizes[form]);
    }
    put_suffix(to, to.size() - before);
}

Bytes make_listpack(ByteView elements, std::size_t count) {
    Bytes listpack;
    put_fixed(listpack, static_cast<std::uint32_t>(kListpackHeaderSize + elements.size() + 1));
    put_fixed(listpack, static_cast<std::uint16_t>(std::min(count, kUnknownCount)));
    listpack.append(elements);
    put_fixed(listpack, kEndMarker);
    return listpack;
}

}  // namespace kvstore::rdb

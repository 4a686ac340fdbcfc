#include "query/values/ordered.h"

#include <bit>
#include <cmath>
#include <limits>

#include "base/assert.h"
#include "base/coding.h"

namespace kvstore::query {
namespace {

constexpr std::uint64_t kSignBit = 1ULL << 63U;
constexpr std::size_t kNumberSize = 11;
constexpr ByteView kEscapedZero("\0\xff", 2);
constexpr ByteView kTerminator("\0\x01", 2);

void put_number(Bytes& to, double floor, unsigned rest) {
    const auto bits = std::bit_cast<std::uint64_t>(floor == 0 ? 0.0 : floor);
    put_tag(to, Tag::kNumber);
    put_big_endian64(to, (bits & kSignBit) != 0 ? ~bits : bits | kSignBit);
    to += static_cast<char>(rest >> 8U);
    to += static_cast<char>(rest & 0xffU);
}

double floor_of(ByteView number) {
    const std::uint64_t bits = load_big_endian64(&number[1]);
    return std::bit_cast<double>((bits & kSignBit) != 0 ? bits & ~kSignBit : ~bits);
}

std::optional<std::size_t> size_of_string(ByteView ordered) {
    for (std::size_t at = ordered.find('\0'); at != ByteView::npos;
         at = ordered.find('\0', at + 2)) {
        if (ordered.substr(at, 2) != kEscapedZero) {
            return ordered.substr(at, 2) == kTerminator ? std::optional(at + 2) : std::nullopt;
        }
    }
    return std::nullopt;
}

std::optional<std::size_t> size_within(ByteView ordered, std::size_t levels) {
    const Tag tag = tag_of(ordered);
    switch (tag) {
        case Tag::kNull: return 1;
        case Tag::kBool: return ordered.size() >= 2 ? std::optional<std::size_t>(2) : std::nullopt;
        case Tag::kNumber:
            return ordered.size() >= kNumberSize && std::isfinite(floor_of(ordered))
                       ? std::optional(kNumberSize)
                       : std::nullopt;
        case Tag::kString: return size_of_string(ordered);
        case Tag::kArray:
        case Tag::kObject: break;
        default: return std::nullopt;
    }
    bool wants_name = tag == Tag::kObject;
    for (std::size_t size = 1; levels > 0 && size < ordered.size();) {
        const ByteView rest = ordered.substr(size);
        if (tag_of(rest) == Tag::kEnd && (wants_name || tag == Tag::kArray)) {
            return size + 1;
        }
        const std::optional<std::size_t> part = size_within(rest, levels - 1);
        if (!part || (wants_name && tag_of(rest) != Tag::kString)) {
            break;
        }
        size += *part;
        wants_name = tag == Tag::kObject && !wants_name;
    }
    return std::nullopt;
}

void append_container(std::string& to, ByteView ordered) {
    const bool is_object = tag_of(ordered) == Tag::kObject;
    to += is_object ? '{' : '[';
    ordered.remove_prefix(1);
    for (std::size_t count = 0; tag_of(ordered) != Tag::kEnd; ++count) {
        if (count > 0) {
            to += is_object && count % 2 == 1 ? ':' : ',';
        }
        const std::size_t size = size_of_first(ordered).value_or(0);
        KVSTORE_ASSERT(size > 0);
        append_as_json(to, ordered.substr(0, size));
        ordered.remove_prefix(size);
    }
    to += is_object ? '}' : ']';
}

}  // namespace

void put_bool(Bytes& to, bool value) {
    put_tag(to, Tag::kBool);
    to += value ? '\1' : '\0';
}

void put_integer(Bytes& to, Int128 number) {
    constexpr Int128 kExactMax = Int128{1} << 53U;
    if (number >= -kExactMax && number <= kExactMax) {
        put_number(to, static_cast<double>(static_cast<std::int64_t>(number)), 0);
        return;
    }
    auto floor = static_cast<double>(number);
    if (static_cast<Int128>(floor) > number) {
        floor = std::nextafter(floor, -std::numeric_limits<double>::infinity());
    }
    const Int128 rest = number - static_cast<Int128>(floor);
    KVSTORE_ASSERT(rest <= 0xffff);
    put_number(to, floor, static_cast<unsigned>(rest));
}

void put_double(Bytes& to, double number) {
    put_number(to, number, 0);
}

void put_string(Bytes& to, ByteView text) {
    put_tag(to, Tag::kString);
    for (std::size_t zero = text.find('\0'); zero != ByteView::npos; zero = text.find('\0')) {
        to.append(text.substr(0, zero)).append(kEscapedZero);
        text.remove_prefix(zero + 1);
    }
    to.append(text).append(kTerminator);
}

void put_json(Bytes& to, Json value) {
    switch (value.type()) {
        case Json::Type::kNull: put_tag(to, Tag::kNull); break;
        case Json::Type::kBool: put_bool(to, value.as_bool()); break;
        case Json::Type::kInteger: put_integer(to, value.as_integer()); break;
        case Json::Type::kDouble: put_double(to, value.as_double()); break;
        case Json::Type::kString: put_string(to, value.as_string()); break;
        case Json::Type::kArray:
            put_tag(to, Tag::kArray);
            for (const Json item : value.items()) {
                put_json(to, item);
            }
            put_tag(to, Tag::kEnd);
            break;
        case Json::Type::kObject:
            put_tag(to, Tag::kObject);
            for (const JsonMember& member : distinct_members(value)) {
                put_string(to, member.name);
                put_json(to, member.value);
            }
            put_tag(to, Tag::kEnd);
            break;
    }
}

Bytes null_value() {
    return Bytes(1, static_cast<char>(Tag::kNull));
}

Bytes integer_value(Int128 number) {
    Bytes value;
    put_integer(value, number);
    return value;
}

Bytes text_value(ByteView text) {
    Bytes value;
    put_string(value, text);
    return value;
}

Bytes string_of(ByteView ordered) {
    ByteView rest = without_terminator(ordered).substr(1);
    Bytes text;
    for (std::size_t zero = rest.find('\0'); zero != ByteView::npos; zero = rest.find('\0')) {
        text += rest.substr(0, zero + 1);
        rest.remove_prefix(zero + 2);
    }
    return text += rest;
}

Number number_of(ByteView ordered) {
    const double floor = floor_of(ordered);
    if (floor != std::trunc(floor) || floor < -0x1p63 || floor >= 0x1p64) {
        return {.integer = std::nullopt, .real = floor};
    }
    const unsigned rest = (static_cast<unsigned char>(ordered[kNumberSize - 2]) * 256U) +
                          static_cast<unsigned char>(ordered[kNumberSize - 1]);
    return {.integer = static_cast<Int128>(floor) + rest};
}

std::optional<std::size_t> size_of_first(ByteView ordered) {
    // The parser does not count an empty array or object as a level.
    return size_within(ordered, kJsonDepthMax + 1);
}

void append_as_json(std::string& to, ByteView ordered) {
    switch (tag_of(ordered)) {
        case Tag::kBool: to += ordered[1] != '\0' ? "true" : "false"; break;
        case Tag::kNumber:
            if (const Number number = number_of(ordered); number.integer) {
                append_json_integer(to, *number.integer);
            } else {
                append_json_double(to, number.real);
            }
            break;
        case Tag::kString: append_json_string(to, string_of(ordered)); break;
        case Tag::kArray:
        case Tag::kObject: append_container(to, ordered); break;
        default: to += "null"; break;
    }
}

void invert(Bytes& bytes, std::size_t from) {
    for (std::size_t at = from; at < bytes.size(); ++at) {
        bytes[at] = static_cast<char>(~static_cast<unsigned char>(bytes[at]));
    }
}

}  // namespace kvstore::query

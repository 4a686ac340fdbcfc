// Structs as bytes, for formats that are just their fields in order.
//
// Numbers, enums, ids and durations are varints (signed ones zigzag). Texts, lists and optionals
// stand behind their length. A struct lists its fields for both directions:
//
//     template <> struct Fields<Point> {
//         static auto of(auto& it) { return field_list(it.x, it.y); }
//     };
//
// or by a static member `fields` of the same form. Adding a field changes the format.
#pragma once

#include <cstdint>
#include <string>
#include <type_traits>
#include <utility>

#include "base/bytes.h"
#include "base/coding.h"
#include "base/status.h"

namespace kvstore {

template <typename T>
struct Fields {
    static auto of(auto& it) { return T::fields(it); }
};

template <typename T>
void put_field(Bytes& to, const T& field) {
    if constexpr (std::is_same_v<T, std::int64_t>) {
        put_varint(to, zigzag_encode(field));
    } else if constexpr (std::is_integral_v<T> || std::is_enum_v<T>) {
        put_varint(to, static_cast<std::uint64_t>(field));
    } else if constexpr (std::is_same_v<T, Bytes>) {
        put_length_prefixed(to, field);
    } else if constexpr (std::is_same_v<T, Status>) {
        put_field(to, field.code());
        put_length_prefixed(to, field.message());
    } else if constexpr (requires { field.has_value(); }) {
        put_field(to, field.has_value());
        if (field.has_value()) {
            put_field(to, *field);
        }
    } else if constexpr (requires { field.value(); }) {
        put_field(to, field.value());
    } else if constexpr (requires { typename T::period; }) {
        put_field(to, field.count());
    } else if constexpr (requires { field.begin(); }) {
        put_varint(to, field.size());
        for (const auto& item : field) {
            put_field(to, item);
        }
    } else {
        Fields<T>::of(field)(to);
    }
}

// Enums are not checked. A count that is too high ends with the bytes.
template <typename T>
void take_field(Decoder& from, T& field) {
    if constexpr (std::is_same_v<T, std::int64_t>) {
        field = zigzag_decode(from.varint());
    } else if constexpr (std::is_integral_v<T> || std::is_enum_v<T>) {
        field = static_cast<T>(from.varint());
    } else if constexpr (std::is_same_v<T, Bytes>) {
        field = from.length_prefixed();
    } else if constexpr (std::is_same_v<T, Status>) {
        const auto code = static_cast<Code>(from.varint());
        const ByteView message = from.length_prefixed();
        field = code == Code::kOk ? Status() : Status(code, std::string(message));
    } else if constexpr (requires { field.has_value(); }) {
        if (from.varint() != 0) {
            take_field(from, field.emplace());
        }
    } else if constexpr (requires { field.value(); }) {
        field = T(static_cast<T::value_type>(from.varint()));
    } else if constexpr (requires { typename T::period; }) {
        field = T(zigzag_decode(from.varint()));
    } else if constexpr (requires { field.begin(); }) {
        for (std::uint64_t left = from.varint(); left > 0 && from.ok(); --left) {
            take_field(from, field.emplace_back());
        }
    } else {
        Fields<T>::of(field)(from);
    }
}

void put_fields(Bytes& to, const auto&... fields) {
    (put_field(to, fields), ...);
}

void take_fields(Decoder& from, auto&... fields) {
    (take_field(from, fields), ...);
}

// Returns a function that writes the fields to Bytes, or reads them from a Decoder. A std::tuple
// would instantiate several classes for each field, which is slow to compile.
template <typename... T>
auto field_list(T&... fields) {
    return [&]<typename Stream>([[maybe_unused]] Stream& stream) {
        if constexpr (std::is_same_v<Stream, Decoder>) {
            (take_field(stream, fields), ...);
        } else {
            (put_field(stream, fields), ...);
        }
    };
}

// As field_list(), with two enums in the first number. It extends a format that had only `low`:
// while `high` is 0, the bytes are the same. Requires: both are below 16.
template <typename Low, typename High, typename... T>
auto packed_field_list(Low& low, High& high, T&... fields) {
    return [&](auto& stream) {
        unsigned packed = static_cast<unsigned>(low) | (static_cast<unsigned>(high) << 4U);
        field_list(packed, fields...)(stream);
        if constexpr (!std::is_const_v<Low>) {
            low = static_cast<Low>(packed & 15U);
            high = static_cast<High>(packed >> 4U);
        }
    };
}

// Extends the format `released`, a result of field_list(), at its end. While all `added` fields are
// zero or empty, the bytes are the same. Requires: the struct is not a field of another one.
template <typename Released, typename... T>
auto extended_field_list(Released released, T&... added) {
    return [released, &added...]<typename Stream>(Stream& stream) {
        released(stream);
        if constexpr (std::is_same_v<Stream, Decoder>) {
            if (!stream.at_end()) {
                field_list(added...)(stream);
            }
        } else {
            const std::size_t end = stream.size();
            field_list(added...)(stream);
            if (stream.find_first_not_of('\0', end) == Bytes::npos) {
                stream.resize(end);
            }
        }
    };
}

template <typename First, typename Second>
struct Fields<std::pair<First, Second>> {
    static auto of(auto& it) { return field_list(it.first, it.second); }
};

template <typename T>
[[nodiscard]] Bytes encode_fields(const T& value) {
    Bytes bytes;
    put_field(bytes, value);
    return bytes;
}

// Errors: kCorruption that names `what`.
template <typename T>
Result<T> decode_fields(ByteView bytes, std::string_view what) {
    Decoder from(bytes);
    T value{};
    take_field(from, value);
    if (!from.at_end()) {
        return Status(Code::kCorruption, std::string(what) + " is unreadable");
    }
    return value;
}

}  // namespace kvstore

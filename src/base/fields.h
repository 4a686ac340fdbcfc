// Structs as bytes, for formats that are just their fields in order.
//
// Numbers, enums, ids and durations are varints (signed ones zigzag). Texts, lists and optionals
// stand behind their length. A struct lists its fields for both directions:
//
//     template <> struct Fields<Point> { static auto of(auto& it) { return std::tie(it.x, it.y); } };
//
// or by a static member `fields` of the same form. Adding a field changes the format.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <tuple>
#include <type_traits>
#include <vector>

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
        std::apply([&to](const auto&... each) { (put_field(to, each), ...); },
                   Fields<T>::of(field));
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
        std::apply([&from](auto&... each) { (take_field(from, each), ...); }, Fields<T>::of(field));
    }
}

template <typename First, typename Second>
struct Fields<std::pair<First, Second>> {
    static auto of(auto& it) { return std::tie(it.first, it.second); }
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

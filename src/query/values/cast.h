// Conversions of one value to another type, as in `cast(price as number)`.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "base/bytes.h"

namespace kvstore::query {

enum class Cast : std::uint8_t { kNone, kNumber, kInteger, kText, kBoolean };

inline constexpr std::string_view kCastChoices = "number, integer, text or boolean";

// Takes a name in lower case, or one of its synonyms in SQL.
[[nodiscard]] std::optional<Cast> find_cast(std::string_view name);
[[nodiscard]] std::string_view cast_name(Cast cast);

// Converts one value in the form of ordered.h, and appends it. Null stands for a failed conversion.
void put_cast(Bytes& to, ByteView ordered, Cast cast);
// The content of a string, or the JSON text of any other value.
[[nodiscard]] std::string as_text(ByteView ordered);
// Whether a cast of this text to a number succeeds.
[[nodiscard]] bool is_number_text(std::string_view text);

}  // namespace kvstore::query

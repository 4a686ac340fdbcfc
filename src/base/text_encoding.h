// Text as editors and spreadsheets save it: byte-order marks and UTF-16 become plain UTF-8, and
// lines end with a newline.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>

#include "base/bytes.h"

namespace kvstore {

enum class TextEncoding : std::uint8_t { kUtf8, kUtf16Little, kUtf16Big };

struct TextStart {
    TextEncoding encoding = TextEncoding::kUtf8;
    std::size_t mark_size = 0;  // of the byte-order mark, which is no text
};

// The encoding by a text's first bytes; four are enough. UTF-16 without a mark is known by the NULs
// beside its first letters.
[[nodiscard]] TextStart look_at_start(ByteView first) noexcept;

// Appends UTF-16 as UTF-8. Returns: how many bytes were taken; a character that has not come whole
// stays. Nullopt: no UTF-16.
[[nodiscard]] std::optional<std::size_t> append_as_utf8(Bytes& to,
                                                        ByteView utf16,
                                                        TextEncoding encoding);

// Whether the lines of a text that begins so end with a carriage return alone.
[[nodiscard]] bool ends_lines_with_returns(ByteView beginning) noexcept;

// A whole text as UTF-8, without its mark, and with newlines where lines end with returns alone.
// Nullopt: UTF-16 that is damaged or cut off.
[[nodiscard]] std::optional<Bytes> to_plain_text(ByteView text);

}  // namespace kvstore

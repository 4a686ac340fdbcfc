#include "base/text_encoding.h"

#include <algorithm>
#include <iterator>

#include <boost/locale/utf.hpp>

namespace kvstore {
namespace {

namespace utf = boost::locale::utf;

char16_t unit_at(ByteView text, std::size_t at, TextEncoding encoding) {
    const unsigned first = static_cast<unsigned char>(text[at]);
    const unsigned second = static_cast<unsigned char>(text[at + 1]);
    return static_cast<char16_t>(encoding == TextEncoding::kUtf16Little ? first | (second << 8U)
                                                                        : second | (first << 8U));
}

}  // namespace

TextStart look_at_start(ByteView first) noexcept {
    if (first.starts_with("\xef\xbb\xbf")) {
        return {.encoding = TextEncoding::kUtf8, .mark_size = 3};
    }
    if (first.starts_with("\xff\xfe")) {
        return {.encoding = TextEncoding::kUtf16Little, .mark_size = 2};
    }
    if (first.starts_with("\xfe\xff")) {
        return {.encoding = TextEncoding::kUtf16Big, .mark_size = 2};
    }
    if (first.size() >= 4) {
        const auto is_nul = [first](std::size_t at) {
            return first[at] == '\0';
        };
        if (!is_nul(0) && is_nul(1) && !is_nul(2) && is_nul(3)) {
            return {.encoding = TextEncoding::kUtf16Little, .mark_size = 0};
        }
        if (is_nul(0) && !is_nul(1) && is_nul(2) && !is_nul(3)) {
            return {.encoding = TextEncoding::kUtf16Big, .mark_size = 0};
        }
    }
    return {};
}

std::optional<std::size_t> append_as_utf8(Bytes& to, ByteView utf16, TextEncoding encoding) {
    std::u16string units(utf16.size() / 2, u'\0');
    for (std::size_t i = 0; i < units.size(); ++i) {
        units[i] = unit_at(utf16, 2 * i, encoding);
    }
    const char16_t* at = units.data();
    const char16_t* const end = at + units.size();
    while (at != end) {
        const char16_t* next = at;
        const utf::code_point point = utf::utf_traits<char16_t>::decode(next, end);
        if (point == utf::incomplete) {
            break;
        }
        if (point == utf::illegal) {
            return std::nullopt;
        }
        utf::utf_traits<char>::encode(point, std::back_inserter(to));
        at = next;
    }
    return 2 * static_cast<std::size_t>(at - units.data());
}

bool ends_lines_with_returns(ByteView beginning) noexcept {
    // A return at the end may be half of a line's end that has not come whole.
    return !beginning.contains('\n') && beginning.find('\r') + 1 < beginning.size();
}

std::optional<Bytes> to_plain_text(ByteView text) {
    const TextStart start = look_at_start(text);
    text.remove_prefix(start.mark_size);
    Bytes plain;
    if (start.encoding == TextEncoding::kUtf8) {
        plain = text;
    } else if (append_as_utf8(plain, text, start.encoding) != text.size()) {
        return std::nullopt;
    }
    if (ends_lines_with_returns(plain)) {
        std::ranges::replace(plain, '\r', '\n');
    }
    return plain;
}

}  // namespace kvstore

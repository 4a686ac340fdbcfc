#include "text.h"

#include <algorithm>
#include <array>
#include <bit>
#include <cstdint>
#include <cstdlib>

#include <openssl/evp.h>

namespace kvstore::detail {

std::optional<std::string_view> cut(std::string_view& text, char mark) {
    const std::size_t at = text.find(mark);
    if (at == std::string_view::npos) {
        return std::nullopt;
    }
    const std::string_view rest = text.substr(at + 1);
    text = text.substr(0, at);
    return rest;
}

std::vector<std::string_view> split(std::string_view text, char mark) {
    std::vector<std::string_view> parts;
    for (std::optional rest = text; rest && !text.empty();) {
        rest = cut(parts.emplace_back(*rest), mark);
    }
    return parts;
}

std::optional<std::string> percent_decoded(std::string_view text) {
    std::string decoded;
    while (const auto rest = cut(text, '%')) {
        const auto byte = parse_number<std::uint8_t>(rest->substr(0, 2), 16);
        if (!byte || rest->size() < 2) {
            return std::nullopt;
        }
        decoded.append(text).push_back(static_cast<char>(*byte));
        text = rest->substr(2);
    }
    return decoded.append(text);
}

bool is_utf8(std::string_view text) {
    // By the length of a sequence, the smallest code point that needs it.
    constexpr std::array<std::uint32_t, 5> kSmallest{0, 0, 0x80, 0x800, 0x10000};
    while (!text.empty()) {
        const auto first = static_cast<unsigned char>(text[0]);
        const auto length = static_cast<std::size_t>(std::countl_one(first));  // 0: ASCII
        if (length == 1 || length > 4 || length > text.size()) {
            return false;
        }
        std::uint32_t point = first & (0x7fU >> length);
        for (std::size_t i = 1; i < length; ++i) {
            const auto byte = static_cast<unsigned char>(text[i]);
            if (byte >> 6U != 2) {
                return false;
            }
            point = point << 6U | (byte & 0x3fU);
        }
        if (point < kSmallest[length] || point > 0x10ffff || (point >= 0xd800 && point < 0xe000)) {
            return false;
        }
        text.remove_prefix(std::max<std::size_t>(length, 1));
    }
    return true;
}

std::string to_base64(std::string_view bytes) {
    std::string text((bytes.size() + 2) / 3 * 4, '\0');
    EVP_EncodeBlock(reinterpret_cast<unsigned char*>(text.data()),
                    reinterpret_cast<const unsigned char*>(bytes.data()),
                    static_cast<int>(bytes.size()));
    return text;
}

std::string from_base64(std::string text) {
    const std::size_t digits = std::min(text.find('='), text.size());
    text.resize((digits + 3) / 4 * 4, '=');
    std::string bytes(text.size(), '\0');
    const int size = EVP_DecodeBlock(reinterpret_cast<unsigned char*>(bytes.data()),
                                     reinterpret_cast<const unsigned char*>(text.data()),
                                     static_cast<int>(text.size()));
    bytes.resize(size < 0 ? 0 : digits * 3 / 4);
    return bytes;
}

std::string variable(const char* name) {
    const char* value = std::getenv(name);
    return value != nullptr ? value : "";
}

}  // namespace kvstore::detail

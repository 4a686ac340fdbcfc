#include "base/json_escape.h"

#include <cstddef>
#include <cstdint>
#include <cstring>

namespace kvstore {
namespace {

unsigned byte_at(std::string_view text, std::size_t at) noexcept {
    return at < text.size() ? static_cast<unsigned char>(text[at]) : 0U;
}

bool is_continuation(unsigned byte) noexcept {
    return (byte & 0xc0U) == 0x80U;
}

// The length of the well-formed sequence at `at` (Unicode 15, table 3-7), or 0.
std::size_t sequence_length(std::string_view text, std::size_t at) noexcept {
    const unsigned first = byte_at(text, at);
    const unsigned second = byte_at(text, at + 1);
    if (first < 0x80) {
        return 1;
    }
    if (first >= 0xc2 && first <= 0xdf) {
        return is_continuation(second) ? 2 : 0;
    }
    const bool third_ok = is_continuation(byte_at(text, at + 2));
    if (first >= 0xe0 && first <= 0xef) {
        const unsigned low = first == 0xe0 ? 0xa0 : 0x80;
        const unsigned high = first == 0xed ? 0x9f : 0xbf;
        return second >= low && second <= high && third_ok ? 3 : 0;
    }
    if (first >= 0xf0 && first <= 0xf4) {
        const unsigned low = first == 0xf0 ? 0x90 : 0x80;
        const unsigned high = first == 0xf4 ? 0x8f : 0xbf;
        const bool fourth_ok = is_continuation(byte_at(text, at + 3));
        return second >= low && second <= high && third_ok && fourth_ok ? 4 : 0;
    }
    return 0;
}

// The following tests look at eight bytes at once.
constexpr std::uint64_t kOnes = 0x0101010101010101U;
constexpr std::uint64_t kHighBits = kOnes * 0x80U;

bool is_ascii_word(std::uint64_t word) noexcept {
    return (word & kHighBits) == 0;
}

// Each term sets the high bit of some byte if an ASCII word has one that needs an escape.
bool is_plain_word(std::uint64_t word) noexcept {
    const std::uint64_t below_space = word - (kOnes * ' ');
    const std::uint64_t del = word + kOnes;
    const std::uint64_t quote = (word ^ (kOnes * '"')) - kOnes;
    const std::uint64_t backslash = (word ^ (kOnes * '\\')) - kOnes;
    return is_ascii_word(word | below_space | del | quote | backslash);
}

// Returns: the start of the first word from `at` on that fails the test, or is incomplete.
template <bool (*Test)(std::uint64_t)>
std::size_t skip_words(std::string_view text, std::size_t at) noexcept {
    for (std::uint64_t word = 0; text.size() - at >= sizeof(word); at += sizeof(word)) {
        std::memcpy(&word, &text[at], sizeof(word));
        if (!Test(word)) {
            break;
        }
    }
    return at;
}

bool is_plain_ascii(unsigned byte) noexcept {
    return byte >= 0x20 && byte < 0x7f && byte != '"' && byte != '\\';
}

void append_code_point(std::string& to, unsigned number) {
    constexpr std::string_view kHex = "0123456789abcdef";
    to += "\\u";
    for (const unsigned shift : {12U, 8U, 4U, 0U}) {
        to += kHex[(number >> shift) & 0xfU];
    }
}

void append_escaped_ascii(std::string& to, char c) {
    switch (c) {
        case '"': to += "\\\""; return;
        case '\\': to += "\\\\"; return;
        case '\n': to += "\\n"; return;
        case '\r': to += "\\r"; return;
        case '\t': to += "\\t"; return;
        default: append_code_point(to, static_cast<unsigned char>(c)); return;
    }
}

// JSON allows C1 controls, line separators and bidirectional overrides, but a terminal that shows a
// log would act on them.
void append_escaped_sequence(std::string& to, std::string_view sequence) {
    unsigned number = byte_at(sequence, 0) & (0x7fU >> sequence.size());
    for (std::size_t at = 1; at < sequence.size(); ++at) {
        number = (number << 6U) | (byte_at(sequence, at) & 0x3fU);
    }
    if (number <= 0x9f || (number >= 0x2028 && number <= 0x202e) ||
        (number >= 0x2066 && number <= 0x2069)) {
        append_code_point(to, number);
    } else {
        to += sequence;
    }
}

}  // namespace

void append_json_escaped(std::string& to, std::string_view text) {
    for (std::size_t at = 0; at < text.size();) {
        std::size_t end = skip_words<is_plain_word>(text, at);
        while (is_plain_ascii(byte_at(text, end))) {
            ++end;
        }
        if (end > at) {
            to += text.substr(at, end - at);
            at = end;
            continue;
        }
        const std::size_t length = sequence_length(text, at);
        if (length == 1) {
            append_escaped_ascii(to, text[at]);
        } else if (length == 0) {
            to += "\xef\xbf\xbd";
        } else {
            append_escaped_sequence(to, text.substr(at, length));
        }
        at += length == 0 ? 1 : length;
    }
}

bool is_utf8(std::string_view text) noexcept {
    for (std::size_t at = 0; at < text.size();) {
        const std::size_t length = sequence_length(text, at);
        if (length == 0) {
            return false;
        }
        at = skip_words<is_ascii_word>(text, at + length);
    }
    return true;
}

}  // namespace kvstore

#include "cli/terminal/shown_text.h"

#include <cstddef>
#include <cstdint>

#include <boost/json/serialize.hpp>

#include "base/json_escape.h"
#include "base/text/ascii.h"

namespace kvstore::cli {
namespace {

constexpr std::uint32_t kNoCharacter = 0;

struct Glyph {
    ByteView bytes;
    std::uint32_t number;  // kNoCharacter for a byte that is no UTF-8
};

Glyph take_glyph(ByteView& text) {
    const auto first = static_cast<unsigned char>(text.front());
    const std::size_t size = first < 0xc0 ? 1 : first < 0xe0 ? 2 : first < 0xf0 ? 3 : 4;
    Glyph glyph{.bytes = text.substr(0, 1), .number = first < 0x80 ? first : kNoCharacter};
    if (size > 1 && is_utf8(text.substr(0, size))) {
        glyph = {.bytes = text.substr(0, size), .number = first & (0x7fU >> size)};
        for (const char c : glyph.bytes.substr(1)) {
            glyph.number = (glyph.number << 6U) | (static_cast<unsigned char>(c) & 0x3fU);
        }
    }
    text.remove_prefix(glyph.bytes.size());
    return glyph;
}

// Control characters, line separators and bidirectional overrides: those that a log line
// escapes as well.
bool is_control(const Glyph& glyph) {
    if (glyph.number < 0x80) {
        return glyph.number < 0x20 || glyph.number == 0x7f;
    }
    std::string escaped;
    append_json_escaped(escaped, glyph.bytes);
    return escaped != glyph.bytes;
}

std::string escape_of_byte(char c) {
    switch (c) {
        case '\n': return "\\n";
        case '\t': return "\\t";
        case '\r': return "\\r";
        default: return "\\x" + hex_text(std::string(1, c));
    }
}

}  // namespace

std::string shown_text(ByteView bytes) {
    bool needs_quotes = bytes.starts_with('"');
    std::string text = "\"";
    for (ByteView rest = bytes; !rest.empty();) {
        const Glyph glyph = take_glyph(rest);
        if (!is_control(glyph)) {
            text += glyph.number == '"' || glyph.number == '\\' ? "\\" : "";
            text += glyph.bytes;
            continue;
        }
        needs_quotes = true;
        for (const char c : glyph.bytes) {
            text += escape_of_byte(c);
        }
    }
    return needs_quotes ? text + "\"" : std::string(bytes);
}

std::string terminal_text(ByteView text) {
    std::string shown;
    while (!text.empty()) {
        const bool is_line_end = text.starts_with('\n') || text.starts_with("\r\n");
        const Glyph glyph = take_glyph(text);
        if (!is_control(glyph) || is_line_end || glyph.number == '\t') {
            shown += glyph.bytes;
        } else if (glyph.number == kNoCharacter) {
            shown += escape_of_byte(glyph.bytes.front());
        } else {
            const Bytes unit{static_cast<char>(glyph.number >> 8U),
                             static_cast<char>(glyph.number)};
            shown += "\\u" + hex_text(unit);
        }
    }
    return shown;
}

std::string json_line(const boost::json::object& object) {
    return terminal_text(boost::json::serialize(object)) + "\n";
}

}  // namespace kvstore::cli

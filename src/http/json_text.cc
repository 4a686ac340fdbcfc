#include "http/json_text.h"

#include <array>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <string>

#include <boost/json/object.hpp>
#include <boost/json/serialize.hpp>

#include "base/coding.h"
#include "base/json_escape.h"
#include "base/parse.h"

namespace kvstore::http {
namespace {

// Returns: how many of the first bytes need no escape. A signed `Byte` also stops at the first byte
// that is not ASCII.
template <typename Byte>
std::size_t count_unescaped(ByteView text) {
    using Block [[gnu::vector_size(16)]] = Byte;
    constexpr std::size_t kBlock = sizeof(Block);
    const auto stops_at = [text](std::size_t at) {
        const auto block = load_fixed<Block>(text.data() + at);
        return (block < ' ') | (block == '"') | (block == '\\');
    };
    const auto has_any = [](auto stops) {
        const auto halves = std::bit_cast<std::array<std::uint64_t, 2>>(stops);
        return (halves[0] | halves[1]) != 0;
    };
    std::size_t at = 0;
    while (text.size() - at >= kBlock && !has_any(stops_at(at))) {
        at += kBlock;
        while (text.size() - at >= 4 * kBlock &&
               !has_any(stops_at(at) | stops_at(at + kBlock) | stops_at(at + (2 * kBlock)) |
                        stops_at(at + (3 * kBlock)))) {
            at += 4 * kBlock;
        }
    }
    while (at < text.size() && static_cast<Byte>(text[at]) >= ' ' && text[at] != '"' &&
           text[at] != '\\') {
        ++at;
    }
    return at;
}

void append_escape(BufferedAppender& to, unsigned char byte) {
    constexpr std::string_view kDigits = "0123456789abcdef";
    switch (byte) {
        case '"': to.append(R"(\")"); return;
        case '\\': to.append(R"(\\)"); return;
        case '\b': to.append(R"(\b)"); return;
        case '\f': to.append(R"(\f)"); return;
        case '\n': to.append(R"(\n)"); return;
        case '\r': to.append(R"(\r)"); return;
        case '\t': to.append(R"(\t)"); return;
        default:
            to.append("\\u00");
            to.append(kDigits.substr(byte >> 4U, 1));
            to.append(kDigits.substr(byte & 15U, 1));
    }
}

void append_with_escapes(BufferedAppender& to, ByteView text) {
    while (!text.empty()) {
        const std::size_t count = count_unescaped<unsigned char>(text);
        to.append(text.substr(0, count));
        if (count == text.size()) {
            return;
        }
        append_escape(to, static_cast<unsigned char>(text[count]));
        text.remove_prefix(count + 1);
    }
}

}  // namespace

void append_bytes_member(BufferedAppender& to, std::string_view name, ByteView bytes) {
    const std::size_t plain_count = count_unescaped<signed char>(bytes);
    const ByteView rest = bytes.substr(plain_count);
    to.append("\"");
    to.append(name);
    if (rest.empty() || is_utf8(rest)) {
        to.append(R"(":")");
        to.append(bytes.substr(0, plain_count));
        append_with_escapes(to, rest);
    } else {
        to.append(R"(_base64":")");
        to.append(base64_encode(bytes));
    }
    to.append("\"");
}

void append_members(BufferedAppender& to, const boost::json::object& members) {
    if (!members.empty()) {
        std::string text = boost::json::serialize(members);
        text.back() = ',';
        to.append(std::string_view(text).substr(1));
    }
}

}  // namespace kvstore::http

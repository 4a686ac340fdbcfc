#include "http/internal/call_framing.h"

#include <algorithm>
#include <chrono>

#include "base/clean_text.h"
#include "base/coding.h"
#include "base/parse.h"
#include "http/message.h"

namespace kvstore::http::internal {
namespace {

std::optional<Duration> unit_of(char letter) {
    switch (letter) {
        case 'H': return std::chrono::hours(1);
        case 'M': return std::chrono::minutes(1);
        case 'S': return std::chrono::seconds(1);
        case 'm': return std::chrono::milliseconds(1);
        case 'u': return std::chrono::microseconds(1);
        case 'n': return std::chrono::nanoseconds(1);
        default: return std::nullopt;
    }
}

}  // namespace

std::optional<MessagePrefix> parse_prefix(ByteView bytes) {
    if (bytes.size() < kPrefixSize) {
        return std::nullopt;
    }
    return MessagePrefix{.form = static_cast<MessagePrefix::Form>(bytes.front()),
                         .size = load_big_endian32(&bytes[1])};
}

void append_prefix(Bytes& to, MessagePrefix prefix) {
    to.push_back(static_cast<char>(prefix.form));
    put_big_endian32(to, static_cast<std::uint32_t>(prefix.size));
}

void append_message(Bytes& to, MessagePrefix::Form form, ByteView message) {
    append_prefix(to, {.form = form, .size = message.size()});
    to.append(message);
}

std::optional<Duration> parse_call_timeout(std::string_view text) {
    constexpr Duration kYear = std::chrono::hours(365 * 24);
    if (text.empty()) {
        return std::nullopt;
    }
    const std::optional<Duration> unit = unit_of(text.back());
    text.remove_suffix(1);
    // The protocol allows zeros in front, and parse_uint64() does not.
    while (text.size() > 1 && text.front() == '0') {
        text.remove_prefix(1);
    }
    const std::optional<std::uint64_t> count = parse_uint64(text);
    if (!unit || !count) {
        return std::nullopt;
    }
    const auto count_max = static_cast<std::uint64_t>(kYear / *unit);
    return *unit * static_cast<std::int64_t>(std::min(*count, count_max));
}

std::string encode_status_text(std::string_view text) {
    // Clients refuse more than 8 KiB of trailers, and a byte that is no UTF-8 becomes nine.
    constexpr std::size_t kBytesMax = 600;
    const std::string clean = clean_text(trim_blanks(text.substr(0, kBytesMax)));
    std::string encoded;
    for (const char& letter : clean) {
        const bool is_plain = letter >= ' ' && letter <= '~' && letter != '%';
        encoded += is_plain ? std::string(1, letter) : percent_encode({&letter, 1});
    }
    return encoded;
}

}  // namespace kvstore::http::internal

#include "security/proxy/ip_address.h"

#include <algorithm>
#include <charconv>

#include "base/assert.h"

namespace kvstore::security {
namespace {

constexpr std::size_t kIpBits = 128;
constexpr std::size_t kIpv4Bits = 32;
constexpr std::size_t kIpv4Offset = 12;

// A decimal number has no leading zero, which other programs read as octal.
std::optional<unsigned> parse_ip_number(std::string_view text, int base, std::size_t max) {
    unsigned value = 0;
    const char* const begin = std::to_address(text.begin());
    const auto [end, error] = std::from_chars(begin, begin + text.size(), value, base);
    const bool is_padded = base == 10 ? text.size() > 1 && text.front() == '0' : text.size() > 4;
    if (error != std::errc() || end != begin + text.size() || is_padded || value > max) {
        return std::nullopt;
    }
    return value;
}

bool append_ipv4(std::string_view text, Bytes& to) {
    for (int part = 0; part < 4; ++part) {
        const std::size_t end = part < 3 ? text.find('.') : text.size();
        const auto number = parse_ip_number(text.substr(0, end), 10, UINT8_MAX);
        if (!number || end == std::string_view::npos) {
            return false;
        }
        to += static_cast<char>(*number);
        text.remove_prefix(std::min(end + 1, text.size()));
    }
    return true;
}

// Groups between colons, of which the last may be an IPv4 address.
bool append_ipv6_groups(std::string_view text, Bytes& to) {
    while (!text.empty()) {
        const std::size_t colon = text.find(':');
        if (colon == std::string_view::npos && text.contains('.')) {
            return append_ipv4(text, to);
        }
        const auto group = parse_ip_number(text.substr(0, colon), 16, UINT16_MAX);
        if (!group || colon == text.size() - 1) {
            return false;
        }
        to += static_cast<char>(*group >> 8U);
        to += static_cast<char>(*group & 0xffU);
        text.remove_prefix(colon == std::string_view::npos ? text.size() : colon + 1);
    }
    return true;
}

IpAddress keep_prefix(IpAddress address, std::size_t bits) {
    for (std::uint8_t& byte : address.bytes) {
        const std::size_t kept = std::min<std::size_t>(bits, 8);
        byte &= static_cast<std::uint8_t>(0xff00U >> kept);
        bits -= kept;
    }
    return address;
}

}  // namespace

std::optional<IpAddress> IpAddress::parse(std::string_view text) {
    Bytes raw;
    if (!text.contains(':')) {
        return append_ipv4(text, raw) ? std::optional(of_bytes(raw)) : std::nullopt;
    }
    constexpr std::size_t kSize = kIpBits / 8;
    const std::size_t gap = text.find("::");
    if (!append_ipv6_groups(text.substr(0, gap), raw)) {
        return std::nullopt;
    }
    if (gap != std::string_view::npos) {
        Bytes tail;
        if (text.find('.') < gap || !append_ipv6_groups(text.substr(gap + 2), tail) ||
            raw.size() + tail.size() >= kSize) {
            return std::nullopt;
        }
        raw.resize(kSize - tail.size());
        raw += tail;
    }
    return raw.size() == kSize ? std::optional(of_bytes(raw)) : std::nullopt;
}

IpAddress IpAddress::of_bytes(ByteView raw) {
    KVSTORE_ASSERT(raw.size() == kIpv4Bits / 8 || raw.size() == kIpBits / 8);
    IpAddress address;
    address.bytes[kIpv4Offset - 2] = address.bytes[kIpv4Offset - 1] = UINT8_MAX;
    std::ranges::copy_backward(raw, address.bytes.end());
    return address;
}

bool IpAddress::is_v4() const {
    return keep_prefix(*this, kIpBits - kIpv4Bits) == of_bytes(ByteView("\0\0\0\0", 4));
}

std::string IpAddress::to_string() const {
    std::string text;
    if (is_v4()) {
        for (std::size_t i = kIpv4Offset; i < bytes.size(); ++i) {
            text += (text.empty() ? "" : ".") + std::to_string(bytes[i]);
        }
        return text;
    }
    for (std::size_t i = 0; i < bytes.size(); i += 2) {
        std::array<char, 4> digits{};
        char* const begin = digits.data();
        text += ':';
        text.append(begin,
                    std::to_chars(begin, begin + 4, (bytes[i] * 256) + bytes[i + 1], 16).ptr);
    }
    text += ':';
    // The longest run of two or more zero groups becomes "::".
    for (std::string_view zeros = ":0:0:0:0:0:0:0:0:"; zeros.size() > 3; zeros.remove_suffix(2)) {
        if (const std::size_t at = text.find(zeros); at != std::string::npos) {
            text.replace(at, zeros.size(), "::");
            break;
        }
    }
    text.erase(0, text.starts_with("::") ? 0 : 1);
    text.resize(text.size() - (text.ends_with("::") ? 0 : 1));
    return text;
}

std::optional<AddressRanges> AddressRanges::parse(std::string_view text) {
    AddressRanges all;
    for (std::size_t at = 0; (at = text.find_first_not_of(", \r\n", at)) != text.npos;) {
        const std::string_view item = text.substr(at, text.find_first_of(", \r\n", at) - at);
        at += item.size();
        const std::size_t slash = item.find('/');
        const std::size_t width = item.contains(':') ? kIpBits : kIpv4Bits;
        const auto first = IpAddress::parse(item.substr(0, slash));
        const auto bits = slash == item.npos ? static_cast<unsigned>(width)
                                             : parse_ip_number(item.substr(slash + 1), 10, width);
        if (!first || !bits || all.ranges_.size() == kRangesMax) {
            return std::nullopt;
        }
        const Range range{.first = *first, .prefix_bits = kIpBits - width + *bits};
        if (keep_prefix(range.first, range.prefix_bits) != range.first) {
            return std::nullopt;
        }
        all.ranges_.push_back(range);
    }
    return all;
}

bool AddressRanges::contains(const IpAddress& address) const {
    return std::ranges::any_of(ranges_, [&address](const Range& range) {
        return keep_prefix(address, range.prefix_bits) == range.first &&
               address.is_v4() == range.first.is_v4();
    });
}

bool AddressRanges::contains(std::string_view host) const {
    const std::optional<IpAddress> address = empty() ? std::nullopt : IpAddress::parse(host);
    return address && contains(*address);
}

}  // namespace kvstore::security

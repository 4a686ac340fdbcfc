#include "security/proxy/forwarded.h"

#include <algorithm>
#include <vector>

#include "base/text/ascii.h"
#include "env/network.h"

namespace kvstore::security {
namespace {

constexpr std::string_view kSpiffeScheme = "spiffe://";

// Some proxies add the port, or brackets.
std::optional<IpAddress> parse_forwarded_entry(std::string_view entry) {
    if (entry.starts_with('[') && entry.ends_with(']')) {
        return IpAddress::parse(entry.substr(1, entry.size() - 2));
    }
    if (const auto address = IpAddress::parse(entry)) {
        return address;
    }
    const Result<env::Address> with_port = env::Address::parse(entry);
    return with_port.ok() ? IpAddress::parse(with_port->host) : std::nullopt;
}

// Removes a value from the start of `text`, up to its separator. Escapes stay as they are.
// A stray quote is malformed, so a client cannot leave one open to swallow the proxy's element.
std::optional<std::string_view> take_certificate_value(std::string_view& text) {
    const bool is_quoted = text.starts_with('"');
    std::size_t end = is_quoted ? 1 : std::min(text.find_first_of(",;\""), text.size());
    while (is_quoted && end < text.size() && text[end] != '"') {
        end += text[end] == '\\' ? 2U : 1U;
    }
    if (is_quoted && end >= text.size()) {
        return std::nullopt;
    }
    const std::string_view value = is_quoted ? text.substr(1, end - 1) : text.substr(0, end);
    text = strip(text.substr(is_quoted ? end + 1 : end), " \t");
    const bool has_ended = text.empty() || text.front() == ',' || text.front() == ';';
    return has_ended ? std::optional(strip(value, " \t")) : std::nullopt;
}

}  // namespace

bool is_spiffe_id(std::string_view text) {
    if (!text.starts_with(kSpiffeScheme) || text.size() > kSpiffeIdBytesMax) {
        return false;
    }
    text.remove_prefix(kSpiffeScheme.size());
    for (bool is_domain = true;; is_domain = false) {
        const std::string_view part = text.substr(0, text.find('/'));
        const auto is_allowed = [is_domain](char c) {
            return (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9') || c == '.' || c == '-' ||
                   c == '_' || (!is_domain && c >= 'A' && c <= 'Z');
        };
        if (part.empty() || part == "." || part == ".." || !std::ranges::all_of(part, is_allowed)) {
            return false;
        }
        if (part.size() == text.size()) {
            return !is_domain;
        }
        text.remove_prefix(part.size() + 1);
    }
}

std::optional<IpAddress> find_forwarded_address(std::string_view header,
                                                const AddressRanges& trusted) {
    std::optional<IpAddress> found;
    while (!found || trusted.contains(*found)) {
        const std::size_t begin = header.rfind(',') + 1;  // 0 without a comma
        const auto address = parse_forwarded_entry(strip(header.substr(begin), " \t"));
        if (!address) {
            break;
        }
        found = address;
        header = header.substr(0, begin == 0 ? 0 : begin - 1);
    }
    return found;
}

// Elements are separated by commas, and their KEY=VALUE pairs by semicolons.
std::string find_forwarded_spiffe_id(std::string_view header) {
    std::vector<std::string_view> ids;
    while (true) {
        const std::size_t equals = header.find_first_of("=,;\"");
        if (equals == std::string_view::npos || header[equals] != '=') {
            return {};
        }
        const bool is_uri = equals_ignoring_case(strip(header.substr(0, equals), " \t"), "uri");
        header.remove_prefix(equals + 1);
        const std::optional<std::string_view> value = take_certificate_value(header);
        if (!value) {
            return {};
        }
        if (is_uri && value->starts_with(kSpiffeScheme)) {
            ids.push_back(*value);
        }
        if (header.empty()) {
            return std::string(ids.size() == 1 && is_spiffe_id(ids.front()) ? ids.front() : "");
        }
        if (header.front() == ',') {
            ids.clear();
        }
        header.remove_prefix(1);
    }
}

}  // namespace kvstore::security

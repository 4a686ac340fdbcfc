#include "http/message.h"

#include <algorithm>
#include <charconv>
#include <chrono>

#include "base/text/ascii.h"

namespace kvstore::http {
namespace {

int hexadecimal_digit(char c) {
    if (c >= '0' && c <= '9') {
        return c - '0';
    }
    const char small = to_lower(c);
    return small >= 'a' && small <= 'f' ? small - 'a' + 10 : -1;
}

bool is_unreserved(char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '-' ||
           c == '.' || c == '_' || c == '~';
}

std::optional<std::string> decode_query_part(std::string_view text) {
    std::string blanks(text);
    std::ranges::replace(blanks, '+', ' ');
    return percent_decode(blanks);
}

// "http://host:port/path" to "/path". False when it is no such URL.
bool drop_authority(std::string_view& target) {
    for (const std::string_view scheme : {"http://", "https://"}) {
        if (!equals_ignoring_case(target.substr(0, scheme.size()), scheme)) {
            continue;
        }
        target.remove_prefix(scheme.size());
        const std::size_t end = std::min(target.find_first_of("/?"), target.size());
        target.remove_prefix(end);
        return end > 0;
    }
    return false;
}

}  // namespace

std::string_view method_name(Method method) {
    switch (method) {
        case Method::kGet: return "GET";
        case Method::kHead: return "HEAD";
        case Method::kPut: return "PUT";
        case Method::kPost: return "POST";
        case Method::kDelete: return "DELETE";
        case Method::kPatch: return "PATCH";
        case Method::kOptions: return "OPTIONS";
        case Method::kOther: return "OTHER";
    }
    return "OTHER";
}

std::optional<std::string_view> find_header(const Headers& headers, std::string_view name) {
    for (const auto& [key, value] : headers) {
        if (equals_ignoring_case(key, name)) {
            return value;
        }
    }
    return std::nullopt;
}

std::string_view trim_blanks(std::string_view text) {
    const std::size_t begin = std::min(text.find_first_not_of(" \t"), text.size());
    text.remove_prefix(begin);
    const std::size_t last = text.find_last_not_of(" \t");
    return text.substr(0, last == std::string_view::npos ? 0 : last + 1);
}

bool is_media_type(std::string_view header, std::string_view type) {
    return equals_ignoring_case(trim_blanks(header.substr(0, header.find(';'))), type);
}

std::optional<std::string_view> Request::parameter(std::string_view name) const {
    for (const auto& [key, value] : query) {
        if (key == name) {
            return value;
        }
    }
    return std::nullopt;
}

std::string_view reason_phrase(unsigned status) {
    switch (status) {
        case 101: return "Switching Protocols";
        case 200: return "OK";
        case 201: return "Created";
        case 204: return "No Content";
        case 304: return "Not Modified";
        case 400: return "Bad Request";
        case 401: return "Unauthorized";
        case 403: return "Forbidden";
        case 404: return "Not Found";
        case 405: return "Method Not Allowed";
        case 408: return "Request Timeout";
        case 409: return "Conflict";
        case 410: return "Gone";
        case 411: return "Length Required";
        case 412: return "Precondition Failed";
        case 413: return "Content Too Large";
        case 414: return "URI Too Long";
        case 415: return "Unsupported Media Type";
        case 417: return "Expectation Failed";
        case 422: return "Unprocessable Content";
        case 426: return "Upgrade Required";
        case 428: return "Precondition Required";
        case 429: return "Too Many Requests";
        case 431: return "Request Header Fields Too Large";
        case 500: return "Internal Server Error";
        case 501: return "Not Implemented";
        case 503: return "Service Unavailable";
        case 504: return "Gateway Timeout";
        case 505: return "HTTP Version Not Supported";
        case 507: return "Insufficient Storage";
        default: return "Unknown";
    }
}

std::optional<std::string> percent_decode(std::string_view text) {
    if (!text.contains('%')) {
        return std::string(text);
    }
    std::string decoded;
    decoded.reserve(text.size());
    for (std::size_t at = 0; at < text.size(); ++at) {
        if (text[at] != '%') {
            decoded += text[at];
            continue;
        }
        const int high = at + 2 < text.size() ? hexadecimal_digit(text[at + 1]) : -1;
        const int low = at + 2 < text.size() ? hexadecimal_digit(text[at + 2]) : -1;
        if (high < 0 || low < 0) {
            return std::nullopt;
        }
        decoded += static_cast<char>(high * 16 + low);
        at += 2;
    }
    return decoded;
}

std::string percent_encode(std::string_view text) {
    constexpr std::string_view kDigits = "0123456789ABCDEF";
    std::string encoded;
    encoded.reserve(text.size());
    for (const char c : text) {
        if (is_unreserved(c)) {
            encoded += c;
            continue;
        }
        const auto byte = static_cast<unsigned char>(c);
        encoded += '%';
        encoded += kDigits[byte >> 4U];
        encoded += kDigits[byte & 15U];
    }
    return encoded;
}

bool parse_target(std::string_view target, Request& request) {
    if (!target.starts_with('/') && !drop_authority(target)) {
        return false;
    }
    const std::size_t question = std::min(target.find('?'), target.size());
    request.path = question == 0 ? std::string_view("/") : target.substr(0, question);
    std::string_view query = target.substr(std::min(question + 1, target.size()));
    while (!query.empty()) {
        const std::size_t end = std::min(query.find('&'), query.size());
        const std::string_view pair = query.substr(0, end);
        query.remove_prefix(std::min(end + 1, query.size()));
        if (pair.empty()) {
            continue;
        }
        const std::size_t equals = std::min(pair.find('='), pair.size());
        auto key = decode_query_part(pair.substr(0, equals));
        auto value = decode_query_part(pair.substr(std::min(equals + 1, pair.size())));
        if (!key || !value) {
            return false;
        }
        request.query.emplace_back(*std::move(key), *std::move(value));
    }
    return true;
}

std::optional<WallTime> parse_http_date(std::string_view text) {
    namespace chrono = std::chrono;
    constexpr std::string_view kShape = "???, 00 ??? 0000 00:00:00 GMT";
    const auto fits = [](char c, char shape) {
        return shape == '?' || c == shape || (shape == '0' && c >= '0' && c <= '9');
    };
    if (!std::ranges::equal(text, kShape, fits)) {
        return std::nullopt;
    }
    const auto number_at = [text](std::size_t at) {
        std::uint16_t number = 0;
        std::from_chars(text.data() + at, text.data() + text.size(), number);
        return number;
    };
    constexpr std::string_view kMonths = "JanFebMarAprMayJunJulAugSepOctNovDec";
    const std::size_t month = std::min(kMonths.find(text.substr(8, 3)), kMonths.size());
    const auto date =
        chrono::year(number_at(12)) / static_cast<int>((month / 3) + 1) / number_at(5);
    if (month % 3 != 0 || !date.ok()) {
        return std::nullopt;
    }
    return chrono::sys_days(date) + chrono::hours(number_at(17)) + chrono::minutes(number_at(20)) +
           chrono::seconds(number_at(23));
}

}  // namespace kvstore::http

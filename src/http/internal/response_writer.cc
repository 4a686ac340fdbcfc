#include "http/internal/response_writer.h"

#include <array>
#include <charconv>
#include <cstddef>
#include <string_view>

namespace kvstore::http::internal {
namespace {

void append_number(Bytes& to, std::size_t number, int base = 10) {
    std::array<char, 20> digits;
    const auto written = std::to_chars(digits.data(), digits.data() + digits.size(), number, base);
    to.append(digits.data(), written.ptr);
}

std::string_view end_of_head(Afterwards afterwards) {
    switch (afterwards) {
        case Afterwards::kKeepAlive: return "\r\n\r\n";
        case Afterwards::kSayKeepAlive: return "\r\nConnection: keep-alive\r\n\r\n";
        case Afterwards::kClose: return "\r\nConnection: close\r\n\r\n";
    }
    return "\r\nConnection: close\r\n\r\n";
}

void append_status_and_type(Bytes& to, const Response& response) {
    to += "HTTP/1.1 ";
    append_number(to, response.status);
    to += ' ';
    to += reason_phrase(response.status);
    to += "\r\nX-Content-Type-Options: nosniff";
    if (!response.content_type.empty()) {
        to += "\r\nContent-Type: ";
        to += response.content_type;
    }
}

void append_headers(Bytes& to, const Headers& headers) {
    for (const auto& [name, value] : headers) {
        to += "\r\n";
        to += name;
        to += ": ";
        to += value;
    }
}

}  // namespace

void append_response(Bytes& to, const Response& response, BodyMode body, Afterwards afterwards) {
    const bool may_have_body = response.status != 204 && response.status != 304;
    append_status_and_type(to, response);
    if (may_have_body) {
        to += "\r\nContent-Length: ";
        append_number(to, response.body.size());
    }
    append_headers(to, response.headers);
    to += end_of_head(afterwards);
    if (body == BodyMode::kSend && may_have_body) {
        to += response.body;
    }
}

void append_feed_head(Bytes& to, const Response& response, FeedForm form, Afterwards afterwards) {
    append_status_and_type(to, response);
    if (form == FeedForm::kChunked) {
        to += "\r\nTransfer-Encoding: chunked";
    }
    append_headers(to, response.headers);
    to += end_of_head(form == FeedForm::kWebSocket ? Afterwards::kKeepAlive : afterwards);
}

void append_chunk(Bytes& to, ByteView bytes) {
    constexpr int kHexadecimal = 16;
    append_number(to, bytes.size(), kHexadecimal);
    to += "\r\n";
    to += bytes;
    to += "\r\n";
}

}  // namespace kvstore::http::internal

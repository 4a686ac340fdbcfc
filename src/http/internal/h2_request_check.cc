#include "http/internal/h2_request_check.h"

#include <charconv>

#include <nghttp2/nghttp2.h>

#include "base/text/ascii.h"
#include "http/internal/h2_fields.h"

namespace kvstore::http::internal {
namespace {

bool is_valid(int (*check)(const std::uint8_t*, std::size_t), std::string_view text) {
    return check(octets_of(text), text.size()) != 0;
}

bool is_scheme(std::string_view text) {
    return text == "http" || (is_letter(text.front()) && has_letters_or(text, "+-."));
}

}  // namespace

void H2RequestCheck::begin_block(StreamId id, Block block) {
    id_ = id;
    block_ = block;
    seen_ = {};
}

H2RequestCheck::Verdict H2RequestCheck::check_field(Field field) {
    if (field.first.starts_with(':')) {
        return check_pseudo_field(field);
    }
    seen_.regular_field = true;
    if (!check_regular_field(field)) {
        return Verdict::kMalformed;
    }
    return block_ == Block::kHead ? Verdict::kUse : Verdict::kSkip;
}

H2RequestCheck::Verdict H2RequestCheck::check_pseudo_field(Field field) {
    const auto [name, value] = field;
    if (block_ != Block::kHead || seen_.regular_field || value.empty()) {
        return Verdict::kMalformed;
    }
    bool is_good = false;
    if (name == ":method") {
        seen_.connect = value == "CONNECT";
        is_good = !std::exchange(seen_.method, true) && is_valid(nghttp2_check_method, value);
    } else if (name == ":scheme") {
        is_good = !std::exchange(seen_.scheme, true) && is_scheme(value);
    } else if (name == ":path") {
        is_good = !std::exchange(seen_.path, true) && (value.front() == '/' || value == "*") &&
                  is_valid(nghttp2_check_path, value);
    } else if (name == ":authority" && !std::exchange(seen_.authority, true)) {
        seen_.invalid_authority = !is_valid(nghttp2_check_authority, value);
        return seen_.invalid_authority ? Verdict::kSkip : Verdict::kUse;
    }
    return is_good ? Verdict::kUse : Verdict::kMalformed;
}

bool H2RequestCheck::check_regular_field(Field field) {
    const auto [name, value] = field;
    if (!is_valid(nghttp2_check_header_name, name) ||
        !is_valid(nghttp2_check_header_value_rfc9113, value)) {
        return false;
    }
    if (name == "te") {
        return value == "trailers" || equals_ignoring_case(value, "trailers");
    }
    if (name == "host") {
        return !std::exchange(seen_.host, true) && !value.empty() &&
               is_valid(nghttp2_check_authority, value);
    }
    if (name == "content-length") {
        std::int64_t length = 0;
        const char* const end = value.data() + value.size();
        const auto parsed = std::from_chars(value.data(), value.data() + value.size(), length);
        return parsed.ec == std::errc() && parsed.ptr == end && !value.starts_with('-') &&
               block_ == Block::kHead && bytes_left_.emplace(id_, length).second;
    }
    if (seen_.invalid_authority && name == "content-type") {
        seen_.call_type = is_call_type(value);
    }
    return name != "connection" && name != "keep-alive" && name != "proxy-connection" &&
           name != "transfer-encoding" && name != "upgrade";
}

bool H2RequestCheck::check_head() const {
    if (seen_.invalid_authority && !seen_.call_type) {
        return false;
    }
    if (seen_.connect) {
        return seen_.authority && !seen_.scheme && !seen_.path;
    }
    return seen_.method && seen_.scheme && seen_.path && (seen_.authority || seen_.host);
}

bool H2RequestCheck::count_data(StreamId id, std::size_t size) {
    const auto found = bytes_left_.find(id);
    if (found == bytes_left_.end()) {
        return true;
    }
    found->second -= static_cast<std::int64_t>(size);
    return found->second >= 0;
}

bool H2RequestCheck::is_body_complete(StreamId id) const {
    const auto found = bytes_left_.find(id);
    return found == bytes_left_.end() || found->second == 0;
}

}  // namespace kvstore::http::internal

#include "frontend/rest/internal/redis_reply.h"

#include <cstddef>
#include <cstdint>
#include <optional>
#include <utility>

#include "base/clean_text.h"
#include "base/json_escape.h"
#include "base/parse.h"
#include "http/json.h"

namespace kvstore::rest {
namespace {

namespace json = boost::json;

constexpr std::size_t kReplyDepthMax = 24;
constexpr ByteView kLineEnd = "\r\n";

Status malformed_reply() {
    return {Code::kCorruption, "the reply of the command is malformed"};
}

json::value text_member(std::string_view name, ByteView text) {
    return json::object{{name, is_utf8(text) ? Bytes(text) : clean_text(text)}};
}

// NOLINTNEXTLINE(misc-no-recursion): the depth is bounded
Result<json::value> take_reply(ByteView& rest, std::size_t depth) {
    const std::size_t end = rest.find(kLineEnd);
    if (end == ByteView::npos || end == 0) {
        return malformed_reply();
    }
    const char kind = rest.front();
    const ByteView line = rest.substr(1, end - 1);
    rest.remove_prefix(end + kLineEnd.size());
    if (kind == '+' || kind == '-') {
        return text_member(kind == '+' ? "status" : "error", line);
    }
    const std::optional<std::int64_t> number = parse_int64(line);
    if (!number || (kind != ':' && kind != '$' && kind != '*')) {
        return malformed_reply();
    }
    if (kind == ':') {
        return text_member("integer", line);
    }
    if (*number < 0) {
        return json::value();
    }
    const auto size = static_cast<std::size_t>(*number);
    if (kind == '$') {
        if (size > rest.size() || !rest.substr(size).starts_with(kLineEnd)) {
            return malformed_reply();
        }
        json::object bulk;
        http::put_bytes(bulk, "value", rest.substr(0, size));
        rest.remove_prefix(size + kLineEnd.size());
        return json::value(std::move(bulk));
    }
    if (depth == kReplyDepthMax) {
        return Status(Code::kTooLarge, "the reply has more than 24 levels of arrays");
    }
    json::array items;
    while (items.size() < size) {
        KVSTORE_TRY(json::value item, take_reply(rest, depth + 1));
        items.push_back(std::move(item));
    }
    return json::value(std::move(items));
}

}  // namespace

Result<json::value> redis_reply_as_json(ByteView reply) {
    KVSTORE_TRY(json::value value, take_reply(reply, 0));
    if (!reply.empty()) {
        return malformed_reply();
    }
    return value;
}

}  // namespace kvstore::rest

#include "frontend/rest/internal/redis_reply.h"

#include <cstddef>
#include <utility>

#include "base/clean_text.h"
#include "base/json_escape.h"
#include "http/json.h"
#include "redis_protocol/reader.h"

namespace kvstore::rest {
namespace {

namespace json = boost::json;

constexpr std::size_t kReplyDepthMax = 24;

Status malformed_reply() {
    return {Code::kCorruption, "the reply of the command is malformed"};
}

json::value text_member(std::string_view name, ByteView text) {
    return json::object{{name, is_utf8(text) ? Bytes(text) : clean_text(text)}};
}

// NOLINTNEXTLINE(misc-no-recursion): the depth is bounded
Result<json::value> take_reply(redis_protocol::Reader& reader, std::size_t depth) {
    redis_protocol::Token token;
    if (!reader.read(token)) {
        return malformed_reply();
    }
    if (token.is_null()) {
        return json::value();
    }
    if (token.type == '+' || token.type == '-') {
        return text_member(token.type == '+' ? "status" : "error", token.text);
    }
    if (token.type == ':') {
        return text_member("integer", token.text);
    }
    if (token.type == '$') {
        json::object bulk;
        http::put_bytes(bulk, "value", token.text);
        return json::value(std::move(bulk));
    }
    if (depth == kReplyDepthMax) {
        return Status(Code::kTooLarge, "the reply has more than 24 levels of arrays");
    }
    json::array items;
    while (std::cmp_less(items.size(), token.number)) {
        KVSTORE_TRY(json::value item, take_reply(reader, depth + 1));
        items.push_back(std::move(item));
    }
    return json::value(std::move(items));
}

}  // namespace

Result<json::value> redis_reply_as_json(ByteView reply) {
    redis_protocol::Reader reader(reply, redis_protocol::kNoLimits);
    KVSTORE_TRY(json::value value, take_reply(reader, 0));
    if (!reader.rest().empty()) {
        return malformed_reply();
    }
    return value;
}

}  // namespace kvstore::rest

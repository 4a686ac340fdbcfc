#include "redis_protocol/reader.h"

#include <optional>

#include "base/assert.h"
#include "base/parse.h"

namespace kvstore::redis_protocol {
namespace {

constexpr ByteView kLineEnd = "\r\n";

Reply reply_of(const Token& token) {
    using enum Reply::Kind;
    if (token.is_null()) {
        return {};
    }
    switch (token.type) {
        case ':': return {.kind = kNumber, .number = token.number};
        case '*': return {.kind = kArray};
        default: return {.kind = token.type == '-' ? kError : kText, .text = Bytes(token.text)};
    }
}

// NOLINTNEXTLINE(misc-no-recursion): the caller limits the depth
bool read_reply(Reader& reader, Reply* reply, std::size_t depth, std::size_t depth_max) {
    Token token;
    if (!reader.read(token, depth > depth_max ? "+-" : Reader::kAllTypes)) {
        return false;
    }
    if (reply != nullptr) {
        *reply = reply_of(token);
    }
    for (std::int64_t i = 0; token.type == '*' && i < token.number; ++i) {
        Reply* const item = reply != nullptr ? &reply->items.emplace_back() : nullptr;
        if (!read_reply(reader, item, depth + 1, depth_max)) {
            return false;
        }
    }
    return true;
}

Result<std::size_t> size_read(ByteView input, const Reader& reader, bool is_complete) {
    if (reader.is_malformed()) {
        return Status(Code::kCorruption, "the data does not follow the Redis protocol");
    }
    return is_complete ? input.size() - reader.rest().size() : 0;
}

}  // namespace

bool Reader::read(Token& token, std::string_view types) {
    KVSTORE_ASSERT(!is_malformed_);
    if (!rest_.empty() && !types.contains(rest_.front())) {
        return fail();
    }
    const std::size_t end = rest_.substr(0, line_bytes_max_).find(kLineEnd);
    if (end == ByteView::npos) {
        return rest_.size() >= line_bytes_max_ && fail();
    }
    token = {.type = rest_.front(), .text = rest_.substr(1, end - 1)};
    rest_.remove_prefix(end + kLineEnd.size());
    if (token.type == '+' || token.type == '-') {
        return true;
    }
    const std::optional<std::int64_t> number = parse_int64(token.text);
    if (!number || (token.type != ':' && *number < -1)) {
        return fail();
    }
    token.number = *number;
    if (token.type != '$' || token.is_null()) {
        return true;
    }
    const auto size = static_cast<std::size_t>(*number);
    if (rest_.size() < size + kLineEnd.size()) {
        return false;
    }
    token.text = rest_.substr(0, size);
    const bool has_end = rest_.substr(size).starts_with(kLineEnd);
    rest_.remove_prefix(size + kLineEnd.size());
    return has_end || fail();
}

bool Reader::fail() {
    is_malformed_ = true;
    return false;
}

const Reply& Reply::operator[](std::size_t index) const {
    static const Reply kNone;
    return index < items.size() ? items[index] : kNone;
}

const Reply& Reply::field(ByteView name) const {
    std::size_t index = 0;
    while (index < items.size() && items[index].text != name) {
        index += 2;
    }
    return (*this)[index + 1];
}

Result<std::size_t> parse_reply(ByteView input, Reply* reply, const Limits& limits) {
    Reader reader(input, limits);
    return size_read(input, reader, read_reply(reader, reply, 0, limits.depth_max));
}

Result<std::size_t> parse_command(ByteView input, std::vector<ByteView>& words) {
    words.clear();
    Reader reader(input, Limits());
    Token array;
    bool is_read = reader.read(array, "*") && (array.number > 0 || reader.fail());
    for (std::int64_t i = 0; is_read && i < array.number; ++i) {
        Token word;
        is_read = reader.read(word, "$") && (!word.is_null() || reader.fail());
        words.push_back(word.text);
    }
    return size_read(input, reader, is_read);
}

}  // namespace kvstore::redis_protocol

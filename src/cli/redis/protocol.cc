#include "cli/redis/protocol.h"

#include <array>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "base/parse.h"

namespace kvstore::cli::redis {
namespace {

constexpr std::string_view kLineEnd = "\r\n";
constexpr std::size_t kReplyLineBytesMax = 1U << 20U;
constexpr unsigned kReplyDepthMax = 8;

void append_header(Bytes& to, char type, std::size_t number) {
    to.push_back(type);
    to.append(std::to_string(number)).append(kLineEnd);
}

// Each function returns false if the input is incomplete or wrong.
class Parser {
public:
    explicit Parser(ByteView input) : size_(input.size()), rest_(input) {}

    bool read_reply(Reply* reply, unsigned depth) {
        Reply unused;
        Reply& to = reply != nullptr ? *reply : unused;
        const char type = rest_.empty() ? '+' : rest_.front();
        ByteView text;
        if (type == '+' || type == '-') {
            to.kind = type == '+' ? Reply::Kind::kText : Reply::Kind::kError;
            return read_line(type, text) && keep(text, reply);
        }
        if ((type != ':' && type != '$' && type != '*') || depth > kReplyDepthMax) {
            return fail();
        }
        std::int64_t number = 0;
        if (!read_number(type, number)) {
            return false;
        }
        if (type == ':') {
            to.kind = Reply::Kind::kNumber;
            to.number = number;
            return true;
        }
        if (number < 0) {
            return number == -1 || fail();
        }
        if (type == '$') {
            to.kind = Reply::Kind::kText;
            return read_bytes(number, text) && keep(text, reply);
        }
        to.kind = Reply::Kind::kArray;
        while (number > 0 &&
               read_reply(reply != nullptr ? &reply->items.emplace_back() : nullptr, depth + 1)) {
            --number;
        }
        return number == 0;
    }

    bool read_command(std::vector<ByteView>& words) {
        std::int64_t count = 0;
        if (!read_number('*', count) || (count < 1 && !fail())) {
            return false;
        }
        for (std::int64_t size = 0; count > 0; --count) {
            if (!read_number('$', size) || !read_bytes(size, words.emplace_back())) {
                return false;
            }
        }
        return true;
    }

    [[nodiscard]] Result<std::size_t> result(bool is_complete) const {
        if (is_wrong_) {
            return Status(Code::kCorruption, "the data does not follow the Redis protocol");
        }
        return is_complete ? size_ - rest_.size() : 0;
    }

private:
    bool fail() {
        is_wrong_ = true;
        return false;
    }

    static bool keep(ByteView text, Reply* reply) {
        if (reply != nullptr) {
            reply->text = text;
        }
        return true;
    }

    bool read_line(char type, ByteView& line) {
        if (!rest_.empty() && rest_.front() != type) {
            return fail();
        }
        const std::size_t end = rest_.substr(0, kReplyLineBytesMax).find(kLineEnd);
        if (end == ByteView::npos) {
            return rest_.size() >= kReplyLineBytesMax && fail();
        }
        line = rest_.substr(1, end - 1);
        rest_.remove_prefix(end + kLineEnd.size());
        return true;
    }

    bool read_number(char type, std::int64_t& number) {
        ByteView line;
        if (!read_line(type, line)) {
            return false;
        }
        const std::optional<std::int64_t> parsed = parse_int64(line);
        number = parsed.value_or(0);
        return parsed || fail();
    }

    bool read_bytes(std::int64_t count, ByteView& bytes) {
        const auto size = static_cast<std::size_t>(count);
        if (count < 0 || rest_.size() < size + kLineEnd.size()) {
            return count < 0 && fail();
        }
        bytes = rest_.substr(0, size);
        const bool has_end = rest_.substr(size).starts_with(kLineEnd);
        rest_.remove_prefix(size + kLineEnd.size());
        return has_end || fail();
    }

    const std::size_t size_;
    ByteView rest_;
    bool is_wrong_ = false;
};

constexpr auto kFinalErrors = std::to_array<std::pair<std::string_view, Code>>({
    {"NOAUTH", Code::kUnauthenticated},
    {"WRONGPASS", Code::kUnauthenticated},
    {"ERR AUTH", Code::kUnauthenticated},
    {"NOPERM", Code::kPermissionDenied},
    {"DENIED", Code::kPermissionDenied},
    {"OOM", Code::kMemoryFull},
    {"WRONGTYPE", Code::kWrongType},
    {"MOVED", Code::kInvalidArgument},
    {"READONLY", Code::kInvalidArgument},
    {"ERR unknown command", Code::kUnimplemented},
    {"ERR syntax error", Code::kInvalidArgument},
    {"ERR wrong number", Code::kInvalidArgument},
    {"ERR Bad data format", Code::kInvalidArgument},
    {"ERR DB index", Code::kOutOfRange},
    {"ERR Library not found", Code::kNotFound},
});

}  // namespace

void append_bulk(Bytes& to, ByteView text) {
    append_header(to, '$', text.size());
    to.append(text).append(kLineEnd);
}

void append_command(Bytes& to, Words words) {
    append_header(to, '*', words.size());
    for (const ByteView word : words) {
        append_bulk(to, word);
    }
}

void append_auth(Bytes& to, ByteView user, ByteView secret) {
    to += (user.empty() ? make_request({"AUTH", secret}) : make_request({"AUTH", user, secret}))
              .bytes;
}

Requests make_request(std::initializer_list<ByteView> words) {
    Requests requests;
    requests.add(words);
    return requests;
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

Result<std::size_t> parse_reply(ByteView input, Reply* reply) {
    Parser parser(input);
    return parser.result(parser.read_reply(reply, 0));
}

Result<std::size_t> parse_command(ByteView input, std::vector<ByteView>& words) {
    words.clear();
    Parser parser(input);
    return parser.result(parser.read_command(words));
}

Status status_of_error(ByteView text) {
    for (const auto& [prefix, code] : kFinalErrors) {
        if (text.starts_with(prefix)) {
            return {code, std::string(text)};
        }
    }
    return {Code::kUnavailable, std::string(text)};
}

}  // namespace kvstore::cli::redis

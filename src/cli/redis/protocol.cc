#include "cli/redis/protocol.h"

#include <array>
#include <string>
#include <string_view>
#include <utility>

namespace kvstore::cli::redis {
namespace {

constexpr std::string_view kLineEnd = "\r\n";

void append_header(Bytes& to, char type, std::size_t number) {
    to.push_back(type);
    to.append(std::to_string(number)).append(kLineEnd);
}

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

Status status_of_error(ByteView text) {
    for (const auto& [prefix, code] : kFinalErrors) {
        if (text.starts_with(prefix)) {
            return {code, std::string(text)};
        }
    }
    return {Code::kUnavailable, std::string(text)};
}

}  // namespace kvstore::cli::redis

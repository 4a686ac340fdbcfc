#include "http/json_source.h"

#include <boost/json/parse.hpp>

namespace kvstore::http {
namespace {

bool is_json_space(char c) {
    return c == ' ' || c == '\t' || c == '\r' || c == '\n';
}

bool is_json_separator(char c) {
    return c == ',' || c == ':' || is_json_space(c);
}

}  // namespace

std::size_t end_of_json_string(std::string_view text, std::size_t at) {
    for (at = text.find('"', at + 1); at != std::string_view::npos; at = text.find('"', at + 1)) {
        const std::size_t backslashes = at - 1 - text.find_last_not_of('\\', at - 1);
        if (backslashes % 2 == 0) {
            return at;
        }
    }
    return text.size();
}

JsonParts::JsonParts(std::string_view text) {
    if (const std::size_t start = text.find_first_of("[{"); start != std::string_view::npos) {
        is_object_ = text[start] == '{';
        rest_ = text.substr(start + 1);
    }
}

std::optional<std::string_view> JsonParts::next() {
    if (is_object_) {
        name_ = take_value();
    }
    const std::string_view value = take_value();
    return value.empty() ? std::nullopt : std::optional(value);
}

std::string JsonParts::name() const {
    return decode_json_string(name_);
}

// Returns an empty text at the closing bracket, and stays there.
std::string_view JsonParts::take_value() {
    while (!rest_.empty() && is_json_separator(rest_.front())) {
        rest_.remove_prefix(1);
    }
    std::size_t end = 0;
    for (std::size_t depth = 0; end < rest_.size(); ++end) {
        const char c = rest_[end];
        const bool closes = c == ']' || c == '}';
        if (depth == 0 && (closes || is_json_separator(c))) {
            break;
        }
        if (c == '"') {
            end = end_of_json_string(rest_, end);
        } else if (c == '[' || c == '{') {
            ++depth;
        } else if (closes) {
            --depth;
        }
    }
    const std::string_view value = rest_.substr(0, end);
    rest_.remove_prefix(value.size());
    return value;
}

std::optional<std::string_view> find_member_source(std::string_view object, std::string_view name) {
    std::optional<std::string_view> found;
    JsonParts members(object);
    while (const auto value = members.next()) {
        if (members.name() == name) {
            found = value;
        }
    }
    return found;
}

std::string decode_json_string(std::string_view quoted) {
    if (quoted.size() >= 2 && !quoted.contains('\\')) {
        return std::string(quoted.substr(1, quoted.size() - 2));
    }
    boost::system::error_code error;
    const boost::json::value value = boost::json::parse(quoted, error);
    return value.is_string() ? std::string(value.as_string()) : std::string();
}

std::string compact_json(std::string_view text) {
    std::string compact;
    compact.reserve(text.size());
    std::size_t copied = 0;
    for (std::size_t at = 0; at < text.size(); ++at) {
        if (text[at] == '"') {
            at = end_of_json_string(text, at);
        } else if (is_json_space(text[at])) {
            compact += text.substr(copied, at - copied);
            copied = at + 1;
        }
    }
    compact += text.substr(copied);
    return compact;
}

}  // namespace kvstore::http

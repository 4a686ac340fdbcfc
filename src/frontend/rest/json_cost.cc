#include "frontend/rest/internal/json_cost.h"

#include "base/json_escape.h"

namespace kvstore::rest {
namespace {

// Returns: the place of the quote that closes the string opened at `at`, or the end of the text.
std::size_t end_of_string(std::string_view text, std::size_t at) {
    for (at = text.find('"', at + 1); at != std::string_view::npos; at = text.find('"', at + 1)) {
        const std::size_t backslashes = at - 1 - text.find_last_not_of('\\', at - 1);
        if (backslashes % 2 == 0) {
            return at;
        }
    }
    return text.size();
}

}  // namespace

std::size_t count_json_values(std::string_view text, std::size_t count_max) {
    std::size_t count = 1;
    for (std::size_t at = 0; at < text.size() && count <= count_max; ++at) {
        if (text[at] == '"') {
            at = end_of_string(text, at);
        } else if (text[at] == ',' || text[at] == '[' || text[at] == '{') {
            ++count;
        }
    }
    return count;
}

std::size_t json_size_of(ByteView bytes) {
    if (!is_utf8(bytes)) {
        return (bytes.size() + 2) / 3 * 4;
    }
    std::size_t size = bytes.size();
    for (const char c : bytes) {
        size += static_cast<unsigned char>(c) < ' ' ? 5U : 0U;  // as \u0000
        size += c == '"' || c == '\\' ? 1U : 0U;
    }
    return size;
}

}  // namespace kvstore::rest

#include "frontend/rest/internal/json_cost.h"

#include "base/json_escape.h"
#include "http/json_source.h"

namespace kvstore::rest {

std::size_t count_json_values(std::string_view text, std::size_t count_max) {
    std::size_t count = 1;
    for (std::size_t at = 0; at < text.size() && count <= count_max; ++at) {
        if (text[at] == '"') {
            at = http::end_of_json_string(text, at);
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

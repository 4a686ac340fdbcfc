#include "cli/transfer/input/wording.h"

#include <algorithm>

#include "cli/terminal/progress_bar.h"
#include "cli/terminal/shown_text.h"

namespace kvstore::cli {

std::string count_of(std::uint64_t count, std::string_view noun) {
    return with_thousands(count) + " " + std::string(noun) + (count == 1 ? "" : "s");
}

std::string quote_text(std::string_view text) {
    constexpr std::size_t kBytesMax = 60;
    std::size_t size = std::min(text.size(), kBytesMax);
    while (size > 0 && size < text.size() &&
           (static_cast<unsigned char>(text[size]) & 0xc0U) == 0x80U) {
        --size;
    }
    return "'" + shown_text(text.substr(0, size)) + (size < text.size() ? "...'" : "'");
}

std::string quote_list(std::span<const std::string> names) {
    constexpr std::size_t kNamesMax = 20;
    std::string text = names.empty() ? "none" : "";
    for (const std::string& name : names.first(std::min(names.size(), kNamesMax))) {
        text += (text.empty() ? "" : ", ") + quote_text(name);
    }
    return names.size() > kNamesMax
               ? text + " and " + with_thousands(names.size() - kNamesMax) + " more"
               : text;
}

}  // namespace kvstore::cli

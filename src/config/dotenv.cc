// The `.env` file, of which one line is ours.
#include <algorithm>
#include <iterator>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/log.h"
#include "base/text_encoding.h"
#include "config/sources.h"
#include "http/message.h"

namespace kvstore::config {
namespace {

constexpr std::string_view kName = "NODE_ADDRESS";
constexpr std::string_view kBlanks = " \t";

// A line ends with a newline, a return, or both. Files that several editors changed mix them.
std::string_view take_line(std::string_view& text) {
    const std::string_view line = text.substr(0, text.find_first_of("\r\n"));
    text.remove_prefix(line.size());
    text.remove_prefix(text.starts_with("\r\n") ? 2 : std::min<std::size_t>(1, text.size()));
    return line;
}

// The text between quotes, or up to a comment.
std::string_view value_of(std::string_view text) {
    const char quote = text.empty() ? '\0' : text.front();
    if (quote == '"' || quote == '\'') {
        const std::size_t end = text.find(quote, 1);
        const std::string_view rest =
            end == std::string_view::npos ? text : http::trim_blanks(text.substr(end + 1));
        if (rest.empty() || rest.starts_with('#')) {
            return http::trim_blanks(text.substr(1, end - 1));
        }
        return text;
    }
    for (std::size_t at = 0; at < text.size(); ++at) {
        if (text[at] == '#' && (at == 0 || kBlanks.contains(text[at - 1]))) {
            return http::trim_blanks(text.substr(0, at));
        }
    }
    return text;
}

// What a line says of `name`: "NODE_ADDRESS=:8001", "export NODE_ADDRESS = ':8001' # first".
std::optional<std::string_view> find_value(std::string_view line, std::string_view name) {
    line = http::trim_blanks(line);
    constexpr std::string_view kExport = "export";
    if (line.starts_with(kExport) && line.size() > kExport.size() &&
        kBlanks.contains(line[kExport.size()])) {
        line = http::trim_blanks(line.substr(kExport.size()));
    }
    if (!line.starts_with(name)) {
        return std::nullopt;
    }
    line = http::trim_blanks(line.substr(name.size()));
    if (!line.starts_with('=') && !line.starts_with(": ")) {
        return std::nullopt;
    }
    return value_of(http::trim_blanks(line.substr(1)));
}

// Taking them would change what a node does whose file was written for another program.
void warn_of_settings(std::string_view line, std::string_view file) {
    if (!line.contains("KVSTORE_")) {
        return;
    }
    std::vector<std::string> names{"KVSTORE_CONFIG"};
    std::ranges::transform(settings(), std::back_inserter(names), &Setting::environment_variable);
    for (const std::string& name : names) {
        if (find_value(line, name)) {
            log_warning(
                "only NODE_ADDRESS is read from this file; export the variable, or use --config",
                {{"file", file}, {"variable", name}});
        }
    }
}

}  // namespace

Status apply_dotenv(Config& config, std::string_view content, std::string_view file) {
    const auto text = to_plain_text(content);
    if (!text) {
        return {Code::kInvalidArgument, std::string(file) + ": damaged UTF-16; save it as UTF-8"};
    }
    std::string_view rest = *text;
    for (std::size_t line_number = 1; !rest.empty(); ++line_number) {
        const std::string_view line = take_line(rest);
        warn_of_settings(line, file);
        if (const auto value = find_value(line, kName); value && !value->empty()) {
            const std::string place = std::string(file) + ":" + std::to_string(line_number);
            KVSTORE_TRY_OK(
                find_setting("grpc.addr")->apply(config, *value, place).with_context(place));
        }
    }
    return {};
}

}  // namespace kvstore::config

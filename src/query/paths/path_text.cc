#include "query/paths/path_text.h"

#include <algorithm>

#include "base/text/ascii.h"

namespace kvstore::query {
namespace {

// Whether it ends with a direction, or is like the call of a function.
bool is_like_sql(std::string_view text) {
    const std::size_t blank = text.rfind(' ');
    const std::string_view last = blank == text.npos ? "" : text.substr(blank + 1);
    return last == "asc" || last == "desc" || last == "ASC" || last == "DESC" ||
           (text.ends_with(')') && text.find('(') < text.find(' '));
}

// Returns: the place after the quote that closes the one at `start`, or npos.
std::size_t end_of_quoted(std::string_view text, std::size_t start) {
    std::size_t quote = text.find('"', start + 1);
    while (quote != text.npos && text.substr(quote).starts_with("\"\"")) {
        quote = text.find('"', quote + 2);
    }
    return quote == text.npos ? quote : quote + 1;
}

}  // namespace

Result<std::vector<std::string>> parse_path(std::string_view text) {
    if (is_like_sql(text)) {
        return Status(Code::kInvalidArgument,
                      in_quotes(text) +
                          " is no field: an index takes no function, and serves both `asc` and "
                          "`desc`. If it is the name of a member, put it in double quotes");
    }
    std::vector<std::string> names;
    for (std::size_t at = 0; at <= text.size(); ++at) {
        const bool is_quoted = text.substr(at).starts_with('"');
        const std::size_t end =
            is_quoted ? end_of_quoted(text, at) : std::min(text.find('.', at), text.size());
        const std::string_view name = text.substr(at, end - at);
        if (end == text.npos || name.empty() || name != strip(name, " ") ||
            (end < text.size() && text[end] != '.')) {
            return Status(
                Code::kInvalidArgument,
                in_quotes(text) + R"( is no field; write one as total, customer.id or "a.b".c)");
        }
        names.emplace_back(is_quoted ? "" : name);
        for (std::size_t i = 1; is_quoted && i + 1 < name.size(); i += name[i] == '"' ? 2U : 1U) {
            names.back() += name[i];
        }
        at = end;
    }
    return names;
}

std::vector<std::string_view> split_paths(std::string_view list) {
    std::vector<std::string_view> paths;
    std::size_t start = 0;
    bool starts_name = true;
    for (std::size_t at = 0; at < list.size(); ++at) {
        const char sign = list[at];
        if (sign == '"' && starts_name) {
            at = std::min(end_of_quoted(list, at), list.size()) - 1;
        } else if (sign == ',') {
            paths.push_back(strip(list.substr(start, at - start), " "));
            start = at + 1;
        }
        starts_name = sign == ',' || sign == '.' || (sign == ' ' && starts_name);
    }
    paths.push_back(strip(list.substr(start), " "));
    return paths;
}

std::string path_text(const Field& field) {
    const Result<Field> plain = Field::of_names(field.members);
    std::string text = plain.ok() && plain->members == field.members ? "" : "value.";
    for (const std::string& name : field.members) {
        if (!name.empty() && name == strip(name, " ") && !name.starts_with('"') &&
            !name.starts_with('[') && name.find_first_of(".,") == name.npos &&
            !is_like_sql(text + name)) {
            text.append(name) += '.';
            continue;
        }
        text += '"';
        for (const char sign : name) {
            text.append(sign == '"' ? 2 : 1, sign);
        }
        text += "\".";
    }
    text.pop_back();
    return text;
}

}  // namespace kvstore::query

#include "cli/admin/response.h"

#include <algorithm>
#include <utility>

#include <boost/json/serialize.hpp>

#include "base/parse.h"
#include "base/text/ascii.h"
#include "cli/terminal/shown_text.h"
#include "cli/terminal/text_table.h"

namespace kvstore::cli {
namespace {

namespace json = boost::json;

std::string value_text(const json::value& value) {
    return value.is_string() ? shown_text(value.as_string()) : json::serialize(value);
}

std::string cell_text(const json::object& from, std::string_view name) {
    const std::vector<std::string> elements = texts_of(from, name);
    const std::string text = elements.empty() ? text_of(from, name) : joined(elements, ",");
    return or_dash(text == "[]" ? "" : text);
}

std::string table_text(const std::vector<const json::object*>& rows) {
    std::vector<std::string> names;
    for (const json::object* const row : rows) {
        for (const auto& member : *row) {
            if (std::ranges::count(names, std::string(member.key())) == 0) {
                names.emplace_back(member.key());
            }
        }
    }
    std::vector<std::string> cells(names.size());
    std::ranges::transform(names, cells.begin(), upper_case);
    TextTable table(cells);
    for (const json::object* const row : rows) {
        std::ranges::transform(
            names, cells.begin(), [row](const std::string& name) { return cell_text(*row, name); });
        table.add(cells);
    }
    return table.text();
}

}  // namespace

CommandTask print_response(ClientSession* session, JsonAnswer request, ResponseText text) {
    KVSTORE_CO_TRY(const json::object response, co_await std::move(request));
    co_return print_text_or_json(*session, response, text(response));
}

std::string default_text(const json::object& response) {
    std::size_t width = 0;
    for (const auto& member : response) {
        width = std::max(width, member.key().size() + 2);
    }
    std::string lines;
    std::string tables;
    for (const auto& member : response) {
        std::string name = shown_text(member.key());
        if (const auto rows = items_of(response, member.key()); !rows.empty()) {
            tables += "\n" + (response.size() > 1 ? name + ":\n" : "") + table_text(rows);
        } else {
            name.resize(std::max(width, name.size()), ' ');
            lines += name + cell_text(response, member.key()) + "\n";
        }
    }
    return response.empty() ? "OK\n" : lines.empty() ? tables.substr(1) : lines + tables;
}

std::string text_of(const json::object& from, std::string_view name) {
    const json::value* const value = from.if_contains(name);
    return value == nullptr ? "" : value_text(*value);
}

std::vector<std::string> texts_of(const json::object& from, std::string_view name) {
    std::vector<std::string> texts;
    if (const json::value* list = from.if_contains(name); list != nullptr && list->is_array()) {
        for (const json::value& each : list->as_array()) {
            texts.push_back(value_text(each));
        }
    }
    return texts;
}

double amount_of(const json::object& from, std::string_view name) {
    const json::value* const value = from.if_contains(name);
    return value != nullptr && value->is_number() ? value->to_number<double>() : 0;
}

std::string size_of(const json::object& from, std::string_view name) {
    return format_size(static_cast<std::uint64_t>(number_of(from, name)));
}

json::object object_of(const json::object& from, std::string_view name) {
    const json::value* const value = from.if_contains(name);
    return value != nullptr && value->is_object() ? value->as_object() : json::object();
}

std::string or_dash(std::string text) {
    return text.empty() ? "-" : std::move(text);
}

}  // namespace kvstore::cli

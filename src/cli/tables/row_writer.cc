#include "cli/tables/row_writer.h"

#include <optional>
#include <utility>

#include "base/parse.h"
#include "cli/terminal/shown_text.h"
#include "cli/terminal/text_table.h"

namespace kvstore::cli {
namespace {

using query::Json;

struct Cell {
    std::string text{};
    bool is_string = false;
};

// Null has no text.
Cell cell_of(Json row, const std::string& column) {
    const std::optional<Json> value = row.find(column);
    if (const auto coded = value ? std::nullopt : row.find(column + "_base64");
        coded && coded->is(Json::Type::kString)) {
        return {.text = base64_decode(coded->as_string()).value_or(""), .is_string = true};
    }
    Cell cell{.is_string = value && value->is(Json::Type::kString)};
    if (cell.is_string) {
        cell.text = value->as_string();
    } else if (value && !value->is(Json::Type::kNull)) {
        query::append_json(cell.text, *value);
    }
    return cell;
}

std::string table_cell(const Cell& cell) {
    if (cell.is_string) {
        return cell.text.empty() ? R"("")" : shown_text(cell.text);
    }
    return cell.text.empty() ? "null" : terminal_text(cell.text);
}

// An empty string is quoted, which tells it from null.
std::string csv_cell(const Cell& cell) {
    constexpr std::string_view kFormulaSigns = "=+-@\t\r\n";
    const std::size_t first = cell.text.find_first_not_of(' ');
    const bool is_formula =
        cell.is_string && first != std::string::npos && kFormulaSigns.contains(cell.text[first]);
    if (!is_formula && cell.text.find_first_of(",;\"\t\r\n") == std::string::npos &&
        !(cell.is_string && cell.text.empty())) {
        return cell.text;
    }
    std::string quoted = is_formula ? "\"'" : "\"";
    for (const char c : cell.text) {
        quoted.append(c == '"' ? 2 : 1, c);
    }
    return quoted + '"';
}

std::string csv_line(const std::vector<std::string>& cells) {
    std::string line;
    for (const std::string& cell : cells) {
        line.append(cell) += ',';
    }
    line.back() = '\n';
    return line;
}

}  // namespace

std::string RowWriter::page_text(const std::vector<std::string>& columns,
                                 const std::vector<Json>& rows) {
    const bool is_first = std::exchange(is_first_, false);
    std::string text;
    if (format_ == Format::kJson || columns.empty()) {
        for (const Json row : rows) {
            query::append_json(text, row);
            text += '\n';
        }
        return text;
    }
    const auto shown = format_ == Format::kCsv ? csv_cell : table_cell;
    std::vector<std::string> cells;
    cells.reserve(columns.size());
    for (const std::string& column : columns) {
        cells.push_back(shown({.text = column, .is_string = true}));
    }
    TextTable table(cells);
    text = format_ == Format::kCsv && is_first ? csv_line(cells) : "";
    for (const Json row : rows) {
        for (std::size_t i = 0; i < columns.size(); ++i) {
            cells[i] = shown(cell_of(row, columns[i]));
        }
        if (format_ == Format::kCsv) {
            text += csv_line(cells);
        } else {
            table.add(cells);
        }
    }
    if (format_ == Format::kCsv) {
        return text;
    }
    text = table.text();
    return text.substr(is_first ? 0 : text.find('\n') + 1);
}

}  // namespace kvstore::cli

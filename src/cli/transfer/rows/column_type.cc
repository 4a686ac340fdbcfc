#include "cli/transfer/rows/column_type.h"

#include <algorithm>
#include <array>
#include <utility>

#include "base/json_escape.h"
#include "base/text/ascii.h"
#include "cli/terminal/arguments.h"
#include "cli/terminal/progress_bar.h"
#include "cli/terminal/shell_words.h"
#include "cli/transfer/input/wording.h"

namespace kvstore::cli {
namespace {

constexpr std::size_t kExampleBytesMax = 100;

std::string null_label(std::uint64_t count) {
    return count == 0 ? "" : ", " + with_thousands(count) + " null";
}

std::string code_reason(CodeSign sign) {
    if (sign == CodeSign::kLeadingZero) {
        return " has a leading zero";
    }
    return sign == CodeSign::kTooLong ? " is too long for a JSON number"
                                      : " looks like a phone number";
}

}  // namespace

bool is_missing_marker(std::string_view cell) {
    static constexpr auto kMarkers = std::to_array<std::string_view>(
        {"na", "n/a", "#n/a", "<na>", "nan", "null", "none", "\\n", "-", "?", "."});
    return cell.size() <= 4 && std::ranges::any_of(kMarkers, [cell](std::string_view marker) {
               return equals_ignoring_case(cell, marker);
           });
}

std::string_view trim_cell(std::string_view cell) {
    return strip(cell, " \t");
}

void ColumnSurvey::Tally::add(std::string_view cell, std::size_t at) {
    if (++count == 1) {
        line = at;
        text = cell.substr(0, kExampleBytesMax);
    }
}

std::string ColumnSurvey::Tally::example() const {
    return quote_text(text) + " in line " + std::to_string(line);
}

void ColumnSurvey::Reading::add(const std::optional<NumberShape>& shape,
                                std::string_view cell,
                                std::size_t line) {
    if (!shape) {
        misfits.add(cell, line);
        return;
    }
    if (shape->code != CodeSign::kNone) {
        code = codes.count == 0 ? shape->code : code;
        codes.add(cell, line);
    }
    has_fraction = has_fraction || shape->has_fraction;
    has_groups = has_groups || shape->group_mark != 0;
    has_certain_number = has_certain_number || shape->has_fraction || shape->group_mark == 0 ||
                         shape->group_mark == ',';
}

void ColumnSurvey::add(std::string_view cell, std::size_t line) {
    cell = trim_cell(cell);
    if (cell.empty()) {
        ++null_count_;
        return;
    }
    const bool is_marked = std::ranges::any_of(cell, [](char c) { return c == '.' || c == ','; });
    const auto with_point = read_number(cell, '.');
    const auto with_comma = is_marked ? read_number(cell, ',') : with_point;
    if (with_point || with_comma) {
        numbers_.add(cell, line);
        with_point_.add(with_point, cell, line);
        with_comma_.add(with_comma, cell, line);
        if (is_marked) {
            marked_.add(cell, line);
        }
    } else if (is_missing_marker(cell)) {
        markers_.add(cell, line);
    } else if (equals_ignoring_case(cell, "true") || equals_ignoring_case(cell, "false")) {
        booleans_.add(cell, line);
    } else {
        (words_.count == 0 && is_number_with_unit(cell) ? units_ : words_).add(cell, line);
        // The errors of spreadsheets, such as #DIV/0!, hold no amount.
        if (figures_.count == 0 && cell.front() != '#' &&
            cell.find_first_of("0123456789") != std::string_view::npos) {
            figures_.add(cell, line);
        }
    }
}

void ColumnSurvey::add_key(std::string_view cell) {
    if (!forced_ && !survives_as_number(trim_cell(cell))) {
        forced_ = CellType::kText;
    }
}

bool ColumnSurvey::is_numeric() const {
    return forced_ ? *forced_ == CellType::kNumber
                   : numbers_.count > 0 && numbers_.count == values();
}

void ColumnSurvey::add_hints(DecimalHints& hints) const {
    if (!is_numeric() || with_point_.fits() == with_comma_.fits()) {
        return;
    }
    const Reading& reading = with_point_.fits() ? with_point_ : with_comma_;
    if (reading.has_certain_number && reading.codes.count == 0) {
        (with_point_.fits() ? hints.has_points : hints.has_commas) = true;
    }
}

ColumnType ColumnSurvey::as_text(std::string note) const {
    return {.label = "text" + null_label(null_count_), .note = std::move(note)};
}

std::string ColumnSurvey::text_note(std::string_view name) const {
    const std::string column = "column " + quote_text(name);
    if (units_.count > 0 && words_.count + booleans_.count == 0) {
        return column + " is text, because " + units_.example() + " has a unit or other letters";
    }
    if (numbers_.count > 0 && numbers_.count * 2 >= values()) {
        if (figures_.count > 0) {
            return column + " is text, because " + figures_.example() +
                   " is not a number in a known form; if it is an amount, write it like -1234.5";
        }
        const Tally& odd = words_.count > 0 ? words_ : booleans_;
        return column + " is text, because " + odd.example() + " is not a number; --null " +
               shell_word(odd.text) + " reads it as null, and --number " + shell_word(name) +
               " rejects such rows";
    }
    if (markers_.count > 0) {
        return column + " keeps " + markers_.example() + " as text; --null " +
               shell_word(markers_.text) + " reads it as null";
    }
    return {};
}

Result<char> ColumnSurvey::choose_decimal(const DecimalHints& hints) const {
    if (hints.given) {
        return *hints.given;
    }
    if (with_point_.fits() != with_comma_.fits() || marked_.count == 0) {
        return with_point_.fits() ? '.' : ',';
    }
    if (!with_point_.fits()) {
        if (!forced_) {
            return '.';  // the column becomes text
        }
        return usage_error(with_comma_.misfits.example() + " and " + with_point_.misfits.example() +
                           " have different decimal marks");
    }
    if (hints.has_points != hints.has_commas) {
        return hints.has_points ? '.' : ',';
    }
    // Programs that write decimal commas separate columns with something else.
    if (hints.is_comma_separated && !hints.has_commas && !with_point_.has_groups) {
        return '.';
    }
    return usage_error(marked_.example() + " can be a fraction or a number of thousands");
}

// Returns: why the numbers should stay text; empty if nothing speaks for that.
std::string ColumnSurvey::find_objection(std::string_view name,
                                         char decimal,
                                         const DecimalHints& hints) const {
    const Reading& reading = decimal == '.' ? with_point_ : with_comma_;
    if (!reading.fits()) {
        return reading.misfits.example() + " is not a number with a decimal " +
               (decimal == '.' ? "point" : "comma");
    }
    if (reading.codes.count > 0) {
        return reading.codes.example() + code_reason(reading.code);
    }
    if (!reading.has_certain_number && !with_point_.has_fraction) {
        return numbers_.example() + " may be a code; --number " + shell_word(name) +
               " reads it as a number";
    }
    if (!hints.given && decimal == ',' && hints.is_comma_separated && hints.has_points) {
        return marked_.example() + " has a comma, but other columns have decimal points";
    }
    return {};
}

Result<ColumnType> ColumnSurvey::choose_type(std::string_view name,
                                             const DecimalHints& hints) const {
    const std::string nulls = null_label(null_count_ + markers_.count);
    if (forced_ == CellType::kText) {
        return as_text("");
    }
    if (!forced_ && is_empty()) {
        return ColumnType{.label = "null"};
    }
    if (!forced_ && booleans_.count > 0 && booleans_.count == values()) {
        return ColumnType{.type = CellType::kBoolean, .label = "boolean" + nulls};
    }
    if (!is_numeric()) {
        return as_text(text_note(name));
    }
    const std::string column = "column " + quote_text(name);
    const Result<char> decimal = choose_decimal(hints);
    if (!decimal.ok()) {
        return usage_error(column + ": " + std::string(decimal.status().message()) +
                           "; name the decimal mark with --decimal point or --decimal comma, or "
                           "add --text " +
                           shell_word(name));
    }
    if (const std::string why = find_objection(name, *decimal, hints); !forced_ && !why.empty()) {
        return as_text(column + " is text, because " + why);
    }
    const Reading& reading = *decimal == '.' ? with_point_ : with_comma_;
    ColumnType chosen{.type = CellType::kNumber, .decimal = *decimal, .label = "integer"};
    if (reading.has_fraction) {
        chosen.label = *decimal == '.' ? "number" : "number with a decimal comma";
    }
    chosen.label += nulls;
    if (!hints.given && marked_.count > 0 && with_point_.fits() && with_comma_.fits()) {
        std::string number;
        (void)read_number(marked_.text, *decimal, &number);
        chosen.note = column + ": " + marked_.example() + " is read as " + number +
                      ", with a decimal " + (*decimal == '.' ? "point" : "comma") +
                      "; --decimal changes that";
    }
    return chosen;
}

bool append_cell_json(std::string& json, std::string_view cell, const ColumnType& column) {
    const std::string_view value = trim_cell(cell);
    if (column.type == CellType::kText && !value.empty()) {
        json += '"';
        append_json_escaped(json, cell);
        json += '"';
        return true;
    }
    if (column.type == CellType::kNumber && read_number(value, column.decimal, &json)) {
        return true;
    }
    if (column.type == CellType::kBoolean) {
        for (const std::string_view word : {"true", "false"}) {
            if (equals_ignoring_case(value, word)) {
                json += word;
                return true;
            }
        }
    }
    const bool is_null = value.empty() || is_missing_marker(value);
    json += is_null ? "null" : "";
    return is_null;
}

}  // namespace kvstore::cli

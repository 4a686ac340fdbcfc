#include "cli/transfer/rows/row_flags.h"

#include <array>
#include <string>

#include "cli/transfer/input/wording.h"

namespace kvstore::cli {
namespace {

constexpr std::string_view kRowsHeading = "Rows";
constexpr std::string_view kTablesHeading = "Rows of CSV and TSV";
constexpr std::uint64_t kHeaderLineMax = 10'000;

constexpr auto kRowFlags = std::to_array<FlagSpec>({
    {.name = "key",
     .value = "COLUMN",
     .help = "store each row as a JSON object under this column's value; repeat it for a key of "
             "several columns",
     .heading = kRowsHeading},
    {.name = "row-numbers",
     .value = "",
     .help = "as --key, with the keys 1, 2, 3 and so on",
     .heading = kRowsHeading},
    {.name = "keep-last",
     .value = "",
     .help = "accept repeated keys, and keep the last row of each",
     .heading = kRowsHeading},
    {.name = "array",
     .value = "MEMBER",
     .help = "the member of a JSON object that holds the rows",
     .heading = kRowsHeading},
    {.name = "text",
     .value = "COLUMN",
     .help = "store this column as text; can be repeated",
     .heading = kTablesHeading},
    {.name = "number",
     .value = "COLUMN",
     .help = "store this column as numbers, and reject rows with other values; can be repeated",
     .heading = kTablesHeading},
    {.name = "null",
     .value = "TEXT",
     .help = "a value that means null in every column; can be repeated",
     .heading = kTablesHeading},
    {.name = "decimal",
     .value = "point|comma",
     .help = "the decimal mark [detected]",
     .heading = kTablesHeading},
    {.name = "separator",
     .value = "CHARACTER",
     .help = "the character between values, or tab [detected]",
     .heading = kTablesHeading},
    {.name = "quotes",
     .value = "on|off",
     .help = "whether double quotes enclose values, or are text [on, unless that is doubtful]",
     .heading = kTablesHeading},
    {.name = "header-line",
     .value = "N",
     .help = "the line that names the columns [detected]",
     .heading = kTablesHeading},
    {.name = "keep-totals",
     .value = "",
     .help = "import a last row that holds the sums of the rows above",
     .heading = kTablesHeading},
});

Result<char> parse_separator(const std::string& text) {
    if (text == "tab" || text == "\\t") {
        return '\t';
    }
    if (text.size() != 1 || text.find_first_of("\"\r\n") == 0 ||
        static_cast<unsigned char>(text.front()) > 0x7f) {
        return usage_error("--separator must be tab, or one ASCII character other than a quote; " +
                           quote_text(text) + " is not");
    }
    return text.front();
}

Result<char> parse_decimal_mark(const std::string& text) {
    if (text == "point" || text == ".") {
        return '.';
    }
    if (text == "comma" || text == ",") {
        return ',';
    }
    return usage_error("--decimal must be point or comma, not " + quote_text(text));
}

}  // namespace

std::span<const FlagSpec> row_flags() {
    return kRowFlags;
}

Result<std::optional<RowOptions>> read_row_options(const Arguments& arguments) {
    if (!arguments.has("key") && !arguments.has("row-numbers")) {
        for (const FlagSpec& flag : kRowFlags) {
            if (arguments.has(flag.name)) {
                return usage_error(flag.spelled() + " needs --key COLUMN or --row-numbers");
            }
        }
        return std::optional<RowOptions>();
    }
    if (arguments.has("row-numbers") && (arguments.has("key") || arguments.has("keep-last"))) {
        return usage_error("--row-numbers cannot be combined with --key or --keep-last");
    }
    RowOptions options{.key_columns = arguments.values("key"),
                       .allows_repeats = arguments.has("keep-last"),
                       .array = arguments.value("array"),
                       .nulls = arguments.values("null"),
                       .text_columns = arguments.values("text"),
                       .number_columns = arguments.values("number"),
                       .keeps_totals = arguments.has("keep-totals")};
    if (const auto text = arguments.value("separator")) {
        KVSTORE_TRY(options.separator, parse_separator(*text));
    }
    if (const auto text = arguments.value("decimal")) {
        KVSTORE_TRY(options.decimal, parse_decimal_mark(*text));
    }
    if (const auto quotes = arguments.value("quotes")) {
        if (*quotes != "on" && *quotes != "off") {
            return usage_error("--quotes must be on or off, not " + quote_text(*quotes));
        }
        options.has_quotes = *quotes == "on";
    }
    KVSTORE_TRY(options.header_line, number_flag(arguments, "header-line", 0));
    if (arguments.has("header-line") &&
        (options.header_line == 0 || options.header_line > kHeaderLineMax)) {
        return usage_error("--header-line must be from 1 to " + std::to_string(kHeaderLineMax));
    }
    return std::optional(std::move(options));
}

}  // namespace kvstore::cli

#include "cli/transfer/rows/table_layout.h"

#include <algorithm>
#include <map>
#include <set>
#include <tuple>
#include <utility>

#include "base/parse.h"
#include "base/text/ascii.h"
#include "cli/terminal/arguments.h"
#include "cli/terminal/text_table.h"
#include "cli/transfer/input/wording.h"
#include "cli/transfer/rows/column_type.h"

namespace kvstore::cli {
namespace {

constexpr std::string_view kUsualSeparators = ",;\t|";
constexpr std::string_view kSeparatorLine = "sep=";

struct SampleRow {
    std::size_t line = 0;
    Cells cells;
    std::size_t filled = 0;  // cells with a value
    std::size_t extent = 0;  // cells up to the last value
};

// The sample as one separator splits it.
struct Candidate {
    CsvDialect dialect;
    std::vector<SampleRow> rows{};
    std::size_t header = 0;  // in `rows`
    bool has_keys = false;
    std::size_t usual_size = 0;

    // Greater is better. A single column is best read with a separator that no row has.
    [[nodiscard]] auto rank() const {
        const std::size_t size = rows.empty() ? 0 : rows[header].cells.size();
        const auto agreeing = std::ranges::count_if(
            rows, [size](const SampleRow& row) { return row.cells.size() == size; });
        return std::tuple(has_keys, size > 1 ? agreeing : 0, size, agreeing);
    }

    [[nodiscard]] std::string quote_row(std::size_t at) const {
        std::string text;
        for (const std::string& cell : rows[at].cells) {
            text += cell + dialect.separator;
        }
        text.pop_back();
        return "line " + std::to_string(rows[at].line) + " (" + quote_text(text) + ")";
    }
};

std::vector<SampleRow> split_sample(std::string_view sample,
                                    CsvDialect dialect,
                                    std::size_t first_line) {
    LineReader reader{TextSource(Bytes(sample))};
    while (reader.line_number() + 1 < first_line && reader.peek().ok() && reader.has_text()) {
        (void)reader.skip_line();
    }
    CsvReader csv(dialect);
    std::vector<SampleRow> rows;
    while (rows.size() < kLayoutLinesMax) {
        auto next = csv.next(reader);
        if (!next.ok() || !next->has_value()) {
            break;
        }
        CsvRow& read = **next;
        if (!read.cells.ok()) {
            continue;
        }
        SampleRow& row = rows.emplace_back();
        row.line = read.line;
        row.cells = *std::move(read.cells);
        for (std::size_t i = 0; i < row.cells.size(); ++i) {
            if (!trim_cell(row.cells[i]).empty()) {
                ++row.filled;
                row.extent = i + 1;
            }
        }
    }
    return rows;
}

std::vector<std::string> name_columns(const Cells& header) {
    std::set<std::string, std::less<>> written;
    for (const std::string& cell : header) {
        written.emplace(trim_cell(cell));
    }
    std::map<std::string, std::size_t> uses;
    std::vector<std::string> names;
    for (const std::string& cell : header) {
        const bool is_unnamed = trim_cell(cell).empty();
        const std::string base = is_unnamed ? "column_" + std::to_string(names.size() + 1)
                                            : std::string(trim_cell(cell));
        std::string name = base;
        if (++uses[base] > 1 || (is_unnamed && written.contains(base))) {
            std::size_t& number = uses[base];
            while (!written.insert(name = base + "_" + std::to_string(number)).second) {
                ++number;
            }
        }
        names.push_back(std::move(name));
    }
    return names;
}

bool names_keys(const SampleRow& row, const RowOptions& options) {
    return !options.key_columns.empty() && row.cells.size() <= kColumnsMax &&
           find_columns(name_columns(row.cells), options.key_columns).ok();
}

// Years are usual names of columns.
bool is_data_cell(const std::string& cell) {
    const std::string_view text = trim_cell(cell);
    const std::uint64_t year = parse_uint64(text).value_or(0);
    return (year < 1800 || year > 2200) && (read_number(text, '.') || read_number(text, ','));
}

// Titles and export details fill few cells. The header is the first row that names the key, unless
// a full row precedes it. Without such a row, it is the first that fills over half of the width,
// or a later full row of words above a row with numbers.
void find_header(Candidate& table, const RowOptions& options) {
    std::vector<std::size_t> extents;
    extents.reserve(table.rows.size());
    for (const SampleRow& row : table.rows) {
        extents.push_back(row.extent);
    }
    std::ranges::sort(extents);
    const std::size_t width = extents[extents.size() * 3 / 4];
    std::optional<std::size_t> first_wide;
    for (std::size_t i = 0; i < table.rows.size(); ++i) {
        const SampleRow& row = table.rows[i];
        // Data frames leave the name of their first column empty.
        const bool is_full =
            row.filled >= width || (row.filled + 1 == width && row.extent == width &&
                                    trim_cell(row.cells.front()).empty());
        const bool is_wide = is_full || row.filled * 2 > width;
        if ((is_wide || row.filled > 1) && names_keys(row, options)) {
            table.header = i;
            table.has_keys = true;
            return;
        }
        first_wide = !first_wide && is_wide ? i : first_wide;
        if (is_full) {
            const bool is_above_data = i + 1 < table.rows.size() &&
                                       std::ranges::none_of(row.cells, is_data_cell) &&
                                       std::ranges::any_of(table.rows[i + 1].cells, is_data_cell);
            // A row that reaches the last column is a header with empty names.
            if (is_above_data && table.rows[first_wide.value_or(i)].extent < width) {
                first_wide = i;
            }
            break;
        }
    }
    table.header = first_wide.value_or(0);
}

Candidate try_separator(std::string_view sample, char separator, const RowOptions& options) {
    Candidate table{.dialect = {.separator = separator,
                                .trims_blanks = true,
                                .allows_inner_quotes = true,
                                .has_quotes = options.has_quotes.value_or(true)}};
    const std::size_t first_line = sample.starts_with(kSeparatorLine) ? 2 : 1;
    table.rows = split_sample(
        sample, table.dialect, options.header_line != 0 ? options.header_line : first_line);
    if (table.rows.empty()) {
        return table;
    }
    if (options.header_line == 0) {
        find_header(table, options);
    } else {
        table.has_keys = names_keys(table.rows.front(), options);
    }
    std::map<std::size_t, std::size_t> counts;
    for (std::size_t i = table.header; i < table.rows.size(); ++i) {
        const std::size_t size = table.rows[i].cells.size();
        table.usual_size = ++counts[size] > counts[table.usual_size] ? size : table.usual_size;
    }
    return table;
}

Status check_header(const Candidate& table, const RowOptions& options) {
    if (table.rows.empty()) {
        return usage_error(options.header_line == 0
                               ? "the file has no header: it is empty, or a quote is not closed"
                               : "the file has no header in line " +
                                     std::to_string(options.header_line));
    }
    const SampleRow& header = table.rows[table.header];
    const std::string line = std::to_string(header.line);
    if (header.cells.size() > kColumnsMax) {
        return usage_error("line " + line + " has more than " + count_of(kColumnsMax, "column"));
    }
    const auto number = std::ranges::find_if(header.cells, is_data_cell);
    if (options.header_line == 0 && !table.has_keys && number != header.cells.end()) {
        return usage_error("the file seems to have no header: line " + line + " has the number " +
                           quote_text(*number) +
                           "; add a line that names the columns, or choose one with --header-line");
    }
    return {};
}

// A word above a column of numbers shows that its row is no row of data.
bool has_name_above_numbers(const Candidate& table) {
    const Cells& header = table.rows[table.header].cells;
    for (std::size_t column = 0; column < header.size(); ++column) {
        std::string kinds;  // w for a word and n for a number, from the header down
        for (std::size_t i = table.header; i < table.rows.size(); ++i) {
            const Cells& cells = table.rows[i].cells;
            const std::string_view cell = column < cells.size() ? trim_cell(cells[column]) : "";
            if (!cell.empty() && !is_missing_marker(cell)) {
                kinds += is_number_with_unit(cell) ? 'n' : 'w';
            } else if (i == table.header) {
                break;
            }
        }
        if (kinds.size() > 1 && kinds.rfind('w') == 0) {
            return true;
        }
    }
    return false;
}

// A separator that cuts through quoted names does not count.
bool fits_as_well(const Candidate& other, const Candidate& best) {
    const auto agreeing = std::get<1>(best.rank());
    const auto has_quote = [](const std::string& cell) {
        return cell.contains('"');
    };
    return agreeing > 0 && std::get<1>(other.rank()) == agreeing &&
           other.has_keys == best.has_keys &&
           other.rows[other.header].line == best.rows[best.header].line &&
           std::ranges::none_of(other.rows[other.header].cells, has_quote);
}

Status find_doubt(const Candidate& best, const std::vector<Candidate>& candidates) {
    const auto flag = [](const Candidate& table) {
        const char separator = table.dialect.separator;
        return "--separator " + (separator == '\t' ? "tab" : "'" + std::string(1, separator) + "'");
    };
    if (best.header > 0 && !best.has_keys && !has_name_above_numbers(best)) {
        return usage_error("the header may be " + best.quote_row(0) + " or " +
                           best.quote_row(best.header) + "; add --header-line " +
                           std::to_string(best.rows.front().line) + " or --header-line " +
                           std::to_string(best.rows[best.header].line));
    }
    for (const Candidate& other : candidates) {
        if (&other != &best && fits_as_well(other, best)) {
            return usage_error("two separators fit " + best.quote_row(best.header) +
                               " and the rows below; add " + flag(best) + " or " + flag(other));
        }
    }
    return {};
}

// A comment or a code fence above JSON would otherwise become the header of a table.
Status check_is_not_json(std::string_view sample) {
    constexpr std::size_t kLinesMax = 5;
    for (std::size_t number = 1; number <= kLinesMax && !sample.empty(); ++number) {
        const std::string_view line = trim_cell(sample.substr(0, sample.find_first_of("\r\n")));
        if (line == "[" || line == "{" || line.starts_with("{\"") || line.starts_with("[{")) {
            return usage_error("JSON begins in line " + std::to_string(number) +
                               "; remove the text above it. If this is a table, add --header-line");
        }
        sample.remove_prefix(std::min(sample.find('\n'), sample.size() - 1) + 1);
    }
    return {};
}

std::optional<std::size_t> find_column(const std::vector<std::string>& names,
                                       std::string_view wanted) {
    auto found = std::ranges::find(names, wanted);
    const auto is_like = [wanted](const std::string& name) {
        return equals_ignoring_case(name, wanted);
    };
    if (found == names.end() && std::ranges::count_if(names, is_like) == 1) {
        found = std::ranges::find_if(names, is_like);
    }
    return found == names.end() ? std::nullopt
                                : std::optional(static_cast<std::size_t>(found - names.begin()));
}

}  // namespace

Result<TableLayout> find_layout(std::string_view sample, const RowOptions& options) {
    KVSTORE_TRY_OK(options.header_line == 0 ? check_is_not_json(sample) : Status());
    std::string separators(kUsualSeparators);
    if (options.separator) {
        separators.assign(1, *options.separator);
    } else if (sample.starts_with(kSeparatorLine) && sample.size() > kSeparatorLine.size()) {
        separators.assign(1, sample[kSeparatorLine.size()]);
    } else if (sample.starts_with('"') && sample.substr(0, sample.find('\n')).contains("\" \"")) {
        separators += ' ';  // as R's write.table has it
    }
    std::vector<Candidate> candidates;
    for (const char separator : separators) {
        candidates.push_back(try_separator(sample, separator, options));
    }
    const Candidate& best = *std::ranges::max_element(
        candidates, {}, [](const Candidate& table) { return table.rank(); });
    KVSTORE_TRY_OK(check_header(best, options));
    const SampleRow& header = best.rows[best.header];
    TableLayout layout{.dialect = best.dialect,
                       .header_line = header.line,
                       .header = header.cells,
                       .names = name_columns(header.cells),
                       .usual_size = best.usual_size,
                       .notes = {},
                       .doubt = find_doubt(best, candidates)};
    if (best.header > 0) {
        layout.notes.push_back("skipped " + count_of(best.header, "row") +
                               " above the header, from " + best.quote_row(0) + "; if line " +
                               std::to_string(header.line) +
                               " is not the header, use --header-line");
    }
    return layout;
}

Result<std::vector<std::size_t>> find_columns(const std::vector<std::string>& names,
                                              const std::vector<std::string>& wanted) {
    std::vector<std::size_t> positions;
    for (const std::string& given : wanted) {
        for (const std::string& name :
             find_column(names, given) ? std::vector{given} : split_at(given, ',')) {
            const auto position = find_column(names, trim_cell(name));
            if (!position) {
                return usage_error("there is no column " + quote_text(name) + "; the columns are " +
                                   quote_list(names));
            }
            positions.push_back(*position);
        }
    }
    return positions;
}

}  // namespace kvstore::cli

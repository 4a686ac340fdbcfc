// The rows of a CSV or TSV file as JSON objects.
#include <algorithm>
#include <array>
#include <deque>
#include <limits>
#include <set>
#include <utility>

#include "base/json_escape.h"
#include "base/text/ascii.h"
#include "cli/terminal/arguments.h"
#include "cli/transfer/input/csv_reader.h"
#include "cli/transfer/input/wording.h"
#include "cli/transfer/rows/column_type.h"
#include "cli/transfer/rows/row_format.h"
#include "cli/transfer/rows/table_layout.h"

namespace kvstore::cli {
namespace {

constexpr std::size_t kFootnotesMax = 10;
constexpr std::size_t kSampleBytesMax = 2 * kCsvHeaderBytesMax;

bool has_value(const std::string& cell) {
    return !trim_cell(cell).empty();
}

// Returns: the word such as "total" that the label has; else empty.
std::string_view totals_word(std::string_view label) {
    static constexpr auto kWords = std::to_array<std::string_view>({"total",
                                                                    "totals",
                                                                    "sum",
                                                                    "summe",
                                                                    "gesamt",
                                                                    "gesamtsumme",
                                                                    "insgesamt",
                                                                    "totaal",
                                                                    "totale",
                                                                    "suma"});
    while (!label.empty()) {
        const std::string_view word = label.substr(0, label.find_first_of(" :("));
        const auto* const found = std::ranges::find_if(
            kWords, [word](std::string_view each) { return equals_ignoring_case(word, each); });
        if (found != kWords.end()) {
            return *found;
        }
        label.remove_prefix(std::min(word.size() + 1, label.size()));
    }
    return {};
}

bool is_figure(const std::string& cell) {
    return is_number_with_unit(trim_cell(cell));
}

bool is_text_cell(const std::string& cell) {
    return has_value(cell) && !is_missing_marker(trim_cell(cell)) && !is_figure(cell);
}

Status not_utf8_error(std::size_t line) {
    return usage_error("line " + std::to_string(line) + ": " + std::string(kNotUtf8));
}

Result<std::string> read_sample(LineReader& reader, std::size_t line_count) {
    std::string sample;
    for (std::size_t i = 0; i < line_count; ++i) {
        KVSTORE_TRY(const auto line, reader.peek_line(sample.size()));
        if (!line || (i > 0 && sample.size() + line->size() > kSampleBytesMax)) {
            break;
        }
        if (!is_utf8(*line)) {
            return !line->contains('\0')
                       ? not_utf8_error(i + 1)
                       : usage_error("this is a binary file; convert it to CSV or JSON");
        }
        sample.append(line->substr(0, kSampleBytesMax)) += '\n';
    }
    return sample;
}

class TableRows : public RowFormat {
public:
    explicit TableRows(RowOptions options) : options_(std::move(options)) {}

    Status start(LineReader& reader) override {
        if (columns_.empty()) {
            KVSTORE_TRY_OK(read_layout(reader));
        }
        while (reader.line_number() + 1 < layout_.header_line) {
            KVSTORE_TRY_OK(reader.skip_line());
        }
        csv_ = std::make_unique<CsvReader>(layout_.dialect);
        ahead_.clear();
        row_count_ = 0;
        return csv_->next(reader).status();
    }

    Result<std::optional<ReadRecord>> next(LineReader& reader) override {
        for (;;) {
            KVSTORE_TRY(std::optional<CsvRow> row, take_row(reader));
            if (!row || row->line >= totals_line_) {
                return std::optional<ReadRecord>();
            }
            if (row->cells.ok()) {
                KVSTORE_TRY(const bool is_data, is_data_row(*row, reader));
                if (!is_data) {
                    continue;
                }
            }
            ++row_count_;
            return std::optional(ReadRecord{
                .line = row->line,
                .record = row->cells.ok() ? convert(*row->cells, row->line) : row->cells.status()});
        }
    }

    Result<RowSummary> summarize() override {
        DecimalHints hints{
            .given = options_.decimal,
            .is_comma_separated = layout_.dialect.separator == ',' && columns_.size() > 1};
        for (const Column& column : columns_) {
            column.survey.add_hints(hints);
        }
        RowSummary summary{.columns = {}, .notes = layout_.notes};
        if (repeated_headers_ > 0) {
            summary.notes.push_back("skipped " + count_of(repeated_headers_, "repeated header"));
        }
        std::vector<std::string> dropped;
        for (std::size_t i = 0; i < columns_.size(); ++i) {
            if (!has_value(layout_.header[i]) && columns_[i].survey.is_empty()) {
                dropped.push_back(layout_.names[i]);
            } else {
                KVSTORE_TRY_OK(keep_column(i, hints, summary));
            }
        }
        if (!dropped.empty()) {
            summary.notes.push_back("dropped " + count_of(dropped.size(), "column") +
                                    " without a name and values: " + quote_list(dropped));
        }
        is_summarized_ = true;
        return summary;
    }

private:
    struct Column {
        ColumnSurvey survey;
        ColumnSum sum;
        ColumnType type;
        std::string member;  // its name as JSON, with the colon; empty: it is dropped
    };

    Status read_layout(LineReader& reader) {
        if (options_.array) {
            return usage_error("--array is for JSON, but this file is a table; leave it out");
        }
        KVSTORE_TRY(const std::string sample,
                    read_sample(reader, options_.header_line + kLayoutLinesMax));
        KVSTORE_TRY(layout_, find_layout(sample, options_));
        const auto keys = find_columns(layout_.names, options_.key_columns);
        if (!keys.ok()) {
            return usage_error(std::string(keys.status().message()) + " (line " +
                               std::to_string(layout_.header_line) +
                               "). If they are wrong, use --header-line or --separator");
        }
        KVSTORE_TRY_OK(layout_.doubt);
        keys_ = *keys;
        KVSTORE_TRY(const auto texts, find_columns(layout_.names, options_.text_columns));
        KVSTORE_TRY(const auto numbers, find_columns(layout_.names, options_.number_columns));
        columns_.resize(layout_.names.size());
        for (const std::size_t i : texts) {
            columns_[i].survey = ColumnSurvey(CellType::kText);
        }
        for (const std::size_t i : numbers) {
            if (std::ranges::find(texts, i) != texts.end()) {
                return usage_error("--text and --number both name " + quote_text(layout_.names[i]));
            }
            columns_[i].survey = ColumnSurvey(CellType::kNumber);
        }
        return {};
    }

    Status keep_column(std::size_t at, const DecimalHints& hints, RowSummary& summary) {
        Column& column = columns_[at];
        const std::string& name = layout_.names[at];
        KVSTORE_TRY(column.type, column.survey.choose_type(name, hints));
        column.member = "\"";
        append_json_escaped(column.member, name);
        column.member += "\":";
        summary.columns.push_back({.name = name, .type = column.type.label});
        if (name != trim_cell(layout_.header[at])) {
            summary.notes.push_back(
                "column " + std::to_string(at + 1) +
                (has_value(layout_.header[at]) ? " repeats a name" : " has no name") +
                ", and is stored as " + quote_text(name));
        }
        if (!column.type.note.empty()) {
            summary.notes.push_back(column.type.note);
        }
        return {};
    }

    Result<std::optional<CsvRow>> read_row(LineReader& reader) {
        KVSTORE_TRY(std::optional<CsvRow> row, csv_->next(reader));
        if (row && !options_.has_quotes.has_value() && row->cells_per_line != 0 &&
            (row->cells_per_line == columns_.size() || row->cells_per_line == layout_.usual_size)) {
            return usage_error("a quote joins lines " + std::to_string(row->line) + " to " +
                               std::to_string(reader.line_number()) +
                               ", which each look like a row; add --quotes off if quotes are text, "
                               "or --quotes on if this is one row");
        }
        return row;
    }

    Result<std::optional<CsvRow>> take_row(LineReader& reader) {
        if (ahead_.empty()) {
            return read_row(reader);
        }
        std::optional<CsvRow> row(std::move(ahead_.front()));
        ahead_.pop_front();
        return row;
    }

    // Errors: the row is not UTF-8. All of such a file is suspect.
    Result<bool> is_data_row(const CsvRow& row, LineReader& reader) {
        if (!std::ranges::all_of(*row.cells, is_utf8)) {
            return not_utf8_error(row.line);
        }
        // Files that were joined have their header several times.
        if (columns_.size() > 1 && *row.cells == layout_.header) {
            ++repeated_headers_;
            return false;
        }
        if (!is_summarized_ && !options_.keeps_totals && columns_.size() > 1) {
            KVSTORE_TRY_OK(check_for_totals(*row.cells, row.line, reader));
        }
        return row.line < totals_line_;
    }

    // Whether the row has a number other than 0, and each is the sum of at least `count_min` above.
    [[nodiscard]] bool adds_up(const Cells& cells, std::uint64_t count_min) const {
        bool has_figure = false;
        for (std::size_t i = 0; i < cells.size(); ++i) {
            if (is_figure(cells[i])) {
                if (i >= columns_.size() ||
                    !columns_[i].sum.matches(trim_cell(cells[i]), count_min)) {
                    return false;
                }
                has_figure = has_figure || cells[i].find_first_of("123456789") != std::string::npos;
            }
        }
        return has_figure;
    }

    // Totals are skipped only if they are the last row, add up, and have a label such as "Total" or
    // begin with an empty cell. A row with only some of these signs gets a note.
    Status check_for_totals(const Cells& cells, std::size_t line, LineReader& reader) {
        const auto first = std::ranges::find_if(cells, has_value);
        if (first == cells.end() || std::any_of(first + 1, cells.end(), is_text_cell)) {
            return {};
        }
        const std::string_view word = totals_word(trim_cell(*first));
        // A label that several rows have is a category.
        const bool has_label = !word.empty() && labels_.insert(word).second;
        const bool is_marked = has_label || (first != cells.begin() && is_figure(*first));
        const bool is_sum = adds_up(cells, is_marked ? 2 : 3);
        if (!has_label && !is_sum) {
            return {};
        }
        KVSTORE_TRY(const bool is_last, has_only_footnotes_left(reader));
        const std::string where = "line " + std::to_string(line) + " (" + quote_text(*first) + ")";
        if (is_last && is_sum && is_marked) {
            totals_line_ = line;
            layout_.notes.push_back(
                "skipped the totals in " + where +
                (ahead_.empty() ? "" : ", and " + count_of(ahead_.size(), "row") + " below") +
                "; --keep-totals imports them");
        } else if (is_last || (is_sum && has_label)) {
            layout_.notes.push_back(where + " is imported as a row, " +
                                    (is_sum ? "although it is" : "because it is not") +
                                    " the sum of the rows above; remove it if it holds totals");
        }
        return {};
    }

    Result<bool> has_only_footnotes_left(LineReader& reader) {
        const auto is_footnote = [](const CsvRow& row) {
            return row.cells.ok() && std::ranges::count_if(*row.cells, has_value) <= 1;
        };
        while (ahead_.size() <= kFootnotesMax && std::ranges::all_of(ahead_, is_footnote)) {
            KVSTORE_TRY(std::optional<CsvRow> row, read_row(reader));
            if (!row) {
                return true;
            }
            ahead_.push_back(*std::move(row));
        }
        return false;
    }

    // In a row of another size, values may have moved to the wrong columns. Empty cells at the end
    // may differ from the header only if most rows do that.
    [[nodiscard]] Status check_cell_count(const Cells& cells) const {
        const Cells& longer = cells.size() > columns_.size() ? cells : layout_.header;
        const auto common = static_cast<std::ptrdiff_t>(std::min(cells.size(), columns_.size()));
        if (cells.size() == columns_.size() ||
            (cells.size() == layout_.usual_size &&
             std::none_of(longer.begin() + common, longer.end(), has_value))) {
            return {};
        }
        std::string advice = cells.size() > columns_.size()
                                 ? "quote values that contain the separator"
                                 : "write a separator for each empty value";
        if (cells.size() == columns_.size() + 1 && cells.size() == layout_.usual_size) {
            advice =
                "if the rows begin with row names, as from R's write.table, add a name for them at "
                "the start of the header; otherwise " +
                advice;
        }
        return usage_error("the row has " + count_of(cells.size(), "value") +
                           ", but the header in line " + std::to_string(layout_.header_line) +
                           " has " + count_of(columns_.size(), "column") + "; " + advice);
    }

    [[nodiscard]] Result<Bytes> key_of(const Cells& cells) const {
        Bytes key = keys_.empty() ? std::to_string(row_count_) : "";
        for (const std::size_t i : keys_) {
            if (!has_value(cells[i])) {
                return usage_error("the key column " + quote_text(layout_.names[i]) + " is empty");
            }
            if (!key.empty()) {
                key += kKeyPartSeparator;
            }
            key += trim_cell(cells[i]);
        }
        return key;
    }

    Result<ImportRecord> convert(Cells& cells, std::size_t line) {
        KVSTORE_TRY_OK(check_cell_count(cells));
        cells.resize(columns_.size());
        for (const std::string& null : options_.nulls) {
            std::ranges::replace_if(
                cells, [&null](const std::string& cell) { return trim_cell(cell) == null; }, "");
        }
        KVSTORE_TRY(Bytes key, key_of(cells));
        if (!is_summarized_) {
            for (std::size_t i = 0; i < cells.size(); ++i) {
                columns_[i].survey.add(cells[i], line);
                columns_[i].sum.add(trim_cell(cells[i]));
            }
            for (const std::size_t i : keys_) {
                columns_[i].survey.add_key(cells[i]);
            }
            return make_import_record(std::move(key), "");
        }
        json_.assign(1, '{');
        for (std::size_t i = 0; i < cells.size(); ++i) {
            const Column& column = columns_[i];
            if (column.member.empty()) {
                continue;
            }
            if (json_.size() > 1) {
                json_ += ',';
            }
            json_ += column.member;
            if (!append_cell_json(json_, cells[i], column.type)) {
                return usage_error(quote_text(cells[i]) + " in column " +
                                   quote_text(layout_.names[i]) + " is not a " +
                                   (column.type.type == CellType::kNumber ? "number" : "boolean"));
            }
        }
        json_ += '}';
        return make_import_record(std::move(key), json_);
    }

    RowOptions options_;
    TableLayout layout_;
    std::vector<Column> columns_;
    std::vector<std::size_t> keys_;
    std::size_t repeated_headers_ = 0;
    std::set<std::string_view> labels_;  // of rows that look like totals
    std::size_t totals_line_ = std::numeric_limits<std::size_t>::max();  // where the rows end
    bool is_summarized_ = false;
    // Of the current pass.
    std::unique_ptr<CsvReader> csv_;
    std::deque<CsvRow> ahead_;  // read to see whether a row is the last
    std::uint64_t row_count_ = 0;
    std::string json_;
};

}  // namespace

std::unique_ptr<RowFormat> make_table_rows(RowOptions options) {
    return std::make_unique<TableRows>(std::move(options));
}

}  // namespace kvstore::cli

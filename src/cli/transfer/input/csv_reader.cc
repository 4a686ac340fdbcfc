#include "cli/transfer/input/csv_reader.h"

#include <algorithm>
#include <deque>
#include <utility>

#include <csv.h>

#include "base/assert.h"
#include "cli/terminal/arguments.h"

namespace kvstore::cli {
namespace {

// More than the largest key and value take together.
constexpr std::size_t kRowBytesMax = 64U << 20U;
// More than any header has. A line of separators would otherwise take 32 times its size.
constexpr std::size_t kCellsMax = kCsvHeaderBytesMax + 2;

bool is_blank_cell(std::string_view cell) {
    return cell.find_first_not_of(' ') == std::string_view::npos;
}

Status inner_quote_error(std::size_t first_line, std::size_t last_line) {
    return usage_error(
        "a quote within a value: put the value into quotes, and write each quote in it twice" +
        (last_line == first_line
             ? ""
             : "; nothing up to line " + std::to_string(last_line) + " was imported"));
}

}  // namespace

// Splits text into rows of cells with libcsv.
class RowParser {
public:
    RowParser(CsvDialect dialect, unsigned char options) : dialect_(dialect), options_(options) {
        begin();
    }
    RowParser(const RowParser&) = delete;
    RowParser& operator=(const RowParser&) = delete;
    ~RowParser() { ::csv_free(&parser_); }

    // Rows come out at their ends. Returns: false for quotes that mean nothing; the row that was
    // open is dropped then.
    bool take(std::string_view text) {
        const std::size_t taken =
            ::csv_parse(&parser_, text.data(), text.size(), on_cell, on_row, this);
        if (taken == text.size()) {
            return true;
        }
        KVSTORE_ASSERT(::csv_error(&parser_) == CSV_EPARSE);
        ::csv_free(&parser_);
        begin();
        return false;
    }

    std::deque<Cells> rows;

private:
    static constexpr std::size_t kGrowBytes = 64U << 10U;
    static constexpr std::size_t kReservedCellsMax = 256;

    void begin() {
        cells_.clear();
        KVSTORE_ASSERT(::csv_init(&parser_, options_) == 0);
        ::csv_set_delim(&parser_, static_cast<unsigned char>(dialect_.separator));
        ::csv_set_blk_size(&parser_, kGrowBytes);
        if (!dialect_.has_quotes) {
            ::csv_set_quote(&parser_, 0xff);  // no byte of UTF-8
        }
        if (!dialect_.trims_blanks) {
            ::csv_set_space_func(&parser_, [](unsigned char) { return 0; });
        }
    }

    static void on_cell(void* text, std::size_t size, void* self) {
        Cells& cells = static_cast<RowParser*>(self)->cells_;
        if (cells.size() < kCellsMax) {
            cells.emplace_back(static_cast<const char*>(text), size);
        } else if (size > 0) {
            // One surplus value is enough to have the row refused.
            cells.back().assign(static_cast<const char*>(text), size);
        }
    }
    static void on_row(int /*end*/, void* self) {
        auto* const parser = static_cast<RowParser*>(self);
        parser->rows.push_back(std::exchange(parser->cells_, {}));
        parser->cells_.reserve(std::min(parser->rows.back().size(), kReservedCellsMax));
    }

    CsvDialect dialect_;
    unsigned char options_;
    ::csv_parser parser_{};
    Cells cells_;
};

CsvReader::CsvReader(CsvDialect dialect)
    : dialect_(dialect), strict_(std::make_unique<RowParser>(dialect, CSV_STRICT)) {}

CsvReader::~CsvReader() = default;

Result<std::optional<CsvRow>> CsvReader::next(LineReader& reader) {
    std::deque<Cells>& rows = strict_->rows;
    for (;;) {
        while (!rows.empty()) {
            Cells cells = std::move(rows.front());
            rows.pop_front();
            // Spreadsheets save rows that were used once as separators alone.
            if (!std::ranges::all_of(cells, is_blank_cell)) {
                return std::optional(CsvRow{.line = row_line_,
                                            .cells = std::move(cells),
                                            .cells_per_line = cells_per_line_});
            }
        }
        auto next = reader.next();
        if (!next.ok()) {
            if (open_bytes_ > 0 || next.status().code() != Code::kTooLarge) {
                return next.status();
            }
            KVSTORE_TRY_OK(reader.skip_line());
            return std::optional(CsvRow{.line = reader.line_number(), .cells = next.status()});
        }
        std::optional<std::string>& line = *next;
        if (open_bytes_ > 0 && (!line || open_bytes_ > kRowBytesMax)) {
            return usage_error(
                "line " + std::to_string(row_line_) + ": a quote starts here and is not closed" +
                (dialect_.allows_inner_quotes ? "; --quotes off reads quotes as text" : ""));
        }
        if (!line) {
            return std::optional<CsvRow>();
        }
        if (open_bytes_ == 0) {
            row_line_ = reader.line_number();
        }
        count_cells(*line);
        *line += '\n';
        if (!take_line(*line)) {
            return std::optional(CsvRow{.line = row_line_,
                                        .cells = inner_quote_error(row_line_, reader.line_number()),
                                        .cells_per_line = cells_per_line_});
        }
    }
}

void CsvReader::count_cells(std::string_view line) {
    const auto count = static_cast<std::size_t>(std::ranges::count(line, dialect_.separator)) + 1;
    if (open_bytes_ == 0) {
        first_line_cells_ = count;
        cells_per_line_ = 0;
    } else if (line.find_first_not_of(" \r") != std::string_view::npos) {
        first_line_cells_ = count == first_line_cells_ ? count : 0;
        cells_per_line_ = first_line_cells_;
    }
}

bool CsvReader::take_line(std::string_view line) {
    const bool begins_row = open_bytes_ == 0;
    bool is_valid = strict_->take(line);
    // Without CSV_STRICT, a wrong quote can swallow the following lines, so it gets only this one.
    if (!is_valid && begins_row && dialect_.allows_inner_quotes) {
        RowParser lenient(dialect_, 0);
        is_valid = lenient.take(line) && !lenient.rows.empty();
        strict_->rows = std::move(lenient.rows);
    }
    // Blank lines make no row, and leave none open.
    const bool is_empty = begins_row && line.find_first_not_of(" \t\r\n") == std::string_view::npos;
    open_bytes_ = !is_valid || !strict_->rows.empty() || is_empty ? 0 : open_bytes_ + line.size();
    return is_valid;
}

std::optional<Cells> split_csv_line(std::string_view line, CsvDialect dialect) {
    RowParser parser(dialect, CSV_STRICT);
    if (!parser.take(std::string(line) + "\n") || parser.rows.size() != 1) {
        return std::nullopt;
    }
    return std::move(parser.rows.front());
}

}  // namespace kvstore::cli

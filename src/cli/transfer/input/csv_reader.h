// Rows of cells from delimited text, with quotes as in RFC 4180.
#pragma once

#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"
#include "cli/terminal/input.h"

namespace kvstore::cli {

using Cells = std::vector<std::string>;

inline constexpr std::size_t kCsvHeaderBytesMax = 1U << 20U;

struct CsvDialect {
    char separator = ',';
    bool trims_blanks = false;         // outside quotes, as in "key, value"
    bool allows_inner_quotes = false;  // as in 5" disk, if the row has one line
    bool has_quotes = true;            // false: a quote is an ordinary character
};

struct CsvRow {
    std::size_t line = 0;  // where it begins
    // Errors: what is wrong with this row; the following rows can be read.
    Result<Cells> cells;
    // If it spans lines that would each have the same number of cells without quotes: that number.
    std::size_t cells_per_line = 0;
};

class RowParser;

// Runs on one thread; blocks.
class CsvReader {
public:
    explicit CsvReader(CsvDialect dialect);
    CsvReader(const CsvReader&) = delete;
    CsvReader& operator=(const CsvReader&) = delete;
    ~CsvReader();

    // Skips rows that have only blank cells. Returns: nullopt at the end.
    // Errors: those of LineReader; kInvalidArgument: a quote is never closed.
    Result<std::optional<CsvRow>> next(LineReader& reader);

private:
    // Returns: false if the quotes of the open row are invalid.
    bool take_line(std::string_view line);

    void count_cells(std::string_view line);

    CsvDialect dialect_;
    std::unique_ptr<RowParser> strict_;
    std::size_t row_line_ = 0;          // where the last row begins
    std::size_t open_bytes_ = 0;        // of a row that has not ended
    std::size_t first_line_cells_ = 0;  // of the last row; 0 once another of its lines differs
    std::size_t cells_per_line_ = 0;
};

// Returns: the cells of a line; nullopt unless it is exactly one valid row.
[[nodiscard]] std::optional<Cells> split_csv_line(std::string_view line, CsvDialect dialect);

}  // namespace kvstore::cli

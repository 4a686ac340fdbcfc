// Finds the separator and the header of a table from its first lines.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"
#include "cli/transfer/input/csv_reader.h"
#include "cli/transfer/rows/row_format.h"

namespace kvstore::cli {

inline constexpr std::size_t kLayoutLinesMax = 100;
inline constexpr std::size_t kColumnsMax = 16'384;

struct TableLayout {
    CsvDialect dialect;
    std::size_t header_line = 0;
    Cells header;                    // as written
    std::vector<std::string> names;  // trimmed, distinct and not empty
    std::size_t usual_size = 0;      // the most frequent number of cells in the first rows
    std::vector<std::string> notes;
    Status doubt;  // another header or separator fits as well, and a flag must decide
};

// `sample` is the start of the file, in whole lines.
// Errors: kInvalidArgument: there is no header, or it has more than kColumnsMax columns.
Result<TableLayout> find_layout(std::string_view sample, const RowOptions& options);

// Returns: the positions of the `wanted` names. A name may differ in case if that is unambiguous,
// and "a,b" stands for two columns unless one has that name.
// Errors: kInvalidArgument, with the names that exist.
Result<std::vector<std::size_t>> find_columns(const std::vector<std::string>& names,
                                              const std::vector<std::string>& wanted);

}  // namespace kvstore::cli

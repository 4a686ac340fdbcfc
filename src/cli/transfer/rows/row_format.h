// The rows of an ordinary file as records: a key from some columns, and the row as a JSON object.
#pragma once

#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/status.h"
#include "cli/terminal/input.h"
#include "cli/transfer/input/record_reader.h"

namespace kvstore::cli {

// Joins the values of a key with several columns.
inline constexpr char kKeyPartSeparator = ':';

struct RowOptions {
    std::vector<std::string> key_columns{};  // empty: the key is the row's number, from 1
    bool allows_repeats = false;
    // Only for JSON.
    std::optional<std::string> array{};  // the member that holds the rows
    // Only for tables.
    std::optional<char> separator{};
    std::optional<char> decimal{};
    std::optional<bool> has_quotes{};  // nullopt: yes, but refuse those that may be stray
    std::size_t header_line = 0;       // 0: find it
    std::vector<std::string> nulls{};
    std::vector<std::string> text_columns{};
    std::vector<std::string> number_columns{};
    bool keeps_totals = false;
};

struct ColumnSummary {
    std::string name;
    std::string type;
};

struct RowSummary {
    std::vector<ColumnSummary> columns;
    std::vector<std::string> notes;  // on all that was skipped, renamed or assumed
};

// A file that is read at least twice. Until summarize(), next() gathers the types of the columns,
// and its records have only keys. Runs on one thread; blocks.
class RowFormat : public RecordFormat {
public:
    // Begins a pass. Requires: `reader` is at the start of the file.
    // Errors: those of LineReader; kInvalidArgument: the options do not fit the file.
    virtual Status start(LineReader& reader) = 0;
    // Ends the first pass. Errors: kInvalidArgument: a column's numbers are ambiguous.
    virtual Result<RowSummary> summarize() = 0;
};

[[nodiscard]] std::unique_ptr<RowFormat> make_table_rows(RowOptions options);
[[nodiscard]] std::unique_ptr<RowFormat> make_json_rows(RowOptions options);

}  // namespace kvstore::cli

// Chooses one type for a column from all its cells, and converts cells to JSON.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/status.h"
#include "cli/transfer/rows/number_text.h"

namespace kvstore::cli {

enum class CellType : std::uint8_t { kText, kNumber, kBoolean };

struct ColumnType {
    CellType type = CellType::kText;
    char decimal = '.';
    std::string label = "text";  // for the user: "integer, 2 null"
    std::string note{};          // what the user should check; may be empty
};

// What the options and the whole file say about decimal marks.
struct DecimalHints {
    std::optional<char> given{};
    bool has_points = false;  // some column can only be read with a decimal point
    bool has_commas = false;
    bool is_comma_separated = false;
};

// What the cells of one column look like. Its size does not grow with their number.
class ColumnSurvey {
public:
    explicit ColumnSurvey(std::optional<CellType> forced = {}) : forced_(forced) {}

    // An empty cell is null.
    void add(std::string_view cell, std::size_t line);
    // Also call this for a key column. It becomes text if a number would change the cell.
    void add_key(std::string_view cell);
    void add_hints(DecimalHints& hints) const;
    // Errors: kInvalidArgument: the numbers have two readings, and nothing decides between them.
    [[nodiscard]] Result<ColumnType> choose_type(std::string_view name,
                                                 const DecimalHints& hints) const;
    [[nodiscard]] bool is_empty() const { return values() + markers_.count == 0; }

private:
    // Cells of one kind, with the first of them.
    struct Tally {
        std::uint64_t count = 0;
        std::size_t line = 0;
        std::string text;

        void add(std::string_view cell, std::size_t at);
        [[nodiscard]] std::string example() const;
    };
    // The numbers, as read with one decimal mark.
    struct Reading {
        Tally misfits;
        Tally codes;
        CodeSign code = CodeSign::kNone;  // of the first
        bool has_fraction = false;
        bool has_groups = false;
        bool has_certain_number = false;  // not only digits in groups, as in an IP address

        void add(const std::optional<NumberShape>& shape, std::string_view cell, std::size_t line);
        [[nodiscard]] bool fits() const { return misfits.count == 0; }
    };

    [[nodiscard]] std::uint64_t values() const {
        return numbers_.count + booleans_.count + units_.count + words_.count;
    }
    [[nodiscard]] bool is_numeric() const;
    [[nodiscard]] ColumnType as_text(std::string note) const;
    [[nodiscard]] std::string text_note(std::string_view name) const;
    [[nodiscard]] Result<char> choose_decimal(const DecimalHints& hints) const;
    [[nodiscard]] std::string find_objection(std::string_view name,
                                             char decimal,
                                             const DecimalHints& hints) const;

    std::optional<CellType> forced_;
    std::uint64_t null_count_ = 0;
    Tally markers_;  // such as NA: null, unless the column is text
    Tally numbers_;
    Tally booleans_;
    Tally units_;
    Tally words_;
    Tally figures_;  // those of the units and words that have digits
    Tally marked_;   // numbers with a point or a comma
    Reading with_point_;
    Reading with_comma_;
};

// Returns: false if the cell does not have the type. `json` is then unchanged.
[[nodiscard]] bool append_cell_json(std::string& json,
                                    std::string_view cell,
                                    const ColumnType& column);

// Whether it is how R, pandas, spreadsheets or databases write a missing value, such as NA.
[[nodiscard]] bool is_missing_marker(std::string_view cell);

// Removes the spaces and tabs around a cell.
[[nodiscard]] std::string_view trim_cell(std::string_view cell);

}  // namespace kvstore::cli

// Numbers as tables hold them: 1234.5, 1,234.5, 1.234,5, 1 234,5 or 1.2e3.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace kvstore::cli {

// Why digits are probably an identifier.
enum class CodeSign : std::uint8_t { kNone, kLeadingZero, kTooLong, kPhoneNumber };

struct NumberShape {
    bool has_fraction = false;  // or an exponent
    char group_mark = 0;        // between thousands; ' ' for all spaces and apostrophes
    CodeSign code = CodeSign::kNone;
};

// Reads `text` with `decimal`, a point or a comma, as its decimal mark. The other may separate
// thousands. Appends the number with all its digits to `json`, unless that is null.
// Returns: nullopt if it is no number, or beyond the range of a double.
[[nodiscard]] std::optional<NumberShape> read_number(std::string_view text,
                                                     char decimal,
                                                     std::string* json = nullptr);

// Whether it is a number with a currency sign or a short unit, such as "$5" or "12 kg".
[[nodiscard]] bool is_number_with_unit(std::string_view text);

// Whether a JSON number would be read back as exactly this text, whatever the file's decimal mark.
[[nodiscard]] bool survives_as_number(std::string_view text);

// The sum of a column's numbers, with or without units, for both decimal marks.
class ColumnSum {
public:
    // Ignores other text.
    void add(std::string_view text);
    // Whether `text` is the sum of at least `count_min` numbers. Fractions may have been rounded.
    [[nodiscard]] bool matches(std::string_view text, std::uint64_t count_min) const;

private:
    struct Sum {
        char decimal = '.';
        double value = 0;
        std::uint64_t count = 0;
        std::size_t places = 0;  // the most digits after the mark
    };

    std::array<Sum, 2> sums_{Sum{.decimal = '.'}, Sum{.decimal = ','}};
};

}  // namespace kvstore::cli

// Finds parts of a JSON text as they were written. A parser rounds numbers to 64 bits, so data
// that is passed on as JSON is taken from the text.
//
// All functions require valid JSON. On other text they stay within bounds.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

namespace kvstore::http {

// Iterates over the items of an array, or the members of an object.
class JsonParts {
public:
    // Skips what stands before the first bracket, such as a byte order mark.
    explicit JsonParts(std::string_view text);

    // Returns: the next value; nullopt at the end.
    std::optional<std::string_view> next();
    // The decoded name of the member that next() returned.
    [[nodiscard]] std::string name() const;

private:
    std::string_view take_value();

    std::string_view rest_;
    std::string_view name_;  // with its quotes
    bool is_object_ = false;
};

// Returns: the value of the last member with that name, which is the one that the parser keeps.
[[nodiscard]] std::optional<std::string_view> find_member_source(std::string_view object,
                                                                 std::string_view name);

// Decodes a JSON string that is given with its quotes.
[[nodiscard]] std::string decode_json_string(std::string_view quoted);

// Returns: the text without the white space between its tokens.
[[nodiscard]] std::string compact_json(std::string_view text);

// Returns: the position of the quote that closes the string opened at `at`, or the text's size.
[[nodiscard]] std::size_t end_of_json_string(std::string_view text, std::size_t at);

}  // namespace kvstore::http

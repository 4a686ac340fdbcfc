// Splits a line of the shell or of a transaction script into words, and quotes words for a shell.
#pragma once

#include <initializer_list>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"
#include "cli/terminal/arguments.h"

namespace kvstore::cli {

// Splits at spaces. Single or double quotes around a whole word, or a backslash
// before a space, keep spaces in the word. A JSON object or array is one word.
// Between double quotes a backslash escapes the next character (\n, \t, \r and
// \xNN as in C).
// Errors: kInvalidArgument: a quote is not closed at the end of its word, or a
//         backslash precedes another letter or a digit.
Result<std::vector<std::string>> split_words(std::string_view line);
// Removes the first word from `line`. Nullopt: there is none. Errors: as above.
Result<std::optional<std::string>> take_word(std::string_view& line);

// One word for the user's shell. It has no byte that could steer a terminal.
[[nodiscard]] std::string shell_word(std::string_view text);
// Those of `flags` that were given, each after a space, for a command that the user can copy.
[[nodiscard]] std::string given_flags(const Arguments& arguments,
                                      std::span<const FlagSpec> flags,
                                      std::initializer_list<std::string_view> except);

}  // namespace kvstore::cli

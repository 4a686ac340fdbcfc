// Recognizes an ordinary file that is imported without --key, and says what to type.
#pragma once

#include <memory>
#include <optional>
#include <string>

#include "cli/transfer/input/record_reader.h"

namespace kvstore::cli {

// What the user typed.
struct TypedImport {
    std::string path;
    std::optional<std::string> prefix{};
    std::string other_flags{};  // as given_flags() returns them
};

// Returns the records of `format`. If they are all foreign, it returns instead one error with the
// command that imports the rows of the file.
[[nodiscard]] std::unique_ptr<RecordFormat> with_row_advice(std::unique_ptr<RecordFormat> format,
                                                            TypedImport typed);

}  // namespace kvstore::cli

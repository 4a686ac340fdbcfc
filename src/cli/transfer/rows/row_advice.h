// Recognizes an ordinary file that is imported without --key, and says what to type.
#pragma once

#include <memory>
#include <string>

#include "cli/transfer/record_reader.h"

namespace kvstore::cli {

// Returns the records of `format`. If they are all foreign, it returns instead one error with the
// command that imports the rows of the file `path`.
[[nodiscard]] std::unique_ptr<RecordFormat> with_row_advice(std::unique_ptr<RecordFormat> format,
                                                            std::string path);

}  // namespace kvstore::cli

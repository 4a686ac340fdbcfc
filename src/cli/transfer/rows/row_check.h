// The first pass over a file of rows. It finds the types and the repeated keys, so that a file
// that cannot be imported as it is meant is refused before anything is written.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "base/callback.h"
#include "base/status.h"
#include "cli/terminal/input.h"
#include "cli/terminal/progress_bar.h"
#include "cli/transfer/rows/repeated_keys.h"
#include "cli/transfer/rows/row_format.h"

namespace kvstore::cli {

// A file at the start of the pass that gives whole records.
struct CheckedRows {
    LineReader reader;
    std::unique_ptr<RecordFormat> format;
    std::string report;  // lines with the types and the notes
};

// Runs on one thread; blocks.
class RowCheck {
public:
    // Each call opens the file at its start.
    using Opener = Callback<Result<LineReader>()>;

    RowCheck(Opener open, RowOptions options);

    // Reads some thousand rows. Returns: false at the end.
    // Errors: those of RowFormat and RepeatFinder.
    Result<bool> step();
    [[nodiscard]] Progress progress() const;
    // Requires: step() has returned false.
    // Errors: those of step(); kInvalidArgument: a key is repeated, or most rows are invalid.
    Result<CheckedRows> finish();

private:
    Status begin();
    Result<LineReader> restart();
    Result<std::string> describe(const Repeats& repeats);

    Opener open_;
    RowOptions options_;
    std::optional<LineReader> reader_;
    std::unique_ptr<RowFormat> format_;
    RepeatFinder keys_;
    std::uint64_t row_count_ = 0;
    std::uint64_t bad_count_ = 0;
    Status first_fault_;
};

}  // namespace kvstore::cli

// Finds the rows of a file that have the same key, in constant memory.
#pragma once

#include <compare>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "base/bytes.h"
#include "base/status.h"
#include "cli/transfer/rows/scratch_file.h"

namespace kvstore::cli {

struct Repeats {
    std::uint64_t count = 0;  // of rows whose key an earlier row has
    // The first such row, and the first row with its key.
    std::uint64_t row = 0;
    std::uint64_t earlier_row = 0;
};

// An external merge sort of the keys' 128-bit hashes. A row takes 24 bytes of a temporary file,
// which is created only for more than `run_size` rows.
class RepeatFinder {
public:
    explicit RepeatFinder(std::size_t run_size = 1U << 18U) : run_size_(run_size) {}

    // Errors: those of ScratchFile.
    Status add(ByteView key, std::uint64_t row);
    // Call it once. Errors: those of ScratchFile.
    Result<Repeats> finish();

private:
    struct Entry {
        std::uint64_t high = 0;
        std::uint64_t low = 0;
        std::uint64_t row = 0;

        auto operator<=>(const Entry&) const = default;
    };

    Status write_run();
    Status merge_runs();
    // Requires: entries come in their order.
    void count(const Entry& entry);

    std::size_t run_size_;
    std::vector<Entry> entries_;
    std::optional<ScratchFile> runs_;  // sorted; all but the last have `run_size_` entries
    std::size_t stored_count_ = 0;
    std::optional<Entry> first_of_key_;
    Repeats repeats_;
};

}  // namespace kvstore::cli

// Copies of the changed rows of one table, in the order of their changes.
//
// The core only appends. Sorting is left to whoever reads first, which is a thread of the pool: the
// core cuts the rows into runs and says which runs are to be merged, and does neither itself. Runs
// are merged like the digits of a binary counter, so a reader meets a few, however many readers
// came before it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <mutex>
#include <optional>
#include <vector>

#include "base/bytes.h"
#include "storage/engine.h"

namespace kvstore::storage::tiered {

// Rows in the order of their keys, the newest of each key.
//
// Runs on   Any thread. The first call that reads it sorts it, and others wait for that.
class SortedRun {
public:
    using Chunks = std::vector<std::unique_ptr<char[]>>;
    struct Row {
        ByteView value;
        bool is_erased = false;
    };

    // `rows` are entries in `chunks`, oldest first.
    SortedRun(std::shared_ptr<const Chunks> chunks, std::vector<const char*> rows);
    SortedRun(std::shared_ptr<const SortedRun> older, std::shared_ptr<const SortedRun> newer);

    // Its rows before those of one key became one.
    [[nodiscard]] std::size_t weight() const { return weight_; }

    [[nodiscard]] std::optional<Row> find(ByteView key) const;
    // It shows erased rows too, and keeps the run alive. Making it sorts nothing.
    [[nodiscard]] static std::unique_ptr<Cursor> cursor(std::shared_ptr<const SortedRun> run);

    [[nodiscard]] const std::vector<const char*>& rows() const;

private:
    std::shared_ptr<const Chunks> chunks_;
    std::size_t weight_;
    mutable std::once_flag is_sorted_;
    mutable std::vector<const char*> rows_;
    // Until it is sorted; null: it is no merge.
    mutable std::shared_ptr<const SortedRun> older_;
    mutable std::shared_ptr<const SortedRun> newer_;
};

// Oldest first.
using Runs = std::vector<std::shared_ptr<const SortedRun>>;

// Runs on   One core.
class Journal {
public:
    // Returns: the row, which lasts as long as the journal.
    const char* put(ByteView key, ByteView head, ByteView tail) { return add(key, head, tail, 0); }
    // For a journal that is never shared.
    const char* put_marked(ByteView key, ByteView value, std::uint8_t marks) {
        return add(key, value, {}, marks);
    }
    void erase(ByteView key);

    // Appends all rows so far to `runs`. They outlive the journal.
    void share(Runs& runs);

    [[nodiscard]] std::uint64_t bytes() const { return bytes_; }

private:
    const char* add(ByteView key, ByteView head, ByteView tail, std::uint8_t marks);

    std::shared_ptr<SortedRun::Chunks> chunks_;  // other threads only keep it alive
    char* free_ = nullptr;                       // in the last chunk
    std::size_t free_size_ = 0;
    std::vector<const char*> unshared_;
    Runs runs_;
    std::uint64_t bytes_ = 0;
};

}  // namespace kvstore::storage::tiered

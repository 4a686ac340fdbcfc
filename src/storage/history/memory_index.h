// The lifetimes that a part of a file ends, in memory and in the order of their keys.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <vector>

#include "base/bytes.h"
#include "base/id.h"
#include "storage/history/key_index.h"
#include "storage/history/selection.h"

namespace kvstore::storage::history {

// Blocks as in key_index.h, but small. Each has the bounds of its revisions, so a search passes
// over the other versions of a key that changes often.
//
// Runs on  Immutable.
class IndexRun {
public:
    // The blocks that a search has not seen yet.
    struct Cursor {
        std::size_t begin = 0;
        std::size_t end = 0;
    };

    // Sorts, and so takes long.
    explicit IndexRun(IndexBuilder builder);

    [[nodiscard]] Cursor find(const PastQuery& query) const;
    // Offers up to `blocks_max` blocks that may have a record of the query's revision.
    // Returns: how many it has offered. With fewer, the search is complete.
    std::size_t search(Cursor& cursor,
                       std::size_t blocks_max,
                       std::uint64_t file,
                       Selection& selection) const;
    void copy_to(IndexBuilder& builder) const;

    [[nodiscard]] std::size_t row_count() const { return row_count_; }
    [[nodiscard]] std::uint64_t memory_bytes() const;

private:
    struct Bounds {
        Revision born_min{UINT64_MAX};
        Revision ended_max{};

        void add(const Lifetime& lifetime);
        [[nodiscard]] bool includes(Revision at) const { return born_min <= at && at < ended_max; }
    };
    struct Block {
        Bounds bounds{};
        std::size_t offset = 0;
    };

    [[nodiscard]] ByteView bytes_of(std::size_t block) const;
    [[nodiscard]] ByteView first_key(const Block& block) const;

    std::size_t row_count_;
    Bytes bytes_;
    std::vector<Block> blocks_;
    std::vector<Bounds> groups_;  // each of so many consecutive blocks
};

// Answers reads of the revisions `at_min` to `at_max` for the first `indexed_size` bytes of a file.
struct MemoryIndex {
    [[nodiscard]] bool serves(Revision at) const { return at_min <= at && at <= at_max; }
    [[nodiscard]] bool needs(const Lifetime& lifetime) const {
        return lifetime.born <= at_max && lifetime.ended > at_min;
    }
    // Adds a run, and merges it with those of a similar size. It takes long, on any thread.
    void add(IndexBuilder builder);
    // How many rows add() sorts for a run of so many.
    [[nodiscard]] std::size_t rows_to_sort(std::size_t rows) const;
    [[nodiscard]] std::uint64_t memory_bytes() const;

    Revision at_min{};
    Revision at_max{};
    std::uint64_t indexed_size = 0;
    // Each is more than twice as large as the next, so there are few.
    std::vector<std::shared_ptr<const IndexRun>> runs{};
};

}  // namespace kvstore::storage::history

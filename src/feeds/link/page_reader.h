// Reads the pages of collections as they were at a revision.
#pragma once

#include <cstddef>
#include <cstdint>
#include <utility>
#include <vector>

#include "kv/kv.h"

namespace kvstore::feeds {

// It reads ahead, so that many small collections in the order of their keys share one read.
//
// Lifetime  Ends before its Kv. Runs on the core of that Kv.
class PageReader {
public:
    struct Query {
        ShardId shard{};
        Revision revision{};
        Bytes key{};
        std::uint64_t id = 0;
        std::uint64_t first_page = 1;
        std::size_t bytes_max = 0;  // a piece ends with the page that reaches it
        bool reads_ahead = false;
    };
    struct Piece {
        std::vector<std::pair<std::uint64_t, Bytes>> pages{};
        std::size_t bytes = 0;        // with their keys
        std::uint64_t next_page = 0;  // 0: the collection has no more
    };

    explicit PageReader(kv::Kv& kv) : kv_(kv) {}

    // Errors: those of read_hidden_rows().
    async::Task<Result<Piece>> read(Query query);
    // Frees the rows that were read ahead.
    void clear() { held_ = {}; }

private:
    // All hidden rows from `from` on and before `to`.
    struct Held {
        ShardId shard{};
        Revision revision{};
        Bytes from{};
        Bytes to{};
        std::vector<mvcc::ScanRow> rows{};
    };

    kv::Kv& kv_;
    Held held_;
};

}  // namespace kvstore::feeds

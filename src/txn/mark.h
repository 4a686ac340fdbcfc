// The parts of one transaction. Its decision holds them for the recovery, and the history of each
// shard that it changed holds them for watches.
//
//     16 bytes  id
//     each part: varint shard, varint revision before, 1 byte (1 changes, 2 is prepared)
#pragma once

#include <optional>
#include <vector>

#include "base/bytes.h"
#include "base/id.h"
#include "txn/id.h"

namespace kvstore::txn {

struct Mark {
    struct Part {
        ShardId shard;
        // Every earlier change of the part's keys has this revision or a lower one.
        Revision before;
        bool changes = false;
        bool is_prepared = false;  // and so needs settling

        friend bool operator==(const Part&, const Part&) = default;
    };

    Id id;
    std::vector<Part> parts;

    friend bool operator==(const Mark&, const Mark&) = default;
};

[[nodiscard]] Bytes encode_mark(const Mark& mark);
[[nodiscard]] std::optional<Mark> decode_mark(ByteView bytes);

}  // namespace kvstore::txn

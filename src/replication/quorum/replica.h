// Answers the looks and writes of coordinators, this node's among them.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>

#include "async/task.h"
#include "replication/quorum/codec.h"

namespace kvstore::replication::slices {

class Slice;

// Lifetime  Owned by its Slice.
class Replica {
public:
    explicit Replica(Slice& slice) : slice_(slice) {}

    void on_request(NodeId from, const Message& message);

    // `row` lasts until the next call of the store.
    // Returns: nullopt: the row is read from the disk, and `from` gets the answer later.
    std::optional<Verdict> look(NodeId from, std::uint64_t request, const Look& look, Row& row);
    // Returns: kDone: `from` gets the answer later. Else the write was refused.
    Verdict write(NodeId from, const Message& message);

    // Whether this replica answers reads of `range` that name `epoch`.
    [[nodiscard]] Verdict judge_read(TokenRange range, Epoch epoch);

private:
    Verdict show(const Look& look, ByteView stored, Row& row);
    async::Task<void> load(NodeId from, std::uint64_t request, Look look, Bytes place);
    void answer_look(NodeId to, std::uint64_t request, Verdict verdict, const Row& row);
    void answer(NodeId to, std::uint64_t request, Verdict verdict, ByteView row = {});

    Slice& slice_;
    std::size_t load_count_ = 0;
};

}  // namespace kvstore::replication::slices

// Requests by which transactions and snapshots validate their reads. They need level 2.
#pragma once

#include <cstdint>
#include <vector>

#include "base/fields.h"
#include "kv/shard/replica_requests.h"
#include "txn/id.h"

namespace kvstore::kv {

// Checks that earlier reads are still valid, and that none of their keys is locked for writing.
struct CheckUnchanged {
    struct Range {
        Bytes from;
        Bytes to;
        std::uint64_t sum = 0;  // txn::RangeSum

        static auto fields(auto& it) { return field_list(it.from, it.to, it.sum); }
    };
    struct Response : ShardRevisions {
        bool is_unchanged = false;
    };
    async::Task<Status> run(LocalRead* here, Response* response) const;

    Revision since{};
    std::vector<Bytes> keys{};
    std::vector<Range> ranges{};
    std::vector<Bytes> expiring{};  // must not have expired
    // Also counts a key of `ranges` that was created and deleted since, which the sums do not show.
    bool checks_deletes = false;
};

// For the deciding shard of a transaction.
struct GetDecision {
    struct Response {
        bool is_committed = false;
        Bytes participants{};  // an encoded txn::Mark, if committed
    };
    [[nodiscard]] static ReadPolicy policy() { return {.accepts_closed = true}; }
    async::Task<Status> run(LocalRead* here, Response* response) const;

    txn::Id transaction{};
};

}  // namespace kvstore::kv

// Keeps writers away from keys for a moment, for a reader that they would otherwise starve.
//
// A read lock is a prepare that only reads, outranks every transaction and has no deciding shard. Its
// leader ends it after a short time, so a reader that dies stops nobody for long.
#pragma once

#include <cstdint>
#include <span>
#include <vector>

#include "kv/shard/internal/ticket.h"
#include "txn/lock_table.h"

namespace kvstore::kv {

// Lifetime  Within one call. It lets go when it ends.
class ReadLock {
public:
    ReadLock(Proposer& proposer, const TransactionRetry& retry, async::Deadline deadline);
    ReadLock(const ReadLock&) = delete;
    ReadLock& operator=(const ReadLock&) = delete;
    ~ReadLock() { let_go(); }

    // Asks a shard to hold these. Requires: they only read, and are at least one.
    void add(ShardId shard, std::span<const txn::Claim> claims);
    // Asks a shard to hold all its keys, and to tell its digest.
    void add_whole(ShardId shard);
    // Returns: the revision of each shard, in the order of add().
    // Errors:  all without effect; kLocked is worth another try.
    async::Task<Result<std::vector<Revision>>> wait();
    // Of the shards of add_whole(), after wait().
    [[nodiscard]] const std::vector<std::uint64_t>& digests() const { return digests_; }
    // Returns: whether all held without a gap, and so all at one moment.
    async::Task<bool> release();

private:
    void prepare(ShardId shard, mvcc::Command command);
    std::vector<Pending> let_go();

    Proposer& proposer_;
    Ticket ticket_;
    std::uint32_t timeout_ms_;
    async::Deadline deadline_;
    std::vector<ShardId> shards_;
    std::vector<Pending> prepares_;
    std::vector<std::uint64_t> digests_;
};

// For the failure of a step that cannot have shown to anybody: the same without an effect. If trying
// again at once may help, it is kLocked.
[[nodiscard]] Status as_harmless(const Status& why);

}  // namespace kvstore::kv

// The writes of a keyspace: to one shard, to several as a transaction or a batch, or to its ring.
#pragma once

#include <cstdint>
#include <span>
#include <vector>

#include "kv/data/range_delete.h"
#include "kv/quorum/leaderless.h"
#include "kv/txn/transactions.h"

namespace kvstore::kv {

// The coroutines continue with the keyspace that has taken the name of a dropped one, also if
// another node created it.
//
// Lifetime  Owned by its Kv.
// Runs on   One core.
// Never     Reports effect none for a write of which a part may be done.
class Writes {
public:
    Writes(Transactions& transactions, Leaderless& leaderless)
        : core_(transactions.core()),
          admission_(transactions.proposer().admission()),
          transactions_(transactions),
          leaderless_(leaderless) {}

    // Hands an mvcc::Operation or an mvcc::Command to its shard, and reports the outcome to
    // `proposal`. Sets `shard`; to 0 for a quorum keyspace or a closing shard, which alone need the
    // context. Later writes may overtake one for which Keyspace::is_closing() holds.
    // Requires: no put names a lease. Errors: as Admission::submit().
    template <typename Write>
    Status submit(const CallContext& context,
                  const Keyspace& keyspace,
                  const Write& write,
                  replication::Proposal* proposal,
                  ShardId* shard) {
        if (keyspace.is_quorum()) [[unlikely]] {
            *shard = ShardId();
            return leaderless_.submit(context, keyspace, write, proposal);
        }
        if (keyspace.is_closing(write)) [[unlikely]] {
            *shard = ShardId();
            submit_movable(context, keyspace, write, proposal);
            return {};
        }
        return admission_.submit(keyspace, write, proposal, shard);
    }
    // See Admission::submit_run(). Requires: as submit().
    std::size_t submit_run(const Keyspace& keyspace,
                           std::span<const mvcc::Operation> run,
                           replication::Proposal* proposal,
                           ShardId* shard) {
        return admission_.submit_run(keyspace, run, proposal, shard);
    }
    // As execute(), for keys of several shards and for request ids. Copies the command, which later
    // ones may overtake. `proposal` is told the deciding shard's revision, context.session all.
    void submit_slowly(CallContext context,
                       KeyspaceHandle keyspace,
                       const mvcc::Command& command,
                       replication::Proposal* proposal);

    // Over several shards it is a transaction. The views in `command` must live until it returns.
    // Errors: as submit(), then as Proposal::on_failed(); kDeadlineExceeded: effect none when it
    //         had passed before the call, unknown when it passes before the outcome is known.
    //         kLocked, kNoLease. Conditions that do not hold are outcomes, not errors.
    async::Task<Result<CommandOutcome>> execute(CallContext context,
                                                KeyspaceHandle keyspace,
                                                const mvcc::Command* command);
    // The same on this very keyspace, which is strong, for a caller that keeps the Kv from stopping.
    async::Task<Result<CommandOutcome>> execute_in_keyspace(const CallContext* context,
                                                            KeyspaceHandle keyspace,
                                                            const mvcc::Command* command);
    // Independent operations: those of one shard are one command, the shards know nothing of each
    // other. `operations` and what they show must live until the call returns.
    // Errors: those of execute(), where nothing was done in any shard; else each has its own.
    async::Task<Result<BatchOutcome>> execute_batch(CallContext context,
                                                    KeyspaceHandle keyspace,
                                                    const std::vector<mvcc::Operation>* operations);
    // For each operation, what its table's schema says, as far as that needs no stored value.
    [[nodiscard]] std::vector<Status> check_schemas(
        const Keyspace& keyspace, const std::vector<mvcc::Operation>& operations) const;
    // As execute_batch() on this very keyspace, for a caller that keeps the Kv from stopping.
    async::Task<Result<BatchOutcome>> execute_matching(
        const CallContext* context,
        KeyspaceHandle keyspace,
        const std::vector<mvcc::Operation>* operations);
    async::Task<Result<BatchOutcome>> execute_batch_in(
        const CallContext* context,
        KeyspaceHandle keyspace,
        const std::vector<mvcc::Operation>* operations);
    // Deletes what is in the range (`to` empty: to the last key), one shard after the other.
    // For the modes, see delete_strong_range(). A quorum keyspace ignores the mode, and deletes a
    // page of keys at a time.
    // Errors: as execute(); with effect unknown where some shards are done.
    async::Task<Result<RangeDeletion>> delete_range(CallContext context,
                                                    KeyspaceHandle keyspace,
                                                    Bytes from,
                                                    Bytes to,
                                                    DeleteMode mode = DeleteMode::kWholeShards);

private:
    void submit_movable(const CallContext& context,
                        const Keyspace& keyspace,
                        const mvcc::Operation& operation,
                        replication::Proposal* proposal);
    void submit_movable(const CallContext& context,
                        const Keyspace& keyspace,
                        const mvcc::Command& command,
                        replication::Proposal* proposal);
    // One attempt of execute_batch_in(), by the shards of now.
    async::Task<Result<BatchOutcome>> execute_parts(const CallContext* context,
                                                    KeyspaceHandle keyspace,
                                                    const std::vector<mvcc::Operation>* operations);
    async::Task<Result<BatchOutcome>> execute_whole(const CallContext* context,
                                                    KeyspaceHandle keyspace,
                                                    const std::vector<mvcc::Operation>* operations);
    async::Task<void> execute_moved(const CallContext* context,
                                    KeyspaceHandle keyspace,
                                    const std::vector<mvcc::Operation>* operations,
                                    BatchOutcome* batch);
    async::Task<Result<RangeDeletion>> delete_range_in(
        const CallContext* context, KeyspaceHandle keyspace, Bytes from, Bytes to, DeleteMode mode);

    CoreContext& core_;
    Admission& admission_;
    Transactions& transactions_;
    Leaderless& leaderless_;
};

}  // namespace kvstore::kv

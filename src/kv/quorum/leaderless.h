// The reads and writes of quorum keyspaces.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <vector>

#include "kv/shard/admission.h"
#include "kv/types/outcome.h"
#include "mvcc/shard/shard.h"

namespace kvstore::kv {

// Each operation becomes calls of single keys, or is refused with kUnimplemented before anything is
// done. Reads and Writes have the contracts.
//
// Lifetime    Owned by its Kv. Callers of the coroutines are inside its gate.
// Runs on     One core.
// Invariants  a request's bytes count from its beginning until its last write has ended
class Leaderless {
public:
    // Of one request.
    static constexpr std::size_t kKeysMax = 100'000;

    Leaderless(CoreContext& core, Admission& admission) : core_(core), admission_(admission) {}

    // Key by key. If one fails, `proposal` is told that, with the effect of all.
    Status submit(const CallContext& context,
                  const Keyspace& keyspace,
                  const mvcc::Command& command,
                  replication::Proposal* proposal);
    Status submit(const CallContext& context,
                  const Keyspace& keyspace,
                  const mvcc::Operation& operation,
                  replication::Proposal* proposal) {
        return submit_all(context, keyspace, {&operation, 1}, proposal);
    }
    async::Task<Result<CommandOutcome>> execute(const CallContext* context,
                                                KeyspaceHandle keyspace,
                                                const mvcc::Command* command);
    async::Task<Result<BatchOutcome>> execute_batch(const CallContext* context,
                                                    KeyspaceHandle keyspace,
                                                    const std::vector<mvcc::Operation>* operations);
    // Returns: 0 for a range without bounds, which is deleted without being counted.
    async::Task<Result<std::uint64_t>> delete_range(const CallContext* context,
                                                    KeyspaceHandle keyspace,
                                                    Bytes from,
                                                    Bytes to);

    async::Task<Result<Records>> get_many(const CallContext* context,
                                          KeyspaceHandle keyspace,
                                          const std::vector<Bytes>* keys,
                                          std::size_t values_bytes_max);
    // A range is a filter: every row is looked at. A page may be empty though it has more.
    async::Task<Result<mvcc::ScanPage>> scan(const CallContext* context,
                                             KeyspaceHandle keyspace,
                                             mvcc::ScanRequest request);

private:
    Status submit_all(const CallContext& context,
                      const Keyspace& keyspace,
                      std::span<const mvcc::Operation> operations,
                      replication::Proposal* proposal);

    CoreContext& core_;
    Admission& admission_;
    std::size_t writing_bytes_ = 0;  // of the writes under way
};

}  // namespace kvstore::kv

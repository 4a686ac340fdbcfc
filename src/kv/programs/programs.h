// Programs as a core submits them: in batches to the leader of a shard, or run here if they need
// several shards or only read. docs/internals/programs.md has the protocol.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <vector>

#include "kv/data/writes.h"
#include "kv/programs/program_call.h"
#include "replication/program_runner.h"

namespace kvstore::kv {

using replication::ProgramRunner;

class BatchSender;
class CrossShardQueues;
class Reads;

// Lifetime  Owned by its Kv.
// Runs on   One core.
class Programs {
public:
    static constexpr std::size_t kProgramBytesMax = mvcc::kValueBytesMax - kVarintBytesMax;

    // `home` is null on the main core. Requires: as ShardClient.
    Programs(ShardClient& reader, Reads& reads, Writes& writes, Programs* home);
    Programs(const Programs&) = delete;
    Programs& operator=(const Programs&) = delete;
    ~Programs();

    // Null: none any more. Requires: its gate is closed then.
    void set_runner(ProgramRunner* runner) { runner_ = runner; }
    [[nodiscard]] ProgramRunner* runner() const { return runner_; }

    // Errors: kUnimplemented: it is a quorum keyspace, or the cluster is below level 3. The message
    //         begins with `what`.
    [[nodiscard]] Status check_supported(const Keyspace& keyspace, std::string_view what) const;

    // Runs it on the leader of `shard`, or across shards if it turns out to need others. It is done
    // once, also when the leader changes meanwhile. `call` is told later, never within this call.
    // Requires: check_supported(); the keyspace is not dropped.
    // Errors:   kTooLarge, kUnavailable: refused without effect, and `call` is not told.
    Status submit(const KeyspaceHandle& keyspace, const ShardHandle& shard, ProgramCall* call);

    // For a program that is known to need several shards. Those of one sender run in order.
    // Errors: as Writes::execute(); kLocked: its keys kept changing. kInvalidArgument: it has a
    //         request id.
    async::Task<Result<Bytes>> run_across(KeyspaceHandle keyspace, const ProgramCall* call);

    // Runs a program that only reads `keys`, which are all in `shard`, on a replica of it.
    // Returns: its reply; nullopt: submit() it instead. Errors: as Reads::get_many().
    async::Task<Result<std::optional<Bytes>>> read(CallContext context,
                                                   ShardHandle shard,
                                                   const std::vector<Bytes>* keys,
                                                   const Bytes* program);
    // The same on this node's replica only.
    async::Task<Result<std::optional<Bytes>>> read_here(CallContext context,
                                                        ShardHandle shard,
                                                        const std::vector<Bytes>* keys,
                                                        const Bytes* program);

    // Whether a program of this core was submitted before the shard began to close.
    [[nodiscard]] bool has_unmovable(ShardId shard) const;

private:
    friend class BatchSender;

    // A program that finds all lanes busy misses the next write to the log.
    static constexpr std::size_t kLanesMax = 32;

    using Lanes = std::vector<std::unique_ptr<BatchSender>>;

    Lanes& lanes_of(const ShardHandle& shard);
    [[nodiscard]] std::uint8_t choose_lane(const Lanes& lanes) const;

    ShardClient& reader_;
    CoreContext& core_;
    Writes& writes_;
    Programs& home_;
    std::vector<Programs*> by_core_;  // empty on a worker core
    ProgramRunner* runner_ = nullptr;
    // By lane: how many shards have a batch under way.
    std::array<std::uint32_t, kLanesMax> busy_counts_{};
    // A restore can bring a shard back under a new handle.
    std::multimap<ShardId, Lanes> senders_;
    std::unique_ptr<CrossShardQueues> queues_;
};

}  // namespace kvstore::kv

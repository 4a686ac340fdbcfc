// The checks that every write passes before it is proposed: limits of size, and of memory.
#pragma once

#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <span>
#include <utility>

#include "kv/context/core_context.h"

namespace kvstore::kv {

// Lifetime  Owned by its Kv.
// Runs on   One core. The main core measures the memory; every core reads the result.
// Never     Proposes a command that mvcc::decode_command() would refuse.
class Admission {
public:
    static constexpr Duration kMemoryCheckInterval = std::chrono::milliseconds(100);

    // `home` is null on the main core.
    Admission(CoreContext& core, const Admission* home)
        : core_(core),
          memory_(home != nullptr ? home->memory_ : measured_),
          memory_bytes_at_start_(core.limits().memory_bytes_max) {}
    Admission(const Admission&) = delete;
    Admission& operator=(const Admission&) = delete;
    ~Admission() { stop(); }

    // Errors: kInvalidArgument: no command could keep these limits.
    static Status check_configured(const Limits& limits);
    // Errors of both: kTooLarge.
    Status check_limits(const mvcc::Operation& operation) const;
    Status check_limits(const mvcc::Command& command) const;
    // For a write that adds data. Errors: kMemoryFull.
    Status check_room(const Keyspace& keyspace) const {
        return is_memory_full() ? check_needs_no_memory(keyspace) : Status();
    }

    // Checks the limits and proposes, without allocating. `shard`, if given, is set before the
    // proposal gets its outcome.
    // Errors: those of Group::propose(). kInvalidArgument: the keys are in several shards.
    //         kMemoryFull: the write may add data to the memory engine, which is at its limit.
    Status submit(const Keyspace& keyspace,
                  const mvcc::Operation& operation,
                  replication::Proposal* proposal,
                  ShardId* shard = nullptr);
    Status submit(const Keyspace& keyspace,
                  const mvcc::Command& command,
                  replication::Proposal* proposal,
                  ShardId* shard = nullptr);
    // As Group::propose_run(), for the first operations that pass the limits and share a shard.
    std::size_t submit_run(const Keyspace& keyspace,
                           std::span<const mvcc::Operation> run,
                           replication::Proposal* proposal,
                           ShardId* shard);
    // As submit(), for a caller that is inside the gate. Requires: `shard` is not gone.
    Status submit_to(const Keyspace& keyspace,
                     KeyspaceShard& shard,
                     const mvcc::Command& command,
                     replication::Proposal* proposal);

    [[nodiscard]] bool is_memory_full() const { return memory_.is_full; }
    // Whether more than three quarters of the limit are in use.
    [[nodiscard]] bool is_memory_scarce() const {
        const std::uint64_t limit = memory_.bytes_max;
        return limit != 0 && memory_.bytes > limit / 4 * 3;
    }

    // ---- for the main core ----

    // Measures the memory from now on, if it has a limit.
    void start();
    void stop() { core_.env().clock.cancel_timer(std::exchange(memory_timer_, env::TimerId())); }
    // Sets Limits::memory_bytes_max; 0: to what it was at the start.
    void limit_memory(std::uint64_t bytes);

private:
    struct alignas(64) Memory {
        std::atomic<bool> is_full = false;
        std::atomic<std::uint64_t> bytes = 0;
        std::atomic<std::uint64_t> bytes_max = 0;
    };

    Status check_key(ByteView key, std::size_t bytes_max) const;
    Status check_value(ByteView value) const;
    Status check_needs_no_memory(const Keyspace& keyspace) const;
    void check_memory();

    Memory measured_;  // used on the main core only
    CoreContext& core_;
    const Memory& memory_;  // the main core's
    const std::uint64_t memory_bytes_at_start_;
    env::TimerId memory_timer_;
};

}  // namespace kvstore::kv

// The time by which programs across shards see hash fields expire.
//
// This node's clock can differ from a leader's by kClockMarginMs. If a program has read a hash with a
// deadline that close, it runs again at a time that it has learned from that leader, as the stamp of
// an empty command. That time is later than any read before the program, and every write with an
// earlier stamp is applied before the program is validated.
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <vector>

#include "kv/data/writes.h"
#include "kv/programs/fetching_source.h"

namespace kvstore::kv {

// Lifetime  All attempts of one batch.
// Runs on   One core.
class ProgramClock {
public:
    ProgramClock(CoreContext& core, Writes& writes) : core_(core), writes_(writes) {}

    // Returns: the date for the next attempt; nullopt: this node's clock will do.
    // Errors:  those of a write, without effect.
    async::Task<Result<std::optional<std::uint64_t>>> ask_leaders(const CallContext* context,
                                                                  KeyspaceHandle keyspace);
    // Whether the attempt on `source` has judged all fields as their leaders do. If not, the next
    // one asks more leaders. Requires: the keyspace is not dropped.
    [[nodiscard]] bool was_exact_for(const FetchingSource& source, const Keyspace& keyspace);

private:
    async::Task<Result<std::uint64_t>> ask_leader(const CallContext* context,
                                                  KeyspaceHandle keyspace,
                                                  ByteView key,
                                                  Duration pause);

    CoreContext& core_;
    Writes& writes_;
    std::vector<Bytes> keys_;  // one of each shard to ask
    std::set<ShardId> asked_;  // for the last attempt
};

}  // namespace kvstore::kv

// A keyspace at a time of the past.
//
// Each shard names its last revision by then. A transaction over shards reaches them at different
// times, and counts whole as soon as one part lies within. Its other parts are then `early`: reads
// lay them over their shard. That is sound, since their keys were locked in between.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "kv/shard/backup_requests.h"
#include "kv/shard/shard_client.h"
#include "kv/types/position.h"

namespace kvstore::kv {

struct ReadPoint {
    // Errors: kInvalidArgument: not what text() gave.
    static Result<ReadPoint> parse(std::string_view text);
    // For URLs as it is. It has no '~'.
    [[nodiscard]] std::string text() const;

    std::uint64_t time_ms = 0;  // since 1970
    Position position;
};

// What the early revisions wrote. Nullopt: they deleted the key.
using EarlyWrites = std::map<Bytes, std::optional<OwnedRecord>>;

// Finds moments in the history of shards. It keeps nothing between calls.
//
// Lifetime  Owned by its Kv.
// Runs on   One core.
class Past {
public:
    explicit Past(ShardClient& reader) : core_(reader.core()), reader_(reader) {}

    // For the shards of a range (`to` empty: to the last key).
    // Errors: kCompacted; kLocked: a transaction of that time is not settled yet; those of a read.
    async::Task<Result<ReadPoint>> find_read_point(
        CallContext context, KeyspaceHandle keyspace, Bytes from, Bytes to, std::uint64_t time_ms);
    async::Task<Result<EarlyWrites>> read_early_writes(KeyspaceHandle keyspace,
                                                       const Position* position,
                                                       async::Deadline deadline);

    // One moment of all these keyspaces, each given as its shards. No transaction is half in it. If two
    // or more shards are being written, their writes wait for two commits.
    // Returns: the points of each keyspace; none of one that did not answer.
    // Errors:  kLocked, and those of a write, all without effect.
    async::Task<Result<std::vector<std::vector<ShardPoint>>>> take_cluster_cut(
        std::vector<std::vector<ShardId>> keyspaces);

private:
    async::Task<Result<ReadPoint>> find_read_point_once(const CallContext* context,
                                                        KeyspaceHandle keyspace,
                                                        ByteView from,
                                                        ByteView to,
                                                        std::uint64_t time_ms);

    CoreContext& core_;
    ShardClient& reader_;
};

}  // namespace kvstore::kv

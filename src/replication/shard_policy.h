// What the modules above decide about the upkeep of a core's replicas.
#pragma once

#include <cstdint>
#include <optional>

#include "base/id.h"
#include "mvcc/cache/cache_options.h"
#include "replication/program_runner.h"
#include "storage/engines.h"

namespace kvstore::replication {

struct ShardDescription;

// Lifetime  Outlives the host, or until it is taken back by set_policy(nullptr).
class ShardPolicy {
public:
    // The replica on this core leads, and its ledger may have something that is due. Called about
    // ten times a second then.
    virtual void tend_ledger(ShardId /*shard*/) {}
    // How far the shard's history, of so many bytes, may be compacted. By age alone it is `expired`.
    virtual Revision compaction_limit(ShardId /*shard*/,
                                      std::uint64_t /*bytes*/,
                                      Revision expired) {
        return expired;
    }
    // The replica on this core leads, and has programs to run.
    virtual ProgramSite program_site(ShardId /*shard*/) { return {}; }
    // With the shard's share of the limit. Asked several times a second for each replica.
    virtual mvcc::CacheOptions cache_options(ShardId /*shard*/) { return {}; }
    // As storage::CompressionFinder, also for a slice.
    virtual std::optional<storage::Compression> find_compression(const ShardDescription& /*of*/) {
        return std::nullopt;
    }

protected:
    ~ShardPolicy() = default;
};

}  // namespace kvstore::replication

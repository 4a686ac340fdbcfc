// The system shard as a metadata::Store.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "kv/data/reads.h"
#include "kv/data/writes.h"
#include "metadata/store.h"

namespace kvstore::kv {

// Reads every row of a replica of the system shard. Errors: kCorruption; kUnavailable: it is closing.
Result<metadata::SystemRows> read_system_rows(replication::Group& system);

// Lifetime  Owned by the Catalog.
// Runs on   The home core.
class SystemStore final : public metadata::Store {
public:
    SystemStore(ShardClient& reader, Reads& reads, Writes& writes);

    async::Task<Result<metadata::SystemRows>> read(async::Deadline deadline) override;
    async::Task<Result<metadata::SystemRows>> read_some(std::vector<Bytes> keys) override;
    [[nodiscard]] std::optional<metadata::SystemRows> read_local(MapVersion known) override;
    [[nodiscard]] bool is_leader() const override;

    [[nodiscard]] const KeyspaceHandle& keyspace() const { return system_; }
    // How often a read of all rows or a write could not reach the system shard.
    [[nodiscard]] std::uint64_t miss_count() const { return miss_count_; }

private:
    async::Task<Status> write(std::vector<metadata::Change> changes,
                              async::Deadline deadline,
                              metadata::Durability durability) override;
    Result<std::shared_ptr<const metadata::SystemRows>> adopt(metadata::SystemRows rows) override;

    CoreContext& core_;
    ShardClient& reader_;
    Reads& reads_;
    Writes& writes_;
    KeyspaceHandle system_;
    std::uint64_t miss_count_ = 0;
};

}  // namespace kvstore::kv

// How a restore fills a keyspace aside and gives it its name. A keyspace that had the name is
// shelved: it stays under another for a day. docs/internals/backup.md has the steps.
#pragma once

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "kv/catalog/catalog.h"

namespace kvstore::kv {

// A restore may replace a quorum keyspace. Older programs drop every ring that is closed.
inline constexpr Level kReplaceRingLevel{4};

struct Publication {
    std::string staged;
    std::string name;
    Duration history{};
    Revision whole_at;
    ShardId replaces;  // the keyspace that has the name; 0: none has
    // It begins only while this row of the system shard is as given.
    std::pair<Bytes, Bytes> permit{};
};

// Lifetime  Owned by the main core's Kv. Its state is rows of the system shard.
// Runs on   The main core.
class Restores {
public:
    Restores(Catalog& catalog, ShardClient& reader)
        : core_(reader.core()), catalog_(catalog), store_(catalog.store()), reader_(reader) {}

    // Proposes operations to a keyspace of Catalog::create_aside(). Their views live until it
    // returns. Limits of size do not apply.
    // Returns: the number of the last result.
    // Errors:  those of Writes::execute(); of the first refused operation.
    async::Task<Result<std::int64_t>> execute(KeyspaceHandle keyspace,
                                              ShardId shard,
                                              std::vector<mvcc::Operation> operations);
    // Gives a keyspace its name in one write. After an error, tend_shelf() may still finish it.
    // Errors: kConflict: the records have changed. Those of a write.
    async::Task<Status> publish(Publication publication);
    // Every node calls it now and then while a keyspace is shelved.
    async::Task<Status> tend_shelf();

private:
    [[nodiscard]] KeyspaceHandle find_by_id(ShardId id) const;
    async::Task<Status> swap(ShardId shelved);
    async::Task<Status> tend_shelved(ShardId shelved);
    // Returns: whether it may hold a record.
    async::Task<Result<bool>> reopen_shards(KeyspaceHandle keyspace, async::Deadline deadline);

    CoreContext& core_;
    Catalog& catalog_;
    metadata::Store& store_;
    ShardClient& reader_;
};

}  // namespace kvstore::kv

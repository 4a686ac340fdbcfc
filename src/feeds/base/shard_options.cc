#include "feeds/base/shard_options.h"

#include <vector>

#include "feeds/base/shared.h"

namespace kvstore::feeds {

async::Task<Status> set_shard_option(kv::Kv* kv,
                                     std::string keyspace_name,
                                     std::string_view name,
                                     Bytes value) {
    const kv::KeyspaceHandle keyspace = kv->keyspaces().find(keyspace_name);
    if (keyspace == nullptr || !keyspace->has(kv::Capability::kShardLog)) {
        co_return Status();
    }
    const kv::Inside inside = kv->enter();
    KVSTORE_CO_TRY_OK(inside.status());
    mvcc::Command command;
    command.operations.push_back(
        {.kind = mvcc::OperationKind::kSetOption, .key = name, .argument = value});
    std::vector<kv::Pending> proposals;
    for (const kv::ShardHandle& shard : keyspace->shards()) {
        proposals.push_back(kv->shard_client().proposer().propose_own(
            shard->id(), command, kv->deadline_after(kCallTimeout)));
    }
    Status first;
    for (const kv::Pending& proposal : proposals) {
        const Result<kv::CommandOutcome> outcome = co_await proposal->done();
        first = first.ok() ? outcome.status() : first;
        if (first.ok() && !outcome->operations.empty() &&
            outcome->operations.front().code != Code::kOk) {
            first = Status(Code::kUnimplemented,
                           "a shard has not reached the cluster's version yet; try again");
        }
    }
    co_return first;
}

}  // namespace kvstore::feeds

// The steps of one split or merge, from its announcement to the records of its children.
//
// A close is proposed only after the shard's record names its announcement. The record forgets that
// only after the shard has withdrawn it. So any node may finish the work at any time, also beside
// another: it withdraws the announcement, and the shard answers whether it was closed before.
// docs/internals/split.md has the protocol.
#pragma once

#include <optional>
#include <vector>

#include "kv/catalog/reshard_notices.h"
#include "kv/shard/shard_client.h"

namespace kvstore::kv {

// Lifetime  Owned by the Resharder, whose gate its coroutines run in.
// Runs on   The main core.
// Errors    kConflict: the records have changed; plan again. Others say why it cannot be done now.
class ReshardSteps {
public:
    ReshardSteps(ShardClient& reader, SystemStore& store, ReshardNotices& notices)
        : core_(reader.core()), reader_(reader), store_(store), notices_(notices) {}

    // These need a replica of each shard on this node.
    async::Task<Status> split(cluster::ShardRecord shard, Bytes key);
    async::Task<Status> merge(cluster::ShardRecord left, cluster::ShardRecord right);
    // Gives the shard one child with the same range.
    async::Task<Status> replace(cluster::ShardRecord shard);

    // Ends an interrupted split or merge. `announcement` is the one that the replica here knows.
    async::Task<Status> recover(cluster::ShardRecord shard, std::uint64_t announcement);

    // Applies `change` to the newest record of a shard. It returns false to leave it alone.
    // Errors: those of a write. kNotFound: there is no such record.
    async::Task<Status> change_record(ShardId shard, Callback<bool(cluster::Resharding&)> change);

private:
    // One of the shards that are to be closed.
    struct Parent {
        cluster::ShardRecord record;
        std::uint64_t announcement = 0;
        mvcc::RecordSums base{};
        // Once it is known to be closed.
        std::optional<mvcc::SplitState> closed{};
        Revision last{};
    };
    using Parents = std::vector<Parent>;

    async::Task<Status> run(Parents parents, Bytes key);
    async::Task<Status> check_voters(const Parents* parents);
    async::Task<Status> announce(Parent* parent, Bytes key);
    async::Task<Status> mark_closing(const Parents* parents);
    async::Task<Status> drain(const Parents* parents);
    async::Task<Status> close(Parent* parent);
    // Notes in `parent` if the answer says that it is closed.
    async::Task<Result<OperationOutcome>> propose(Parent* parent, mvcc::Operation operation);
    async::Task<Status> finish(Parents* parents);
    async::Task<Status> withdraw(Parent* parent);
    async::Task<Status> wait_until_durable(const Parents* closed);
    async::Task<Status> publish(const Parents* closed);
    void plan_children(const Parents& closed, metadata::Transaction& transaction) const;

    CoreContext& core_;
    ShardClient& reader_;
    SystemStore& store_;
    ReshardNotices& notices_;
};

}  // namespace kvstore::kv

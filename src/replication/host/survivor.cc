#include "replication/host/survivor.h"

#include <utility>

#include "replication/host/node_recovery.h"

namespace kvstore::replication {
namespace {

Status read_outer_keys(storage::View* view, HeldReplica& replica) {
    mvcc::ScanRequest request{.keys_only = true, .limit = 1};
    KVSTORE_TRY(const mvcc::ScanPage first, mvcc::Shard::scan(view, request));
    request.reverse = true;
    KVSTORE_TRY(const mvcc::ScanPage last, mvcc::Shard::scan(view, request));
    if (!first.rows.empty() && !last.rows.empty()) {
        replica.first_key = first.rows.front().key;
        replica.last_key = last.rows.front().key;
    }
    return {};
}

async::Task<Status> load_outer_keys(env::Env* env, RaftGroup* group, HeldReplica* replica) {
    const std::unique_ptr<storage::View> view = group->shard().view();
    if (!group->engine().view_blocks()) {
        co_return read_outer_keys(view.get(), *replica);
    }
    Status read;
    Callback<void()> work(
        [&read, &view, replica] { read = read_outer_keys(view.get(), *replica); });
    co_await env->disk.run_blocking(std::move(work));
    co_return read;
}

}  // namespace

async::Task<Result<std::unique_ptr<LocalHost>>> open_as_survivor(env::Env* env,
                                                                 HostOptions options) {
    return HostRecovery::open_one_core(env, std::move(options), /*is_survivor=*/true);
}

async::Task<Result<std::vector<HeldReplica>>> list_held_replicas(env::Env* env, LocalHost* host) {
    std::vector<HeldReplica> held;
    for (const ShardDescription& description : host->shards()) {
        RaftGroup* const group = host->find_raft_group(description.id);
        if (group == nullptr || group->configuration().voters.empty()) {
            continue;
        }
        KVSTORE_CO_TRY_OK(group->health());
        HeldReplica replica;
        replica.description = description;
        replica.state = group->shard().state();
        replica.last_index = group->last_index();
        KVSTORE_CO_TRY_OK(co_await load_outer_keys(env, group, &replica));
        held.push_back(std::move(replica));
    }
    co_return held;
}

}  // namespace kvstore::replication

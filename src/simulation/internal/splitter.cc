#include "simulation/internal/splitter.h"

#include <vector>

#include "base/log.h"

namespace kvstore::simulation::internal {

namespace {

// Merges become more likely up to this number of shards.
constexpr std::uint64_t kKeyspaceShardsMax = 6;

async::Task<Status> change_bound(kv::Kv* kv, Random random) {
    const std::vector<kv::KeyspaceInfo> all = kv->keyspaces().list();
    const kv::KeyspaceHandle keyspace =
        all.empty() ? nullptr : kv->keyspaces().find(all[random.below(all.size())].name);
    if (keyspace == nullptr || !keyspace->info().options.splits) {
        co_return Status();
    }
    const kv::CallContext context{.deadline = kv->deadline_after(std::chrono::seconds(3))};
    kv::Resharder& resharder = kv->catalog().resharder();
    const std::vector<kv::ShardHandle> shards = keyspace->shards();
    if (random.between(1, kKeyspaceShardsMax - 1) < shards.size()) {
        const Bytes bound = shards[random.between(1, shards.size() - 1)]->range_start();
        co_return co_await resharder.merge_at(keyspace, bound, context.deadline);
    }
    const mvcc::ScanRequest request{.from = shards[random.below(shards.size())]->range_start(),
                                    .limit = 64};
    KVSTORE_CO_TRY(const mvcc::ScanPage page,
                   co_await kv->reads().scan(context, keyspace, request));
    if (page.rows.empty()) {
        co_return Status();
    }
    const Bytes key = page.rows[random.below(page.rows.size())].key;
    // Faults keep most splits from beginning. So it waits them out, and may merge at once.
    const async::Deadline later = kv->deadline_after(std::chrono::seconds(10));
    KVSTORE_CO_TRY_OK(co_await resharder.split_at(keyspace, key, later));
    if (random.chance(1, 3)) {
        co_return Status();
    }
    co_return co_await resharder.merge_at(keyspace, key, later);
}

async::Task<void> request_change(kv::Kv* kv, std::uint64_t seed) {
    const kv::Inside inside = kv->enter();
    if (inside.status().ok()) {
        const Status done = co_await change_bound(kv, Random(seed));
        log_info("simulation: a split or merge has ended", {{"outcome", done.to_string()}});
    }
}

}  // namespace

void Splitter::start() {
    if (is_stopped_) {
        return;
    }
    if (Member* const member = fleet_.choose(random_, &Member::is_up)) {
        member->host->spawn(request_change(&member->node->kv(), random_.next()));
    }
    world_.after(std::chrono::milliseconds(random_.between(20, 500)), [this] { start(); });
}

}  // namespace kvstore::simulation::internal

#include "backup/internal/cut_queue.h"

#include <algorithm>
#include <utility>

namespace kvstore::backup {
namespace {

constexpr Duration kBetweenCuts = std::chrono::seconds(1);
constexpr Duration kBetweenCutsMax = std::chrono::seconds(8);
// A cut seldom has to block a shard with fewer writes.
constexpr Duration kBetweenBusyWrites = std::chrono::milliseconds(20);
// After an outage, progress is committed on the way.
constexpr std::size_t kCutsOfARoundMax = 60;
// Between two cuts. From there on a base takes only a small share of the time.
constexpr std::uint64_t kBusyChanges = 10'000;
// A round begins early for so many, since a long one would add to the lag.
constexpr std::uint64_t kRoundChanges = 200'000;
// Of all cuts that wait for the store. Beyond it every second cut goes.
constexpr std::size_t kWaitingPointsMax = 500'000;

std::vector<ShardId> open_shards_of(const cluster::ClusterView& view, std::string_view keyspace) {
    std::vector<ShardId> ids;
    std::ranges::transform(
        view.map->shards(keyspace), std::back_inserter(ids), &cluster::ShardRecord::id);
    return ids;
}

}  // namespace

// A cut blocks the writes of all busy shards, and the longer the more they are. Each round needs one.
Duration CutQueue::time_between_cuts() const {
    constexpr std::size_t kHeldShardsPerSecond = 32;
    const Duration wanted = std::chrono::seconds(busy_shard_count_ / kHeldShardsPerSecond);
    return std::max(kBetweenCuts, std::min({wanted, kBetweenCutsMax, desk_.settings().interval}));
}

async::Task<Status> CutQueue::run() {
    for (;;) {
        const MonotonicTime next = clock_.now() + time_between_cuts();
        const bool is_wanted = std::exchange(wants_cut_, false);
        const Status taken = co_await take_cut();
        archive_.set_trouble("the last restore point", taken);
        wants_round_ = wants_round_ || is_wanted;
        while (clock_.now() < next && !wants_cut_) {
            KVSTORE_CO_TRY_OK(co_await steps_.sleep(std::min(kPollInterval, next - clock_.now())));
        }
        KVSTORE_CO_TRY_OK(steps_.check());
    }
}

async::Task<Status> CutQueue::take_cut() {
    TakenCut cut{.began = clock_.now()};
    const std::vector<kv::KeyspaceInfo> known = archive_.keyspaces();
    std::vector<std::vector<ShardId>> shards(known.size());
    for (std::size_t i = 0; i < known.size(); ++i) {
        shards[i] = open_shards_of(*kv_.view(), known[i].name);
    }
    KVSTORE_CO_TRY(auto points, co_await kv_.past().take_cluster_cut(shards));
    cut.time_ms = kv_.now_ms() + 1;
    const std::shared_ptr<const Catalog> catalog_then = catalog_reader_.read(archive_.keyspaces());
    // A keyspace that was made meanwhile may have writes from before the cut.
    KVSTORE_CO_TRY_OK(co_await kv_.keyspaces().refresh(steps_.deadline()));
    cut.catalog = catalog_reader_.read(archive_.keyspaces());
    // A restore point must not contain a change that was made after its time.
    if (cut.catalog != catalog_then) {
        cut.time_ms = kv_.now_ms() + 1;
    }
    for (const kv::KeyspaceInfo& info : archive_.keyspaces()) {
        cut.keyspaces.push_back({.name = info.name, .id = info.shard});
        const auto asked = std::ranges::find(known, info.shard, &kv::KeyspaceInfo::shard);
        if (info.options.replication == kv::Replication::kQuorum) {
            cut.keyspaces.back().shards.push_back(info.shard);
            cut.keyspaces.back().points.emplace_back();
        } else if (asked != known.end()) {
            const auto at = static_cast<std::size_t>(asked - known.begin());
            // So may the children of a shard that was split meanwhile.
            if (shards[at] == open_shards_of(*kv_.view(), info.name)) {
                cut.keyspaces.back().shards = std::move(shards[at]);
                cut.keyspaces.back().points = std::move(points[at]);
            } else {
                wants_cut_ = true;
            }
        }
    }
    keep_cut(std::move(cut));
    co_return Status();
}

void CutQueue::keep_cut(TakenCut cut) {
    KVSTORE_ASSERT(cuts_.empty() || cuts_.back().began <= cut.began);
    std::uint64_t changes = 0;
    const std::map<ShardId, Revision> before = std::exchange(last_revisions_, {});
    without_history_.clear();
    busy_shard_count_ = 0;
    const auto changes_min = static_cast<std::uint64_t>(
        (cut.began - std::exchange(last_cut_began_, cut.began)) / kBetweenBusyWrites);
    for (const TakenCut::Keyspace& keyspace : cut.keyspaces) {
        const kv::KeyspaceHandle handle = kv_.keyspaces().find(keyspace.name);
        const bool splits = handle != nullptr && handle->may_have_split();
        if (!keyspace.has_history()) {
            without_history_.insert(keyspace.id);
        }
        for (std::size_t i = 0; i < keyspace.points.size(); ++i) {
            const Revision revision = last_revisions_[keyspace.shards[i]] =
                keyspace.points[i].revision;
            const auto known = before.find(keyspace.shards[i]);
            const std::uint64_t own =
                known != before.end() ? revision.value() - known->second.value() : 0;
            changes += own;
            busy_shard_count_ += splits && own > changes_min ? 1U : 0U;
            wants_round_ = wants_round_ || known == before.end();
        }
    }
    is_busy_ = changes >= kBusyChanges;
    waiting_changes_ += changes;
    if (cuts_.size() * (last_revisions_.size() + cut.keyspaces.size()) > kWaitingPointsMax) {
        bool goes = true;
        std::erase_if(cuts_, [&goes](const TakenCut& /*each*/) { return goes = !goes; });
    }
    cuts_.push_back(std::move(cut));
}

async::Task<void> CutQueue::lend_history() {
    for (const kv::KeyspaceInfo& keyspace : archive_.keyspaces()) {
        if (without_history_.erase(keyspace.shard) != 0 &&
            keyspace.options.replication == kv::Replication::kStrong) {
            const Status lent = co_await desk_.lend_history(&steps_, keyspace);
            archive_.set_trouble("keyspace '" + keyspace.name + "'", lent);
            wants_cut_ = wants_cut_ || lent.ok();
        }
    }
}

bool CutQueue::try_begin_round() {
    const bool is_due =
        wants_round_ || clock_.now() >= next_round_at_ || waiting_changes_ >= kRoundChanges;
    if (!is_due || cuts_.empty()) {
        return false;
    }
    next_round_at_ = clock_.now() + desk_.settings().interval;
    wants_round_ = false;
    waiting_changes_ = 0;
    return true;
}

std::vector<TakenCut> CutQueue::take_for_round() {
    KVSTORE_ASSERT(!cuts_.empty());
    std::vector<TakenCut> cuts;
    for (; !cuts_.empty() && cuts.size() < kCutsOfARoundMax; cuts_.pop_front()) {
        cuts.push_back(std::move(cuts_.front()));
    }
    wants_round_ = wants_round_ || !cuts_.empty();
    return cuts;
}

}  // namespace kvstore::backup

#include "backup/internal/restore_point_queue.h"

#include <utility>

#include "kv/context/known_tables.h"
#include "kv/types/function_libraries.h"

namespace kvstore::backup {
namespace {

constexpr Duration kBetweenPoints = std::chrono::seconds(1);
constexpr Duration kBetweenPointsMax = std::chrono::seconds(8);
// Taking a restore point seldom blocks a shard with fewer writes.
constexpr Duration kBetweenBusyWrites = std::chrono::milliseconds(20);
// After an outage, progress is committed on the way.
constexpr std::size_t kPointsOfARoundMax = 60;
// Between two restore points. From there on a full backup takes only a small share of the time.
constexpr std::uint64_t kBusyChanges = 10'000;
// A round begins early for so many, since a long one would add to the lag.
constexpr std::uint64_t kRoundChanges = 200'000;
// Of all restore points that wait for the store. Beyond it, every second one is dropped.
constexpr std::size_t kWaitingShardPointsMax = 500'000;

std::vector<ShardId> open_shards_of(const cluster::ClusterView& view, std::string_view keyspace) {
    std::vector<ShardId> ids;
    std::ranges::transform(
        view.map->shards(keyspace), std::back_inserter(ids), &cluster::ShardRecord::id);
    return ids;
}

}  // namespace

// Taking a restore point blocks the writes of all busy shards, for longer if there are more.
// Each round needs a restore point.
Duration RestorePointQueue::time_between_points() const {
    constexpr std::size_t kHeldShardsPerSecond = 32;
    const Duration wanted = std::chrono::seconds(busy_shard_count_ / kHeldShardsPerSecond);
    return std::max(kBetweenPoints,
                    std::min({wanted, kBetweenPointsMax, backup_catalog_.settings().interval}));
}

async::Task<Status> RestorePointQueue::run() {
    for (;;) {
        const MonotonicTime next = clock_.now() + time_between_points();
        const bool is_wanted = std::exchange(wants_point_, false);
        const Status taken = co_await take_point();
        archive_.set_trouble("the last restore point", taken);
        wants_round_ = wants_round_ || is_wanted;
        while (clock_.now() < next && !wants_point_) {
            KVSTORE_CO_TRY_OK(co_await steps_.sleep(std::min(kPollInterval, next - clock_.now())));
        }
        KVSTORE_CO_TRY_OK(steps_.check());
    }
}

async::Task<Status> RestorePointQueue::take_point() {
    PendingPoint restore_point{.began = clock_.now()};
    const std::vector<kv::KeyspaceInfo> known = archive_.keyspaces();
    std::vector<std::vector<ShardId>> shards(known.size());
    for (std::size_t i = 0; i < known.size(); ++i) {
        shards[i] = open_shards_of(*kv_.view(), known[i].name);
    }
    KVSTORE_CO_TRY(auto points, co_await kv_.past().take_cluster_cut(shards));
    restore_point.time_ms = kv_.now_ms() + 1;
    const std::shared_ptr<const Catalog> catalog_then = read_catalog();
    // A keyspace that was made meanwhile may have writes from before the restore point.
    KVSTORE_CO_TRY_OK(co_await kv_.keyspaces().refresh(steps_.deadline()));
    restore_point.catalog = read_catalog();
    // A restore point must not contain a change that was made after its time.
    if (restore_point.catalog != catalog_then) {
        restore_point.time_ms = kv_.now_ms() + 1;
    }
    for (const kv::KeyspaceInfo& info : archive_.keyspaces()) {
        restore_point.keyspaces.push_back({.name = info.name, .id = info.shard});
        const auto asked = std::ranges::find(known, info.shard, &kv::KeyspaceInfo::shard);
        if (info.options.replication == kv::Replication::kQuorum) {
            restore_point.keyspaces.back().shards.push_back(info.shard);
            restore_point.keyspaces.back().points.emplace_back();
        } else if (asked != known.end()) {
            const auto at = static_cast<std::size_t>(asked - known.begin());
            // So may the children of a shard that was split meanwhile.
            if (shards[at] == open_shards_of(*kv_.view(), info.name)) {
                restore_point.keyspaces.back().shards = std::move(shards[at]);
                restore_point.keyspaces.back().points = std::move(points[at]);
            } else {
                wants_point_ = true;
            }
        }
    }
    keep_point(std::move(restore_point));
    co_return Status();
}

// Returns: the same object for as long as the catalog is unchanged.
std::shared_ptr<const Catalog> RestorePointQueue::read_catalog() {
    const bool reads_functions = archive_.plan().keyspace.empty();
    const metadata::SystemRows& system = kv_.view()->rows;
    Catalog catalog;
    std::vector<std::pair<Bytes, kv::TablesHandle>> tables;
    for (const kv::KeyspaceInfo& keyspace : archive_.keyspaces()) {
        if (kv_.level() >= kCatalogSettingsLevel) {
            catalog.rows.push_back(
                settings_row(keyspace.shard, backup_catalog_.chosen_options(keyspace)));
            put_field(catalog.version, catalog.rows.back());
        }
        const kv::KeyspaceHandle handle = kv_.keyspaces().find(keyspace.name);
        if (handle != nullptr && kv_.tables_of(*handle)->version != 0) {
            tables.emplace_back(kv::tables_key(keyspace.shard), kv_.tables_of(*handle));
            put_field(catalog.version,
                      std::pair(tables.back().first, tables.back().second->version));
        }
    }
    if (const std::optional<Bytes> functions = system.find(kv::kFunctionVersionKey);
        functions && reads_functions) {
        put_field(catalog.version, std::pair(Bytes(kv::kFunctionVersionKey), *functions));
    }
    // Functions and tables may be large, so they are copied only after a change.
    if (catalog.version == catalog_->version) {
        return catalog_;
    }
    for (const CatalogRow& row : system.rows) {
        if (reads_functions && row.first.starts_with(kv::kFunctionVersionKey)) {
            catalog.rows.push_back(row);
            catalog.has_functions_or_tables =
                catalog.has_functions_or_tables || row.first != kv::kFunctionVersionKey;
        }
    }
    for (const auto& [key, definitions] : tables) {
        catalog.rows.emplace_back(key, encode_fields(*definitions));
        catalog.has_functions_or_tables = true;
    }
    catalog_ = std::make_shared<const Catalog>(std::move(catalog));
    return catalog_;
}

void RestorePointQueue::keep_point(PendingPoint restore_point) {
    KVSTORE_ASSERT(pending_.empty() || pending_.back().began <= restore_point.began);
    std::uint64_t changes = 0;
    const std::map<ShardId, Revision> before = std::exchange(last_revisions_, {});
    without_history_.clear();
    busy_shard_count_ = 0;
    const auto changes_min = static_cast<std::uint64_t>(
        (restore_point.began - std::exchange(last_point_began_, restore_point.began)) /
        kBetweenBusyWrites);
    for (const PendingPoint::Keyspace& keyspace : restore_point.keyspaces) {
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
    if (pending_.size() * (last_revisions_.size() + restore_point.keyspaces.size()) >
        kWaitingShardPointsMax) {
        bool goes = true;
        std::erase_if(pending_, [&goes](const PendingPoint& /*each*/) { return goes = !goes; });
    }
    pending_.push_back(std::move(restore_point));
}

async::Task<void> RestorePointQueue::lend_history() {
    for (const kv::KeyspaceInfo& keyspace : archive_.keyspaces()) {
        if (without_history_.erase(keyspace.shard) != 0 &&
            keyspace.options.replication == kv::Replication::kStrong) {
            const Status lent = co_await backup_catalog_.lend_history(&steps_, keyspace);
            archive_.set_trouble("keyspace '" + keyspace.name + "'", lent);
            wants_point_ = wants_point_ || lent.ok();
        }
    }
}

bool RestorePointQueue::try_begin_round() {
    const bool is_due =
        wants_round_ || clock_.now() >= next_round_at_ || waiting_changes_ >= kRoundChanges;
    if (!is_due || pending_.empty()) {
        return false;
    }
    next_round_at_ = clock_.now() + backup_catalog_.settings().interval;
    wants_round_ = false;
    waiting_changes_ = 0;
    return true;
}

std::vector<PendingPoint> RestorePointQueue::take_for_round() {
    KVSTORE_ASSERT(!pending_.empty());
    std::vector<PendingPoint> restore_points;
    for (; !pending_.empty() && restore_points.size() < kPointsOfARoundMax; pending_.pop_front()) {
        restore_points.push_back(std::move(pending_.front()));
    }
    wants_round_ = wants_round_ || !pending_.empty();
    return restore_points;
}

}  // namespace kvstore::backup

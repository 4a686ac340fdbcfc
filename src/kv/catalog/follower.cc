#include "kv/catalog/follower.h"

#include "base/log.h"
#include "kv/types/databases.h"
#include "kv/types/keyspace_record.h"
#include "replication/quorum/slice_host.h"

namespace kvstore::kv {

void Follower::follow(const cluster::ClusterView& newest) {
    const Status applied = apply(newest);
    if (!applied.ok()) {
        log_error("the record of a keyspace is unreadable", {{"reason", applied.to_string()}});
    }
}

Status Follower::apply(const cluster::ClusterView& newest) {
    core_.host().set_level(newest.level());
    Status first;
    std::set<std::string, std::less<>> seen;
    const std::optional<Bytes> etcd_name = newest.rows.find(kEtcdKey);
    for (const auto& [key, value] : newest.rows.with_prefix(kKeyspacePrefix)) {
        const std::string name = key.substr(kKeyspacePrefix.size());
        seen.insert(name);
        Result<KeyspaceInfo> info = decode_keyspace(name, value);
        if (info.ok()) {
            info->options.serves_etcd = etcd_name == name;
            info->options.database = assigned_database(newest.rows, name);
            apply_keyspace(*std::move(info), newest);
        } else {
            first = first.ok() ? info.status() : first;
        }
    }
    for (const KeyspaceInfo& known : core_.keyspaces().list()) {
        if (!seen.contains(known.name)) {
            forget(core_.keyspaces().remove(known.name)->drop());
        }
    }
    on_change_();
    return first;
}

void Follower::apply_keyspace(KeyspaceInfo info, const cluster::ClusterView& newest) {
    const KeyspaceHandle known = core_.keyspaces().find(info.name);
    if (known != nullptr && known->info().shard != info.shard) {
        forget(core_.keyspaces().remove(info.name)->drop());  // it was dropped and recreated
    }
    if (info.options.replication == Replication::kQuorum) {
        apply_ring(std::move(info), newest);
        return;
    }
    if (known != nullptr && known->info().options.cache != info.options.cache) {
        core_.host().expect_new_cache_options();
    }
    std::vector<Keyspace::Part> parts;
    for (const cluster::ShardRecord& shard : newest.map->all_shards(info.name)) {
        // Without other nodes a route cannot wait for a leader, so the parent stays in use.
        if (core_.is_alone() && core_.is_open() && shard.epoch == kFounding &&
            core_.host().find_group(shard.id) == nullptr) {
            return;
        }
        parts.push_back({.id = shard.id,
                         .range_start = shard.range_start,
                         .range_end = shard.range_end,
                         .group = &core_.host().route(shard.id),
                         .resharding = shard.resharding});
    }
    if (parts.empty()) {
        // Of the time before shards had records.
        parts.push_back({.id = info.shard, .group = &core_.host().route(info.shard)});
    }
    for (const Keyspace::Part& part : parts) {
        if (part.group->has_replica() && !part.group->facts().is_closed() &&
            !part.resharding.is_closed() &&
            part.group->facts().revision >= info.restoration.whole_at) {
            // A change that was cut short may have reached the shards alone, which act on it.
            info.options.history = std::chrono::milliseconds(part.group->facts().history_ms);
            break;
        }
    }
    Keyspace& keyspace = core_.keyspaces().add(info);
    const ShardId next_id =
        newest.metadata.cluster ? newest.metadata.cluster->next_shard_id : ShardId();
    forget(core_.keyspaces().update(keyspace, std::move(info), std::move(parts), next_id));
    core_.keyspaces().add_shards(keyspace);
}

void Follower::forget(const std::vector<ShardId>& gone) {
    for (const ShardId shard : gone) {
        if (core_.view()->map->find(shard) == nullptr) {  // else its keyspace has a new name
            core_.keyspaces().remove_shard(shard);
            core_.host().forget_route(shard);
        }
    }
}

// ---- quorum keyspaces ----

void Follower::apply_ring(KeyspaceInfo info, const cluster::ClusterView& newest) {
    const quorum::RingHandle ring = newest.metadata.find_ring(info.shard);
    if (ring == nullptr) {
        log_error("a quorum keyspace has no ring", {{"keyspace", info.name}});
        return;
    }
    core_.host().slices().show(ring);
    info.options.quorum = ring->settings;
    const bool is_new = core_.keyspaces().find(info.name) == nullptr;
    core_.keyspaces().add(info).show_as_quorum(info);
    if (is_new) {
        worker_.spawn(admit_slices(std::move(info), newest.rows.version));
    }
    start_ring_loop();
}

// A start without a majority needs the keyspace's records, and the log may not say that they are
// committed. So they go to the engine's files before this node takes a row or reports the ring.
async::Task<void> Follower::admit_slices(KeyspaceInfo info, MapVersion version) {
    constexpr Duration kPause = std::chrono::milliseconds(10);
    constexpr Duration kRetryPause = std::chrono::seconds(2);
    // The view may have come from the leader. A replica that lags for longer is not waited for.
    const async::Deadline deadline = store_.deadline_after();
    const auto is_behind = [this, version] {
        replication::Group& system = store_.keyspace()->group();
        return system.has_replica() && MapVersion(system.revision().value()) < version;
    };
    while (!worker_.is_stopping() && is_behind() && !deadline.has_passed(core_.env().clock.now())) {
        co_await worker_.sleep(kPause);
    }
    // Slices that have a store already serve meanwhile.
    while (!worker_.is_stopping()) {
        const Status persisted = co_await core_.host().persist_shard(kSystemShard);
        // Without a working replica of the system shard, a start needs other nodes in any case.
        if (persisted.ok() || persisted.code() == Code::kNotFound ||
            !store_.keyspace()->group().health().ok()) {
            core_.host().slices().admit(info.shard, info.name);
            co_return;
        }
        log_warning("the records of a quorum keyspace could not be saved; retrying",
                    {{"keyspace", info.name}, {"reason", persisted.to_string()}});
        co_await worker_.sleep(kRetryPause);
    }
}

void Follower::start_ring_loop() {
    if (!core_.host().slices().keyspaces().empty() && !std::exchange(has_ring_loop_, true)) {
        worker_.spawn(ring_loop());
    }
}

async::Task<void> Follower::ring_loop() {
    constexpr Duration kPause = std::chrono::milliseconds(200);
    while (!worker_.is_stopping()) {
        co_await worker_.sleep(kPause);
        if (!worker_.is_stopping() && core_.exclusion().ok()) {
            core_.host().slices().set_lacks_memory(admission_.is_memory_scarce());
            co_await rings_.step();
            co_await remove_dropped_slices();
        }
    }
}

// The view may be older than the slices, so only a read of the newest records lets them go.
async::Task<void> Follower::remove_dropped_slices() {
    const auto is_dropped = [this](ShardId keyspace) {
        const cluster::Metadata& records = core_.view()->metadata;
        return records.cluster && keyspace < records.cluster->next_shard_id &&
               records.find_ring(keyspace) == nullptr;
    };
    for (const ShardId keyspace : core_.host().slices().keyspaces()) {
        if (!is_dropped(keyspace) || worker_.is_stopping()) {
            continue;
        }
        Status done = co_await store_.refresh();
        if (done.ok() && is_dropped(keyspace)) {
            done = co_await core_.host().slices().drop(keyspace);
            log_info("removing the slices of a dropped keyspace",
                     {{"keyspace", keyspace.value()}, {"outcome", done.to_string()}});
        }
    }
}

}  // namespace kvstore::kv

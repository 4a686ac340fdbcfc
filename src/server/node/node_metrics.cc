// What a node tells of itself, as metrics and in its log.
#include <chrono>
#include <map>
#include <utility>

#include "base/build_info.h"
#include "replication/quorum/slice_host.h"
#include "server/monitoring/performance_log.h"
#include "server/node/node.h"

namespace kvstore::server {
namespace {

using ShardCounts = std::map<ShardId, std::uint64_t>;

void add_build_metric(metrics::Registry& registry) {
    const BuildInfo& build = build_info();
    registry
        .add_gauge("kvstore_build_info",
                   "Always 1; the labels describe the build.",
                   {{"version", std::string(build.version)},
                    {"commit", std::string(build.git_commit)},
                    {"compiler", std::string(build.compiler)}})
        .set(1);
}

}  // namespace

void Node::add_metrics() {
    add_build_metric(registry_);
    inspector_->start_etcd_metrics({.kv = *kv_,
                                    .access = *access_.front(),
                                    .registry = registry_,
                                    .sync_nanoseconds = sync_nanoseconds_,
                                    .transport = cluster_ ? &cluster_->transport() : nullptr,
                                    .disk_reserve_bytes = config_.host.wal.disk_reserve_bytes,
                                    .node = worker_});
    const auto wal_counter = [this](std::string_view name,
                                    std::string_view help,
                                    std::uint64_t storage::WalStatistics::* field) {
        registrations_.push_back(registry_.add_counter_callback(name, help, {}, [this, field] {
            return static_cast<double>(host_->wal_statistics().*field);
        }));
    };
    wal_counter("kvstore_wal_records_total",
                "Group commits written to the log.",
                &storage::WalStatistics::record_count);
    wal_counter("kvstore_wal_entries_total",
                "Entries written to the log.",
                &storage::WalStatistics::entry_count);
    wal_counter("kvstore_wal_bytes_written_total",
                "Bytes written to the log.",
                &storage::WalStatistics::bytes_written);
    wal_counter("kvstore_wal_syncs_total",
                "Syncs of the write-ahead log to disk.",
                &storage::WalStatistics::sync_count);
    registrations_.push_back(registry_.add_gauge_callback(
        "kvstore_http_connections_open", "Open HTTP client connections.", {}, [this] {
            return static_cast<double>(http_->totals().connections.value());
        }));
    registrations_.push_back(registry_.add_counter_callback(
        "kvstore_http_refused_total",
        "HTTP requests and connections refused as malformed, too large, too slow or over a limit.",
        {},
        [this] { return static_cast<double>(http_->totals().refused_count); }));
    registrations_.push_back(registry_.add_gauge_callback(
        "kvstore_shards_without_leader",
        "Shards with a replica on this node that have no leader because their voters cannot be "
        "reached.",
        {},
        [this] { return static_cast<double>(leaders_.without_leader()); }));
    registrations_.push_back(registry_.add_gauge_callback(
        "kvstore_storage_compaction_duration_seconds",
        "Time spent compacting the engines' files since the start.",
        {},
        [this] {
            double seconds = 0;
            for (const replication::ShardStatistics& shard : host_->statistics()) {
                seconds += static_cast<double>(shard.engine.compaction_nanoseconds) / 1e9;
            }
            return seconds;
        }));
    registrations_.push_back(
        registry_.add_gauge_callback("kvstore_storage_keys", "Keys in all keyspaces.", {}, [this] {
            double keys = 0;
            for (const kv::KeyspaceInfo& info : kv_->keyspaces().list()) {
                keys += static_cast<double>(kv_->ring_usage(info.shard).keys);
                for (const kv::ShardHandle& shard : kv_->keyspaces().find(info.name)->shards()) {
                    keys += static_cast<double>(shard->group().facts().key_count);
                }
            }
            return keys;
        }));
}

void Node::add_budget_metrics() {
    registry_
        .add_gauge("kvstore_client_memory_limit_bytes",
                   "Memory limit for all client requests and responses.")
        .set(static_cast<std::int64_t>(budget_.bytes_max()));
    registrations_.push_back(registry_.add_gauge_callback(
        "kvstore_client_memory_bytes", "Memory used by client requests and responses.", {}, [this] {
            return static_cast<double>(budget_.measure());
        }));
    registrations_.push_back(registry_.add_counter_callback(
        "kvstore_client_memory_evictions_total",
        "Connections closed because the client memory limit was reached.",
        {},
        [this] { return static_cast<double>(budget_.eviction_count()); }));
    registrations_.push_back(registry_.add_counter_callback(
        "kvstore_client_memory_refusals_total",
        "Requests refused because they would exceed the client memory limit.",
        {},
        [this] { return static_cast<double>(budget_.refusal_count()); }));
}

void Node::add_engine_metrics() {
    const auto sum_of = [this](std::uint64_t storage::EngineStatistics::* field) {
        return [this, field] {
            double sum = 0;
            for (const replication::ShardStatistics& shard : host_->statistics()) {
                sum += static_cast<double>(shard.engine.*field);
            }
            return sum;
        };
    };
    registry_
        .add_gauge("kvstore_storage_memory_budget_bytes",
                   "Memory budget of the storage engines; above it, rows are evicted.")
        .set(static_cast<std::int64_t>(engine_memory_bytes(config_)));
    const auto memory_bytes = [this, of_shards = sum_of(&storage::EngineStatistics::memory_bytes)] {
        double sum = of_shards();
        for (const ShardId keyspace : host_->slices().keyspaces()) {
            sum += static_cast<double>(host_->slices().usage(keyspace).memory_bytes);
        }
        return sum;
    };
    registrations_.push_back(registry_.add_gauge_callback(
        "kvstore_storage_memory_bytes", "Memory used by the storage engines.", {}, memory_bytes));
    registrations_.push_back(
        registry_.add_gauge_callback("kvstore_storage_history_bytes",
                                     "Size of the history files.",
                                     {},
                                     sum_of(&storage::EngineStatistics::history_bytes)));
    // The counts of engines that have gone stay in the total.
    auto cold_reads = [this, total = std::uint64_t{0}, seen = ShardCounts()]() mutable {
        ShardCounts counts;
        for (const replication::ShardStatistics& shard : host_->statistics()) {
            const std::uint64_t now = counts[shard.description.id] = shard.engine.load_count;
            const std::uint64_t before = seen[shard.description.id];
            total += now >= before ? now - before : now;
        }
        seen = std::move(counts);
        return static_cast<double>(total + host_->slices().cold_read_count());
    };
    registrations_.push_back(registry_.add_counter_callback("kvstore_storage_cold_reads_total",
                                                            "Keys that were looked up on the disk.",
                                                            {},
                                                            std::move(cold_reads)));
}

void Node::add_core_metrics() {
    for (std::uint32_t core = 0; core < env_.cores.count(); ++core) {
        registrations_.push_back(registry_.add_counter_callback(
            "kvstore_core_busy_seconds_total",
            "Time that a core was busy.",
            {{"core", std::to_string(core)}},
            [this, core] {
                return std::chrono::duration<double>(env_.cores.busy_time(env::CoreId(core)))
                    .count();
            }));
    }
}

void Node::add_process_metrics() {
    const auto usage = config_.process_usage;
    if (usage == nullptr) {
        return;
    }
    const auto start = env_.clock.wall_now().time_since_epoch() - (env_.clock.now() - started_);
    registry_
        .add_gauge("process_start_time_seconds",
                   "Start time of the process, in seconds since the Unix epoch.")
        .set(std::chrono::floor<std::chrono::seconds>(start).count());
    registry_
        .add_gauge("kvstore_memory_limit_bytes", "Memory that the process may use; 0 if unknown.")
        .set(static_cast<std::int64_t>(usage().limit_bytes));
    registrations_.push_back(registry_.add_gauge_callback(
        "process_resident_memory_bytes", "Resident memory of the process.", {}, [usage] {
            return static_cast<double>(usage().resident_bytes);
        }));
    registrations_.push_back(registry_.add_counter_callback(
        "process_cpu_seconds_total", "CPU time of all threads.", {}, [usage] {
            const env::ProcessUsage used = usage();
            return std::chrono::duration<double>(used.user_time + used.system_time).count();
        }));
}

// Logs a line for each interval in which there were reads or writes.
async::Task<void> Node::performance_loop() {
    Performance before{.at = env_.clock.now()};
    while (!worker_.is_stopping()) {
        const bool goes_on = co_await worker_.sleep(config_.performance_log_interval);
        if (!goes_on) {
            break;
        }
        Performance now = co_await measure_performance(&env_, &access_);
        now.wal = host_->wal_statistics();
        log_performance(before, now);
        before = std::move(now);
    }
}

}  // namespace kvstore::server

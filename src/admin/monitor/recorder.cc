#include "admin/monitor/recorder.h"

#include <algorithm>
#include <chrono>
#include <cmath>
#include <iterator>
#include <limits>
#include <utility>

#include "env/cores.h"

namespace kvstore::admin {
namespace {

constexpr std::uint64_t kTickMs = SeriesStore::kFineStepMs;

// Reading the statistics of many replicas would keep an idle node busy.
constexpr std::size_t kShardsForEachTickMax = 200;
constexpr Duration kManyShardsInterval = std::chrono::seconds(10);

double seconds_between(MonotonicTime from, MonotonicTime to) {
    constexpr double kShortest = 0.001;
    return std::max(kShortest, std::chrono::duration<double>(to - from).count());
}

float quantile_us(const metrics::HistogramSnapshot& nanoseconds, double fraction) {
    return nanoseconds.count() == 0 ? std::numeric_limits<float>::quiet_NaN()
                                    : static_cast<float>(nanoseconds.quantile(fraction)) / 1000;
}

// A counter starts again when a replica is replaced.
std::uint64_t rate_of(std::uint64_t before, std::uint64_t after, double seconds) {
    return static_cast<std::uint64_t>(
        std::llround(static_cast<double>(after - std::min(before, after)) / seconds));
}

}  // namespace

Recorder::Recorder(Parts parts, OnSample on_sample)
    : parts_(parts), on_sample_(std::move(on_sample)), kv_(parts.services.kv), worker_(kv_.env()) {}

void Recorder::start() {
    const NodeFacts& node = parts_.services.node;
    add_event({.kind = "start", .text = node.node_id + " started, with version " + node.version});
    measure_counters();
    latest_ = {};
    find_new_events();
    worker_.spawn(run());
}

async::Task<void> Recorder::stop() {
    co_await worker_.stop();
}

// All nodes measure at the same times of the wall clock, so that their values can be added up.
async::Task<void> Recorder::run() {
    env::Clock& clock = kv_.env().clock;
    while (!worker_.is_stopping()) {
        std::uint64_t wait_ms = kTickMs - (to_unix_ms(clock.wall_now()) % kTickMs);
        wait_ms += wait_ms < kTickMs / 4 ? kTickMs : 0;
        const bool goes_on = co_await worker_.sleep(std::chrono::milliseconds(wait_ms));
        if (goes_on) {
            co_await record();
        }
    }
}

async::Task<void> Recorder::record() {
    const std::uint64_t now_ms = to_unix_ms(kv_.env().clock.wall_now());
    const std::uint64_t middle_ms = now_ms - std::min(now_ms, kTickMs / 2);
    std::vector<std::vector<access::KeySample>> samples(parts_.accesses.size());
    std::vector<metrics::HistogramSnapshot> latencies(samples.size());
    const auto collect = [&](env::CoreId core) {
        access::Activity& activity = parts_.accesses[core.value()]->activity();
        samples[core.value()] = activity.take_samples();
        latencies[core.value()] = activity.latencies();
    };
    const bool had_requests = latest_[Series::kRequests] > 0;
    measure_counters();
    // The cores of an idle node are not woken.
    if (had_requests || latest_[Series::kRequests] > 0) {
        co_await env::call_on_all_cores(&kv_.env(), collect);
    } else {
        latencies.front() = request_latencies_;
    }
    for (std::size_t core = 1; core < samples.size(); ++core) {
        std::ranges::move(samples[core], std::back_inserter(samples.front()));
        latencies.front().merge(latencies[core]);
    }
    keys_.add(middle_ms, std::move(samples.front()));
    measure_gauges();
    measure_latencies(latencies.front());
    find_new_events();
    series_.record(middle_ms, latest_);
    on_sample_(middle_ms, latest_);
}

void Recorder::measure_counters() {
    metrics::Registry& registry = parts_.registry;
    std::map<Series, double> totals{
        {Series::kWrites, registry.value("kvstore_storage_operations_total")},
        {Series::kCpu, 100 * registry.value("process_cpu_seconds_total")},
        {Series::kLogBytes, registry.value("kvstore_wal_bytes_written_total")},
        {Series::kPeerBytes, registry.value("kvstore_rpc_sent_bytes_total")}};
    for (const char* const protocol : {"resp", "http", "grpc", "etcd"}) {
        const auto errors = [&registry, protocol](const char* kind) {
            return registry.value("kvstore_request_errors_total",
                                  {{"protocol", protocol}, {"kind", kind}});
        };
        totals[Series::kRequests] +=
            registry.value("kvstore_requests_total", {{"protocol", protocol}});
        totals[Series::kServerErrors] += errors("server");
        totals[Series::kClientErrors] += errors("client");
    }
    const MonotonicTime now = kv_.env().clock.now();
    const double seconds = seconds_between(std::exchange(totals_at_, now), now);
    for (const auto& [series, total] : totals) {
        latest_[series] = static_cast<float>(std::max(0.0, total - totals_[series]) / seconds);
    }
    totals_ = std::move(totals);
}

void Recorder::measure_gauges() {
    const auto value = [this](std::string_view name) {
        return static_cast<float>(parts_.registry.value(name));
    };
    const float disk_bytes = value("kvstore_disk_size_bytes");
    latest_[Series::kDiskUsed] = disk_bytes > 0
                                     ? 100 * (1 - (value("kvstore_disk_free_bytes") / disk_bytes))
                                     : std::numeric_limits<float>::quiet_NaN();
    latest_[Series::kMemory] = value("process_resident_memory_bytes");
    latest_[Series::kConnections] =
        value("kvstore_http_connections_open") + value("kvstore_resp_connections_open");
}

void Recorder::measure_latencies(const metrics::HistogramSnapshot& requests) {
    const metrics::HistogramSnapshot recent =
        requests.since(std::exchange(request_latencies_, requests));
    latest_[Series::kLatencyP50] = quantile_us(recent, 0.5);
    latest_[Series::kLatencyP99] = quantile_us(recent, 0.99);
    const metrics::HistogramSnapshot syncs = parts_.sync_nanoseconds.snapshot();
    latest_[Series::kSyncP99] =
        quantile_us(syncs.since(std::exchange(sync_latencies_, syncs)), 0.99);
}

void Recorder::measure_shards(ObservedCluster& observed) {
    const MonotonicTime now = kv_.env().clock.now();
    const double seconds = seconds_between(std::exchange(shard_counts_at_, now), now);
    std::map<ShardId, ShardCounts> counts;
    std::map<ShardId, NodeId> leaders;
    latest_[Series::kKeys] = latest_[Series::kLeaders] = latest_[Series::kLag] = 0;
    for (const replication::ShardStatistics& shard : kv_.host().statistics()) {
        const ShardId id = shard.description.id;
        ShardCounts& count = counts[id] = {.reads = shard.read_count + shard.other_read_count,
                                           .writes = shard.state.revision.value()};
        if (const auto before = shard_counts_.find(id); before != shard_counts_.end()) {
            count.reads_per_second = rate_of(before->second.reads, count.reads, seconds);
            count.writes_per_second = rate_of(before->second.writes, count.writes, seconds);
        }
        const auto known = observed.leaders.find(id);
        if (shard.leader != NodeId() || known != observed.leaders.end()) {
            leaders[id] = shard.leader != NodeId() ? shard.leader : known->second;
        }
        const cluster::ShardRecord* const record = observed.view->map->find(id);
        if (shard.leader == kv_.self() && record != nullptr && !record->resharding.is_closed()) {
            latest_[Series::kLeaders] += 1;
            latest_[Series::kKeys] +=
                id != cluster::kSystemShardId ? static_cast<float>(shard.state.key_count) : 0;
            latest_[Series::kLag] =
                std::max(latest_[Series::kLag], static_cast<float>(shard.lag_entries));
        }
    }
    shard_counts_ = std::move(counts);
    observed.leaders = std::move(leaders);
}

void Recorder::find_new_events() {
    ObservedCluster now{.view = kv_.view(), .leaders = observed_.leaders};
    for (const auto& [name, keyspace] : kv_.keyspaces().by_name()) {
        now.keyspaces.insert(name);
    }
    const kv::NodeJudge* const judge = kv_.options().cluster.judge;
    for (const cluster::NodeRecord& node : now.view->metadata.nodes) {
        if (judge != nullptr && cluster::is_member(node.state) && !judge->is_usable(node.id)) {
            now.unreachable.insert(node.id);
        }
    }
    if (parts_.services.backups != nullptr) {
        now.backup_jobs = parts_.services.backups->known_jobs();
    }
    if (shard_counts_.size() <= kShardsForEachTickMax ||
        kv_.env().clock.now() - shard_counts_at_ >= kManyShardsInterval) {
        measure_shards(now);
    }
    if (observed_.view != nullptr) {
        for (ClusterEvent& event : find_events(observed_, now, kv_.self())) {
            add_event(std::move(event));
        }
    }
    observed_ = std::move(now);
}

void Recorder::add_event(ClusterEvent event) {
    event.at_ms = to_unix_ms(kv_.env().clock.wall_now());
    events_.push_front(std::move(event));
    if (events_.size() > kEventsMax) {
        events_.pop_back();
    }
}

std::vector<ReplicaHealth> Recorder::replicas() {
    std::vector<ReplicaHealth> replicas;
    for (replication::ShardStatistics& shard : kv_.host().statistics()) {
        const auto found = shard_counts_.find(shard.description.id);
        const ShardCounts counts = found != shard_counts_.end() ? found->second : ShardCounts();
        replicas.push_back({.shard = shard.description.id,
                            .leader = shard.leader,
                            .voters = std::move(shard.voters),
                            .bytes = std::max(shard.engine.disk_bytes, shard.engine.memory_bytes),
                            .keys = shard.state.key_count,
                            .reads_per_second = counts.reads_per_second,
                            .writes_per_second = counts.writes_per_second,
                            .lag_entries = shard.lag_entries});
    }
    return replicas;
}

async::Task<std::vector<access::SlowRequest>> Recorder::slow_requests() {
    std::vector<std::deque<access::SlowRequest>> by_core(parts_.accesses.size());
    const auto copy = [&](env::CoreId core) {
        by_core[core.value()] = parts_.accesses[core.value()]->activity().slow_requests();
    };
    co_await env::call_on_all_cores(&kv_.env(), copy);
    std::vector<access::SlowRequest> all;
    for (std::deque<access::SlowRequest>& requests : by_core) {
        std::ranges::move(requests, std::back_inserter(all));
    }
    co_return all;
}

async::Task<access::QueryLog> Recorder::query_log(ShardId keyspace) {
    std::vector<access::QueryLog> by_core(parts_.accesses.size());
    const auto copy = [&](env::CoreId core) {
        access::QueryLog& log = by_core[core.value()] = parts_.accesses[core.value()]->query_log();
        const auto is_other = [keyspace](const auto& item) {
            return keyspace != ShardId() && item.keyspace != keyspace;
        };
        std::erase_if(log.shapes, is_other);
        std::erase_if(log.uses, is_other);
    };
    co_await env::call_on_all_cores(&kv_.env(), copy);
    access::QueryLog all;
    for (const access::QueryLog& log : by_core) {
        all.merge(log);
    }
    co_return all;
}

async::Task<void> Recorder::forget_keys() {
    const auto forget = [this](env::CoreId core) {
        access::Activity& activity = parts_.accesses[core.value()]->activity();
        static_cast<void>(activity.take_samples());
        activity.clear_slow_requests();
    };
    co_await env::call_on_all_cores(&kv_.env(), forget);
    keys_.clear();
}

}  // namespace kvstore::admin

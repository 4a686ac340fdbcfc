// INFO: what the server says about itself.
#include <algorithm>
#include <array>
#include <chrono>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/build_info.h"
#include "base/parse.h"
#include "frontend/resp/commands/family.h"
#include "frontend/resp/internal/hub.h"
#include "frontend/resp/internal/session.h"

namespace kvstore::resp {
namespace {

constexpr std::uint64_t kMillisecondsPerSecond = 1000;
constexpr std::uint64_t kSecondsPerDay = 86'400;
constexpr std::int64_t kMicrosecondsPerSecond = 1'000'000;
constexpr std::size_t kFractionDigits = 6;

using InfoValues = std::map<std::string_view, std::string>;

// "name:value" lines. `overrides` replace the values of their names.
class Lines {
public:
    explicit Lines(std::string& to, InfoValues overrides = {})
        : to_(to), overrides_(std::move(overrides)) {}
    void add(std::string_view name, std::string_view value) {
        if (const auto found = overrides_.find(name); found != overrides_.end()) {
            value = found->second;
        }
        to_ += name;
        to_ += ':';
        to_ += value;
        to_ += "\r\n";
    }
    void add(std::string_view name, std::uint64_t value) { add(name, std::to_string(value)); }

private:
    std::string& to_;
    InfoValues overrides_;
};

void add_server(Hub& hub, const Totals& /*totals*/, Lines& lines) {
    const std::uint64_t uptime = (hub.turn_ms() - hub.started_ms()) / kMillisecondsPerSecond;
    const auto wall = std::chrono::duration_cast<std::chrono::microseconds>(
                          hub.env().clock.wall_now().time_since_epoch())
                          .count();
    lines.add("redis_version", kRedisVersion);
    lines.add("kvstore_version", build_info().version);
    lines.add("redis_mode", "standalone");
    lines.add("os", "Linux");
    lines.add("arch_bits", std::to_string(sizeof(void*) * 8));
    lines.add("multiplexing_api", "epoll");
    lines.add("run_id", hub.run_id());
    lines.add("tcp_port", std::to_string(hub.options().port));
    lines.add("server_time_usec", std::to_string(wall));
    lines.add("uptime_in_seconds", uptime);
    lines.add("uptime_in_days", uptime / kSecondsPerDay);
    lines.add("hz", "10");
    lines.add("config_file", "");
}

void add_clients(Hub& hub, const Totals& totals, Lines& lines) {
    lines.add("connected_clients", hub.assembly().connections.value());
    lines.add("cluster_connections", "0");
    lines.add("maxclients", hub.options().connections_max);
    lines.add("blocked_clients", totals.blocked_clients);
    lines.add("tracking_clients", totals.tracking_clients);
}

env::ProcessUsage usage_of(Hub& hub) {
    return hub.options().process_usage != nullptr ? hub.options().process_usage()
                                                  : env::ProcessUsage();
}

void add_memory(Hub& hub, const Totals& totals, Lines& lines) {
    std::uint64_t used = 0;
    for (const replication::ShardStatistics& shard : hub.access().shard_statistics()) {
        used += shard.engine.memory_bytes;
    }
    for (const kv::KeyspaceInfo& info : hub.access().keyspaces()) {
        used += hub.access().ring_usage(info.shard).memory_bytes;
    }
    lines.add("used_memory", used);
    lines.add("used_memory_human", format_size(used));
    lines.add("used_memory_rss", usage_of(hub).resident_bytes);
    lines.add("used_memory_rss_human", format_size(usage_of(hub).resident_bytes));
    lines.add("used_memory_dataset", used);
    lines.add("number_of_cached_scripts", totals.cached_scripts);
    const kv::FunctionLibraries& libraries = hub.functions().known();
    lines.add("number_of_functions", libraries.function_count());
    lines.add("number_of_libraries", libraries.by_name().size());
    lines.add("maxmemory", hub.configuration().value("maxmemory"));
    lines.add("maxmemory_policy", hub.configuration().value("maxmemory-policy"));
}

void add_persistence(Hub& hub, const Totals& /*totals*/, Lines& lines) {
    const storage::WalStatistics wal = hub.access().wal_statistics();
    lines.add("loading", "0");
    lines.add("async_loading", "0");
    lines.add("durability", hub.options().durability);
    lines.add("rdb_changes_since_last_save", "0");
    lines.add("rdb_bgsave_in_progress", "0");
    lines.add("rdb_last_save_time", hub.assembly().last_save_ms / kMillisecondsPerSecond);
    lines.add("rdb_last_bgsave_status", "ok");
    lines.add("aof_enabled", hub.options().durability == "memory" ? "0" : "1");
    lines.add("aof_rewrite_in_progress", "0");
    lines.add("aof_rewrite_scheduled", "0");
    lines.add("aof_last_bgrewrite_status", "ok");
    lines.add("aof_last_write_status", "ok");
    lines.add("wal_records", wal.record_count);
    lines.add("wal_bytes_written", wal.bytes_written);
    lines.add("wal_syncs", wal.sync_count);
    lines.add("wal_segments", wal.segment_count);
}

// By the replicas here.
std::uint64_t count_expired(Hub& hub) {
    std::uint64_t count = 0;
    for (const kv::KeyspaceInfo& info : hub.access().keyspaces()) {
        const kv::KeyspaceHandle keyspace = hub.access().find_keyspace(info.name);
        if (keyspace == nullptr) {
            continue;
        }
        for (const kv::ShardHandle& shard : keyspace->shards()) {
            count += shard->group().facts().expired_count;
        }
    }
    return count;
}

void add_stats(Hub& hub, const Totals& totals, Lines& lines) {
    const Statistics& statistics = totals.statistics;
    lines.add("total_connections_received", statistics.connections);
    lines.add("total_commands_processed", statistics.commands);
    lines.add("instantaneous_ops_per_sec", totals.commands_per_second);
    lines.add("rejected_connections", statistics.rejected_connections);
    lines.add("expired_keys", count_expired(hub));
    lines.add("evicted_keys", "0");
    lines.add("keyspace_hits", statistics.hits);
    lines.add("keyspace_misses", statistics.misses);
    lines.add("pubsub_channels", totals.channels.size());
    lines.add("pubsub_patterns", totals.patterns.size());
    lines.add("pubsubshard_channels", totals.shard_channels.size());
    lines.add("tracking_total_keys", totals.tracked_keys);
    lines.add("tracking_total_items", totals.tracked_keys);
    lines.add("tracking_total_prefixes", totals.tracked_prefixes);
    lines.add("total_error_replies", statistics.errors);
}

void add_replication(Hub& hub, const Totals& /*totals*/, Lines& lines) {
    // Every node takes writes, and clients send none to one that says "slave". The others that have
    // replicas of `default` are listed.
    lines.add("role", "master");
    const kv::KeyspaceHandle keyspace = hub.access().default_keyspace();
    // How much of the log of its first shard is applied here.
    const std::uint64_t offset = keyspace->shards().front()->group().facts().applied.value();
    const std::vector<std::string> others = hub.access().other_replicas(keyspace->info().shard);
    lines.add("connected_slaves", others.size());
    for (std::size_t i = 0; i < others.size(); ++i) {
        const std::size_t colon = std::min(others[i].rfind(':'), others[i].size());
        lines.add("slave" + std::to_string(i),
                  "ip=" + others[i].substr(0, colon) +
                      ",port=" + others[i].substr(std::min(colon + 1, others[i].size())) +
                      ",state=online,offset=" + std::to_string(offset) + ",lag=0");
    }
    lines.add("master_failover_state", "no-failover");
    lines.add("master_replid", hub.run_id());
    lines.add("master_repl_offset", offset);
}

void add_cpu(Hub& hub, const Totals& /*totals*/, Lines& lines) {
    const auto seconds = [](Duration time) {
        const auto us = std::chrono::duration_cast<std::chrono::microseconds>(time).count();
        std::string fraction = std::to_string(us % kMicrosecondsPerSecond);
        fraction.insert(0, kFractionDigits - fraction.size(), '0');
        return std::to_string(us / kMicrosecondsPerSecond) + "." + fraction;
    };
    const env::ProcessUsage usage = usage_of(hub);
    lines.add("used_cpu_sys", seconds(usage.system_time));
    lines.add("used_cpu_user", seconds(usage.user_time));
    lines.add("used_cpu_sys_children", seconds({}));
    lines.add("used_cpu_user_children", seconds({}));
}

void add_modules(Hub& /*hub*/, const Totals& /*totals*/, Lines& /*lines*/) {}

void add_commandstats(Hub& /*hub*/, const Totals& totals, Lines& lines) {
    for (const CommandSpec& spec : CommandTable::all()) {
        const CommandStatistics& statistics = totals.commands[spec.number];
        if (statistics.calls + statistics.rejected_calls == 0) {
            continue;
        }
        lines.add("cmdstat_" + std::string(spec.name),
                  "calls=" + std::to_string(statistics.calls) +
                      ",usec=0,usec_per_call=0.00,rejected_calls=" +
                      std::to_string(statistics.rejected_calls) +
                      ",failed_calls=" + std::to_string(statistics.failed_calls));
    }
}

void add_errorstats(Hub& /*hub*/, const Totals& totals, Lines& lines) {
    for (const auto& [code, count] : totals.errors) {
        lines.add("errorstat_" + code, "count=" + std::to_string(count));
    }
}

void add_cluster(Hub& /*hub*/, const Totals& /*totals*/, Lines& lines) {
    lines.add("cluster_enabled", "0");
}

void add_keyspace(Hub& hub, const Totals& /*totals*/, Lines& lines) {
    for (unsigned database = 0; database < hub.options().databases; ++database) {
        const kv::KeyspaceHandle keyspace = hub.access().find_keyspace(database_name(database));
        if (keyspace == nullptr) {
            continue;
        }
        const auto ring = hub.access().ring_usage(keyspace->info().shard);
        std::uint64_t keys = ring.keys;
        std::uint64_t expiring = ring.expiring_keys;
        for (const kv::ShardHandle& shard : keyspace->shards()) {
            if (shard->group().has_replica()) {
                keys += shard->group().facts().key_count;
                expiring += shard->group().facts().expiring_key_count;
            }
        }
        if (keys > 0) {
            lines.add("db" + std::to_string(database),
                      "keys=" + std::to_string(keys) + ",expires=" + std::to_string(expiring) +
                          ",avg_ttl=0");
        }
    }
}

struct Section {
    std::string_view title;  // in lower case it is the name by which clients ask
    bool is_default;
    void (*add)(Hub&, const Totals&, Lines&);
};

constexpr auto kSections = std::to_array<Section>({
    {"Server", true, add_server},
    {"Clients", true, add_clients},
    {"Memory", true, add_memory},
    {"Persistence", true, add_persistence},
    {"Stats", true, add_stats},
    {"Replication", true, add_replication},
    {"CPU", true, add_cpu},
    {"Modules", true, add_modules},
    {"Commandstats", false, add_commandstats},
    {"Errorstats", true, add_errorstats},
    {"Cluster", true, add_cluster},
    {"Keyspace", true, add_keyspace},
});

std::string keyspace_section(Hub& hub) {
    std::string text = "\r\n";  // the end of the title, so that it is never empty
    Lines lines(text);
    add_keyspace(hub, Totals(), lines);
    return text;
}

// A client of a cache is told about that cache, by its replicas here, instead of the node.
InfoValues cache_values(Hub& hub, std::string_view name) {
    const kv::KeyspaceHandle keyspace = hub.access().find_keyspace(name);
    if (keyspace == nullptr || !keyspace->info().options.cache.is_on()) {
        return {};
    }
    const mvcc::CacheOptions& options = keyspace->info().options.cache;
    const kv::CacheTotals totals = kv::cache_totals(*keyspace, hub.access().shard_statistics());
    return {{"used_memory", std::to_string(totals.bytes)},
            {"used_memory_human", format_size(totals.bytes)},
            {"used_memory_dataset", std::to_string(totals.bytes)},
            {"maxmemory", std::to_string(options.bytes_max)},
            {"maxmemory_policy", std::string(mvcc::name_of(options.policy))},
            {"evicted_keys", std::to_string(totals.evicted_count)}};
}

// Runs on the home core. `keyspaces` is a keyspace_section() to show, or empty.
std::string info_text(Hub& hub,
                      const Totals& totals,
                      Arguments arguments,
                      std::string_view selected_keyspace,
                      ByteView keyspaces = {}) {
    std::set<std::string> wanted;
    for (const ByteView argument : arguments.subspan(1)) {
        wanted.insert(lower_case(argument));
    }
    const bool wants_default = wanted.empty() || wanted.contains("default");
    const bool wants_all = wanted.contains("all") || wanted.contains("everything");
    std::string text;
    Lines lines(text, cache_values(hub, selected_keyspace));
    for (const Section& section : kSections) {
        if (wants_all || (wants_default && section.is_default) ||
            wanted.contains(lower_case(section.title))) {
            text += text.empty() ? "# " : "\r\n# ";
            text += section.title;
            if (section.add == add_keyspace && !keyspaces.empty()) {
                text += keyspaces;
                continue;
            }
            text += "\r\n";
            section.add(hub, totals, lines);
        }
    }
    return text;
}

async::Task<Status> info_of_all_cores(AwaitedCall* call) {
    Totals sum = call->hub.totals();  // before this command itself is counted
    std::vector<Totals> others(call->hub.assembly().hubs.size());
    const auto count = [&others, own = &call->hub](Hub& hub) {
        if (&hub != own) {
            others[hub.env().cores.self().value()] = hub.totals();
        }
    };
    co_await call->hub.call_on_all(count);
    co_await call->hub.access().refresh_ring_usages();
    for (const Totals& other : others) {
        sum.add(other);
    }
    const std::string selected = call->keyspace != nullptr ? call->keyspace->info().name : "";
    const auto write = [&sum, &selected, call] {
        return info_text(call->hub.home(), sum, call->arguments(), selected, call->note);
    };
    const std::string text = co_await call->hub.call_at_home(write);
    call->reply.verbatim(text);
    co_return Status();
}

Outcome info_command(Call& call) {
    // It counts the keys that every write before it has left.
    if (call.session().has_slots() && !call.is_in_transaction()) {
        return Outcome::kNotNow;
    }
    if (!call.hub().is_only()) {
        return call.await(info_of_all_cores,
                          call.is_in_transaction() ? keyspace_section(call.hub()) : Bytes());
    }
    const std::string selected = database_name(call.database());
    return call.verbatim(info_text(call.hub(), call.hub().totals(), call.arguments(), selected));
}

// Scripts ask for the version. All else needs a permission that the leader cannot check.
Outcome info_in_program(Call& call) {
    if (call.size() > 2 || (call.size() == 2 && !equals_ignoring_case(call[1], "server"))) {
        return call.fail("ERR a script can read only the section 'server' of INFO");
    }
    std::string text = "# Server\r\n";
    Lines lines(text);
    lines.add("redis_version", kRedisVersion);
    lines.add("redis_mode", "standalone");
    return call.verbatim(text);
}

}  // namespace

CommandRows info_commands() {
    // clang-format off
    return {
        {"info", -1, kInstant, kAnyState, kNoKeys, Permission::kObserve, info_command,
         "1.0.0", "Reports this node's state and counters", {}, info_in_program},
    };
    // clang-format on
}

}  // namespace kvstore::resp

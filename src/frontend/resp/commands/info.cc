// INFO, ROLE and MEMORY: what the server reports about itself.
#include <algorithm>
#include <array>
#include <chrono>
#include <cmath>
#include <map>
#include <optional>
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
#include "redis/arguments.h"
#include "redis/programs/collection_call.h"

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
    lines.add("redis_version", redis::kRedisVersion);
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

// Runs on the home core.
std::uint64_t dataset_bytes(Hub& hub) {
    std::uint64_t used = 0;
    for (const auto& shard : hub.access().shard_statistics()) {
        used += shard.engine.memory_bytes;
    }
    for (const kv::KeyspaceInfo& info : hub.access().keyspaces()) {
        used += hub.access().ring_usage(info.shard).memory_bytes;
    }
    return used;
}

double ratio_of(std::uint64_t part, std::uint64_t whole) {
    return whole > 0 ? static_cast<double>(part) / static_cast<double>(whole) : 0;
}

std::optional<env::AllocatorUsage> find_allocator_usage(Hub& hub) {
    const auto find = hub.options().find_allocator_usage;
    return find != nullptr ? find() : std::nullopt;
}

std::string with_two_decimals(double value) {
    constexpr std::size_t kUnwantedDigits = 4;
    const std::string text = std::to_string(std::round(value * 100) / 100);
    return text.substr(0, text.size() - kUnwantedDigits);
}

// These describe the process, as MEMORY STATS does, while used_memory is only its data.
void add_process_memory(Hub& hub, std::uint64_t dataset, Lines& lines) {
    const env::ProcessUsage process = usage_of(hub);
    const std::optional<env::AllocatorUsage> allocator = find_allocator_usage(hub);
    const std::uint64_t peak = std::max(
        {process.peak_resident_bytes, dataset, allocator ? allocator->allocated_bytes : 0});
    lines.add("used_memory_peak", peak);
    lines.add("used_memory_peak_human", format_size(peak));
    if (process.limit_bytes != 0) {
        lines.add("total_system_memory", process.limit_bytes);
        lines.add("total_system_memory_human", format_size(process.limit_bytes));
    }
    if (allocator) {
        lines.add("allocator_allocated", allocator->allocated_bytes);
        lines.add("allocator_active", allocator->active_bytes);
        lines.add("allocator_resident", allocator->resident_bytes);
        lines.add("allocator_frag_ratio",
                  with_two_decimals(ratio_of(allocator->active_bytes, allocator->allocated_bytes)));
        lines.add("mem_fragmentation_ratio",
                  with_two_decimals(ratio_of(process.resident_bytes, allocator->allocated_bytes)));
    }
}

void add_memory(Hub& hub, const Totals& totals, Lines& lines) {
    const std::uint64_t used = dataset_bytes(hub);
    lines.add("used_memory", used);
    lines.add("used_memory_human", format_size(used));
    lines.add("used_memory_rss", usage_of(hub).resident_bytes);
    lines.add("used_memory_rss_human", format_size(usage_of(hub).resident_bytes));
    lines.add("used_memory_dataset", used);
    add_process_memory(hub, used, lines);
    lines.add("number_of_cached_scripts", totals.cached_scripts);
    const kv::FunctionLibraries& libraries = hub.functions().known();
    lines.add("number_of_functions", libraries.function_count());
    lines.add("number_of_libraries", libraries.by_name().size());
    lines.add("maxmemory", hub.configuration().value("maxmemory"));
    lines.add("maxmemory_human", format_size(hub.configuration().number("maxmemory")));
    lines.add("maxmemory_policy", hub.configuration().value("maxmemory-policy"));
}

void add_persistence(Hub& hub, const Totals& /*totals*/, Lines& lines) {
    const auto wal = hub.access().wal_statistics();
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
    lines.add("total_net_input_bytes", statistics.input_bytes);
    lines.add("total_net_output_bytes", statistics.output_bytes);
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

// Every node reports itself as a master, since clients send no writes to a "slave".
struct Replication {
    struct Replica {
        std::string host;
        std::string port;
    };
    std::uint64_t offset = 0;     // how much of the log of the first shard is applied here
    std::vector<Replica> others;  // the other nodes that have replicas
};

// Of the keyspace `default`. Runs on the home core.
Replication replication_of(Hub& hub) {
    const kv::KeyspaceHandle keyspace = hub.access().default_keyspace();
    Replication state;
    state.offset = keyspace->shards().front()->group().facts().applied.value();
    for (const std::string& address : hub.access().other_replicas(keyspace->info().shard)) {
        const std::size_t colon = std::min(address.rfind(':'), address.size());
        state.others.push_back({.host = address.substr(0, colon),
                                .port = address.substr(std::min(colon + 1, address.size()))});
    }
    return state;
}

void add_replication(Hub& hub, const Totals& /*totals*/, Lines& lines) {
    const auto [offset, others] = replication_of(hub);
    lines.add("role", "master");
    lines.add("connected_slaves", others.size());
    for (std::size_t i = 0; i < others.size(); ++i) {
        lines.add("slave" + std::to_string(i),
                  "ip=" + others[i].host + ",port=" + others[i].port +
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
    for (const CommandSpec& spec : command_table().all()) {
        const CommandStatistics& statistics = totals.commands[spec.number];
        if (statistics.calls + statistics.rejected_calls == 0) {
            continue;
        }
        const std::uint64_t microseconds = (statistics.nanoseconds + 500) / 1000;
        lines.add(
            "cmdstat_" + std::string(spec.name),
            "calls=" + std::to_string(statistics.calls) + ",usec=" + std::to_string(microseconds) +
                ",usec_per_call=" + with_two_decimals(ratio_of(microseconds, statistics.calls)) +
                ",rejected_calls=" + std::to_string(statistics.rejected_calls) +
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
    for (const auto& [database, name] : hub.access().list_databases()) {
        const kv::KeyspaceHandle keyspace = hub.access().find_keyspace(name);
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
            {"maxmemory_human", format_size(options.bytes_max)},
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
        wanted.insert(redis::lower_case(argument));
    }
    const bool wants_default = wanted.empty() || wanted.contains("default");
    const bool wants_all = wanted.contains("all") || wanted.contains("everything");
    std::string text;
    Lines lines(text, cache_values(hub, selected_keyspace));
    for (const Section& section : kSections) {
        if (wants_all || (wants_default && section.is_default) ||
            wanted.contains(redis::lower_case(section.title))) {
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
    const std::string selected = call.access().database_name(call.database());
    return call.verbatim(info_text(call.hub(), call.hub().totals(), call.arguments(), selected));
}

// Scripts ask for the version. All else needs a permission that the leader cannot check.
Outcome info_in_program(KeyCall& call) {
    if (call.size() > 2 || (call.size() == 2 && !redis::equals_ignoring_case(call[1], "server"))) {
        return call.fail("ERR a script can read only the section 'server' of INFO");
    }
    std::string text = "# Server\r\n";
    Lines lines(text);
    lines.add("redis_version", redis::kRedisVersion);
    lines.add("redis_mode", "standalone");
    return call.verbatim(text);
}

async::Task<Status> report_role(AwaitedCall* call) {
    const auto read = [call] {
        return replication_of(call->hub.home());
    };
    const Replication state = co_await call->hub.call_at_home(read);
    call->reply.array(3);
    call->reply.bulk("master");
    call->reply.integer(static_cast<std::int64_t>(state.offset));
    call->reply.array(state.others.size());
    for (const Replication::Replica& other : state.others) {
        call->reply.array(3);
        call->reply.bulk(other.host);
        call->reply.bulk(other.port);
        call->reply.bulk(std::to_string(state.offset));
    }
    co_return Status();
}

// ---- MEMORY ----

// About what a key costs beside its bytes: its record's head, its places in the tables.
constexpr std::size_t kKeyOverheadBytes = 64;

template <collection::Precision Precision>
Outcome reply_size(KeyCall& call, const mvcc::Record& record) {
    const std::uint64_t key_bytes = call[2].size() + kKeyOverheadBytes;
    const std::optional<std::uint64_t> known =
        mvcc::is_collection(record.kind) ? collection::size_of(record.value) : record.value.size();
    // A MULTI that is not a program cannot wait for pages.
    if (known || (call.program() == nullptr && call.is_in_transaction())) {
        return call.integer(
            static_cast<std::int64_t>(key_bytes + known.value_or(record.value.size())));
    }
    redis::CollectionCall collections(call);
    collections.integer(key_bytes + collections.open_found(call[2], record)->measure(Precision));
    return collections.end();
}

Outcome memory_usage(KeyCall& call) {
    std::optional<std::int64_t> samples;
    for (std::size_t at = 3; at < call.size(); at += 2) {
        if (!redis::equals_ignoring_case(call[at], "samples") || at + 1 >= call.size()) {
            return call.syntax_error();
        }
        samples = parse_int64(call[at + 1]);
        if (!samples) {
            return call.fail(redis::kNotAnInteger);
        }
    }
    return samples == 0 ? redis::with_record<reply_size<collection::Precision::kExact>>(call)
                        : redis::with_record<reply_size<collection::Precision::kSample>>(call);
}

Outcome memory_doctor(KeyCall& call) {
    return call.verbatim("Memory is not sampled here; see INFO memory.\n");
}

async::Task<Status> report_memory(AwaitedCall* call) {
    constexpr double kPercent = 100;
    const auto measure = [call] {
        return dataset_bytes(call->hub.home());
    };
    const std::uint64_t dataset = co_await call->hub.call_at_home(measure);
    const env::ProcessUsage process = usage_of(call->hub);
    const std::optional<env::AllocatorUsage> allocator = find_allocator_usage(call->hub);
    const std::uint64_t total = allocator ? allocator->allocated_bytes : process.resident_bytes;
    const std::uint64_t peak = std::max(process.peak_resident_bytes, total);
    ReplyWriter& reply = call->reply;
    reply.map(7);
    reply.pair("peak.allocated", static_cast<std::int64_t>(peak));
    reply.pair("total.allocated", static_cast<std::int64_t>(total));
    reply.pair("overhead.total", static_cast<std::int64_t>(total - std::min(total, dataset)));
    reply.pair("dataset.bytes", static_cast<std::int64_t>(dataset));
    reply.bulk("dataset.percentage");
    reply.real(kPercent * ratio_of(dataset, total));
    reply.bulk("peak.percentage");
    reply.real(kPercent * ratio_of(total, peak));
    reply.bulk("fragmentation");
    reply.real(ratio_of(process.resident_bytes, total));
    co_return Status();
}

async::Task<Status> report_allocator(AwaitedCall* call) {
    const std::optional<env::AllocatorUsage> allocator = find_allocator_usage(call->hub);
    if (!allocator) {
        call->reply.verbatim("This build does not use jemalloc, so it has no such statistics.\n");
        co_return Status();
    }
    std::string text = "# jemalloc, in bytes\r\n";
    Lines lines(text);
    lines.add("allocated", allocator->allocated_bytes);
    lines.add("active", allocator->active_bytes);
    lines.add("metadata", allocator->metadata_bytes);
    lines.add("resident", allocator->resident_bytes);
    lines.add("mapped", allocator->mapped_bytes);
    lines.add("retained", allocator->retained_bytes);
    call->reply.verbatim(text);
    co_return Status();
}

// A program may run on another node, which cannot check the permission `observe`.
template <AwaitedHandler Report>
Outcome outside_programs(KeyCall& call) {
    return call.program() == nullptr
               ? Call::of(call).await(Report)
               : call.fail(
                     "ERR memory statistics are not available in a script, or in a transaction "
                     "with a script or a collection; send the command on its own");
}

// clang-format off
constexpr auto kMemorySubcommands = std::to_array<Subcommand>({
    {"doctor", 2, memory_doctor, "Compatibility only: refers to INFO memory", Permission::kLogin},
    {"malloc-stats", 2, outside_programs<report_allocator>, "Returns the totals of this node's memory allocator",
     Permission::kObserve, kFlagAwaits},
    {"purge", 2, redis::reply_ok, "Compatibility only: does nothing", Permission::kLogin},
    {"stats", 2, outside_programs<report_memory>, "Returns this node's memory use, and the share of data in it",
     Permission::kObserve, kFlagAwaits},
    {"usage", -3, memory_usage, "Estimates the bytes that a key and its value take"},
    kHelp,
});
// clang-format on

}  // namespace

CommandRows info_commands() {
    // clang-format off
    return {
        {"info", -1, kInstant, kAnyState, kNoKeys, Permission::kObserve, on_session<info_command>,
         "1.0.0", "Reports this node's state and counters", {}, info_in_program},
        {"memory", -2, kRead, kFlagReadonly | kFlagNoTouch | kFlagAwaits | kFlagProgram | kFlagMovesPages, redis::kKeyAfterSubcommand, Permission::kKeys, run_subcommand,
         "4.0.0", "Subcommands that report memory use", kMemorySubcommands},
        {"role", 1, kInstant, kAnyState | kFlagNoscript | kFlagFast, kNoKeys, Permission::kObserve, awaited<report_role>,
         "2.8.12", "Returns master, and the other nodes with replicas of the keyspace default"},
    };
    // clang-format on
}

}  // namespace kvstore::resp

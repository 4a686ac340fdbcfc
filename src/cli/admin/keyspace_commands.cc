// keyspace, status and save.
#include <algorithm>
#include <iterator>
#include <utility>

#include <boost/json/array.hpp>

#include "base/parse.h"
#include "cli/admin/breakages.h"
#include "cli/admin/commands.h"
#include "cli/admin/operation_command.h"
#include "cli/terminal/output.h"
#include "cli/terminal/progress_bar.h"
#include "cli/terminal/text_table.h"

namespace kvstore::cli {
namespace {

namespace json = boost::json;

// ---- status ----

// Of a shard, or of the node's parts of a ring.
std::string shard_line(const json::object& shard) {
    std::string name = text_of(shard, "keyspace");
    name.resize(std::max<std::size_t>(name.size(), 16), ' ');
    const bool is_ring = shard.contains("parts");
    const std::string what = is_ring ? "quorum, " + text_of(shard, "parts") + " parts"
                                     : "shard " + text_of(shard, "shard");
    const std::string revision = is_ring ? "" : ", revision " + text_of(shard, "revision");
    const std::string cache =
        shard.contains("cache_bytes") ? ", cache " + size_of(shard, "cache_bytes") : "";
    return "  " + name + "  " + what + ", " +
           with_thousands(static_cast<std::uint64_t>(number_of(shard, "keys"))) + " keys" +
           revision + ", memory " + size_of(shard, "memory_bytes") + ", disk " +
           size_of(shard, "disk_bytes") + cache + ", health " + text_of(shard, "health") + "\n";
}

std::string status_text(const json::object& status) {
    std::string text = "node        " + text_of(status, "node_id") + "\n";
    text += "cluster     " + text_of(status, "cluster_id") + "\n";
    text += "version     " + text_of(status, "version") + "\n";
    text += "uptime      " +
            format_duration(std::chrono::seconds(number_of(status, "uptime_seconds"))) + "\n";
    text += "durability  " + text_of(status, "durability") + "\n";
    text += "keyspaces\n";
    for (const char* const list : {"shards", "rings"}) {
        for (const json::object* const shard : items_of(status, list)) {
            text += shard_line(*shard);
        }
    }
    const std::vector<const json::object*> damaged = items_of(status, "damaged");
    text += damaged.empty() ? "" : "damaged, will be rebuilt from other nodes\n";
    for (const json::object* const replica : damaged) {
        text += "  shard " + text_of(*replica, "shard") + ": " + text_of(*replica, "reason") + "\n";
    }
    return text;
}

std::string ok_text(const json::object& /*response*/) {
    return "OK\n";
}

// ---- keyspace ----

std::string cache_text(const json::object& keyspace) {
    if (!keyspace.contains("eviction")) {
        return "";
    }
    const auto limit = static_cast<std::uint64_t>(number_of(keyspace, "max_memory_bytes"));
    return "  cache " + (limit != 0 ? format_size(limit) : "without a limit") + ", " +
           text_of(keyspace, "eviction");
}

std::string keyspace_line(const json::object& keyspace) {
    std::string name = text_of(keyspace, "name");
    name.resize(std::max<std::size_t>(name.size(), 24), ' ');
    std::string common;
    for (const std::string member : {"compression", "database"}) {
        common += keyspace.contains(member) ? "  " + member + " " + text_of(keyspace, member) : "";
    }
    if (keyspace.contains("r")) {
        const std::string warning = text_of(keyspace, "warning");
        return name + "  " + text_of(keyspace, "engine") + "  quorum  N " +
               text_of(keyspace, "replication_factor") + ", R " + text_of(keyspace, "r") + ", W " +
               text_of(keyspace, "w") + common + (warning.empty() ? "" : "  warning: " + warning) +
               "\n";
    }
    const std::size_t count = texts_of(keyspace, "shards").size();
    return name + "  " + text_of(keyspace, "engine") + "  " + text_of(keyspace, "replication") +
           "  history " + text_of(keyspace, "history") +
           (count > 1 ? "  " + std::to_string(count) + " shards" : "") +
           (text_of(keyspace, "split") == "auto" ? "  split auto" : "") + cache_text(keyspace) +
           (truth_of(keyspace, "etcd") ? "  etcd API" : "") + common + "\n";
}

std::string keyspaces_text(const json::object& response) {
    std::string text;
    for (const json::object* const keyspace : items_of(response, "keyspaces")) {
        text += keyspace_line(*keyspace);
    }
    return text;
}

Result<json::object> settings_of(const Arguments& arguments) {
    json::object body;
    for (const std::string_view name :
         {"engine", "history", "replication", "grace", "eviction", "split", "compression"}) {
        if (const auto value = arguments.value(name)) {
            body[name] = *value;
        }
    }
    for (const auto& [flag, member] : {std::pair("replication-factor", "replication_factor"),
                                       std::pair("rf", "replication_factor"),
                                       std::pair("database", "database"),
                                       std::pair("r", "r"),
                                       std::pair("w", "w"),
                                       std::pair("virtual-nodes", "virtual_nodes"),
                                       std::pair("slices", "slices")}) {
        if (const auto text = arguments.value(flag)) {
            // An invalid number is sent as it is, since the server's error names the valid range.
            const auto number = parse_uint64(*text);
            body[member] = number ? json::value(*number) : json::value(*text);
        }
    }
    if (arguments.has("no-database")) {
        if (arguments.has("database")) {
            return usage_error("give either --database or --no-database");
        }
        body["database"] = 0;
    } else if (parse_uint64(arguments.value("database").value_or("")) == 0) {
        return usage_error(
            "database 0 is always the keyspace 'default'; to remove a number, use --no-database");
    }
    if (arguments.has("etcd") && arguments.has("no-etcd")) {
        return usage_error("give either --etcd or --no-etcd");
    }
    if (arguments.has("etcd") || arguments.has("no-etcd")) {
        body["etcd"] = arguments.has("etcd");
    }
    if (const auto text = arguments.value("max-memory")) {
        const std::optional<std::uint64_t> bytes = parse_size(*text);
        if (!bytes) {
            return usage_error("invalid --max-memory '" + std::string(*text) +
                               "'; expected a size such as 4GiB, or 0 for no limit");
        }
        body["max_memory_bytes"] = *bytes;
    }
    return body;
}

CommandTask run_create(ClientSession* session) {
    KVSTORE_CO_TRY(json::object body, settings_of(session->arguments));
    body["name"] = session->word(0);
    if (const auto list = session->arguments.value("split-at")) {
        const std::vector<std::string> keys = split_at(*list, ',');
        body["split_at"] = json::array(keys.begin(), keys.end());
    }
    co_return co_await print_response(
        session,
        call_admin_api(session, http::Method::kPost, "/v1/keyspaces", body),
        keyspace_line);
}

std::string keyspace_path(const ClientSession& session) {
    return "/v1/keyspaces/" + http::percent_encode(session.word(0));
}

CommandTask run_change_keyspace(ClientSession* session) {
    KVSTORE_CO_TRY(const json::object body, settings_of(session->arguments));
    JsonAnswer request =
        call_admin_api(session, http::Method::kPatch, keyspace_path(*session), body);
    CommandTask change = print_response(session, std::move(request), keyspace_line);
    if (parse_duration(session->arguments.value("history").value_or("")) == Duration()) {
        const http::ClientRequest check = impact_request("disable-history", session->word(0));
        co_return co_await run_with_impact(session, check, std::move(change));
    }
    if (session->arguments.has("dry-run")) {
        const auto found =
            co_await call_admin_api(session, http::Method::kGet, keyspace_path(*session));
        KVSTORE_CO_TRY_OK(found.status());
        co_return print_dry_run(*session, {{"breaks", json::array()}});
    }
    co_return co_await std::move(change);
}

// The response has no body, so this prints "OK" in every output format.
CommandTask drop_keyspace(ClientSession* session) {
    const http::ClientRequest request{.method = http::Method::kDelete,
                                      .target = keyspace_path(*session)};
    const auto dropped = co_await session->api.call(request);
    KVSTORE_CO_TRY_OK(dropped.status());
    write_output("OK\n");
    co_return ExitCode::kOk;
}

CommandTask run_drop(ClientSession* session) {
    return run_with_impact(
        session, impact_request("drop-keyspace", session->word(0)), drop_keyspace(session));
}

std::vector<FlagSpec> changeable_flags() {
    return {
        {"history", "TIME", "how long old versions of keys are kept (strong only)"},
        {"replication-factor",
         "N",
         "number of replicas: 1, 3, 5 or 7 in a strong keyspace, 1 to 7 in a quorum keyspace"},
        {"rf", "N", "same as --replication-factor"},
        {"r", "N", "replicas that must respond to a read (quorum only) [a majority]"},
        {"w", "N", "replicas that must acknowledge a write (quorum only) [a majority]"},
        {"grace", "TIME", "how long tombstones of deleted keys are kept (quorum only) [1h]"},
        {"split", "auto|off", "split and merge shards by size and load (strong only) [off]"},
        {"etcd", "", "serve the etcd API from this keyspace (strong only)"},
        {"no-etcd", "", "do not serve the etcd API from this keyspace"},
        {"database", "N", "the number by which Redis clients select this keyspace"},
        {"no-database", "", "remove its Redis database number"},
        {"compression",
         "KIND",
         "of its files: none, lz4, zstd, zstd-dict, or default for each node's setting"},
        {"max-memory", "SIZE", "make it a cache of this size; 0 for no limit (strong only)"},
        {"eviction",
         "POLICY",
         "which keys a full cache deletes: allkeys-lru, allkeys-lfu, allkeys-random, volatile-lru, "
         "volatile-lfu, volatile-random, volatile-ttl or noeviction [noeviction]"},
    };
}

std::vector<FlagSpec> change_flags() {
    std::vector<FlagSpec> flags = changeable_flags();
    flags.push_back(kImpactFlag);
    return flags;
}

std::vector<FlagSpec> creation_flags() {
    std::vector<FlagSpec> flags{
        {"engine", "lsm|memory", "storage engine"},
        {"replication", "strong|quorum", "strong uses Raft; quorum has no leader [strong]"},
        {"split-at", "KEY,...", "start a new shard at each of these keys (strong only)"},
        {"virtual-nodes", "N", "minimum number of partitions on each node (quorum only) [128]"},
        {"slices", "N", "storage engine instances on each node (quorum only) [4]"},
    };
    std::ranges::copy(changeable_flags(), std::back_inserter(flags));
    return flags;
}

}  // namespace

Commands keyspace_commands() {
    return {
        {.words = "keyspace",
         .group = CommandGroup::kKeyspaces,
         .summary = "List, create, change or drop keyspaces",
         .description = "A keyspace is a named set of keys with its own engine and replication.",
         .tolerated_flags = {"engine",
                             "replication",
                             "split-at",
                             "virtual-nodes",
                             "slices",
                             "history",
                             "replication-factor",
                             "rf",
                             "r",
                             "w",
                             "grace"}},
        {.words = "keyspace list",
         .summary = "List all keyspaces",
         .description = "Lists each keyspace with its engine and replication mode.",
         .examples = {{"List all keyspaces.", "kvstore keyspace list"}},
         .handler = with_operation<keyspaces_text>(),
         .tolerates_extra_arguments = true},
        {.words = "keyspace describe",
         .summary = "Show one keyspace",
         .arguments = "NAME",
         .description = "Shows the settings of a keyspace. The JSON output has all details.",
         .examples = {{"Show all settings.", "kvstore keyspace describe orders -o json"}},
         .handler = with_operation<keyspace_line>()},
        {.words = "keyspace create",
         .summary = "Create a keyspace",
         .arguments = "NAME",
         .flags = creation_flags(),
         .description = "Creates a keyspace. Its engine and replication mode cannot change later.",
         .examples = {{"Create three shards.", "kvstore keyspace create orders --split-at h,p"},
                      {"Create a leaderless keyspace.",
                       "kvstore keyspace create carts --replication quorum --rf 3"},
                      {"Create a cache.",
                       "kvstore keyspace create pages --max-memory 4GiB --eviction allkeys-lru"}},
         .handler = with_client<run_create>()},
        {.words = "keyspace change",
         .summary = "Change the settings of a keyspace",
         .arguments = "NAME",
         .flags = change_flags(),
         .description = "Changes the settings that you name, and keeps the others.",
         .examples = {{"Keep one day of history.", "kvstore keyspace change orders --history 24h"}},
         .handler = with_client<run_change_keyspace>()},
        {.words = "keyspace drop",
         .summary = "Delete a keyspace and all of its keys",
         .arguments = "NAME",
         .flags = {kImpactFlag},
         .description =
             "Deletes a keyspace with its keys and history. There is no confirmation prompt.",
         .examples = {{"Delete a keyspace.", "kvstore keyspace drop scratch"}},
         .handler = with_client<run_drop>()},
        {.words = "status",
         .group = CommandGroup::kCluster,
         .summary = "Show a node and its shards",
         .description = "Shows a node's version and uptime, and the size and health of its shards.",
         .examples = {{"Show one node.", "kvstore status --endpoints 10.0.0.2:8080"}},
         .handler = with_operation<status_text>()},
        {.words = "save",
         .group = CommandGroup::kKeyspaces,
         .summary = "Flush a node's data to disk",
         .description = "Flushes the node's storage engines, so that a restart does not need to "
                        "replay the log. This is not a backup; see `kvstore backup`.",
         .examples = {{"Flush the local node.", "kvstore save"}},
         .handler = with_operation<ok_text>()},
    };
}

}  // namespace kvstore::cli

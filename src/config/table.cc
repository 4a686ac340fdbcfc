// The table of all settings. README.md explains how to add one.
#include <algorithm>
#include <chrono>
#include <cstdint>
#include <limits>
#include <optional>
#include <string>
#include <vector>

#include "aws/profile.h"
#include "base/json_escape.h"
#include "base/text/ascii.h"
#include "cluster/records.h"
#include "config/internal/ldap_rows.h"
#include "config/internal/types.h"
#include "config/otel.h"
#include "config/setting.h"
#include "frontend/rest/page_guard.h"
#include "http/url.h"
#include "kv/types/keyspace_record.h"
#include "mvcc/command.h"
#include "security/proxy/ip_address.h"

namespace kvstore::config {
namespace {

using std::chrono_literals::operator""h;
using std::chrono_literals::operator""min;
using std::chrono_literals::operator""ms;
using std::chrono_literals::operator""s;
using Rows = std::vector<Setting>;

constexpr std::uint64_t kKiB = 1ULL << 10U;
constexpr std::uint64_t kMiB = 1ULL << 20U;
constexpr std::uint64_t kGiB = 1ULL << 30U;
constexpr std::uint64_t kTiB = 1ULL << 40U;

// ---- Types of only one or two settings ----

bool is_not_empty(std::string_view value) {
    return !value.empty();
}

bool is_node_id(std::string_view value) {
    return !value.empty() && value.size() <= 64 && has_letters_or(value, "-_.");
}

// Events of Sentinel separate the name from addresses with a space.
bool is_sentinel_name(std::string_view name) {
    return !name.empty() && name.size() <= 128 && has_letters_or(name, "._-:");
}

bool is_address_ranges(std::string_view value) {
    const auto ranges = security::AddressRanges::parse(value);
    return value.empty() || (ranges && !ranges->empty());
}

bool is_s3_endpoint(std::string_view value) {
    return value.empty() || aws::parse_aws_endpoint(value).ok();
}

bool is_vault_url(std::string_view value) {
    const auto url = http::parse_url(value);
    return value.empty() || (url && url->target == "/" && url->is_private());
}

bool is_jwks_location(std::string_view value) {
    const auto url = http::parse_url(value);
    return url ? url->is_private() : !value.contains("://");
}

// A key in the wrong place must not reach an error message as the name of a file.
Text pem_file() {
    return text("FILE", "the name of a file, not its content", [](std::string_view value) {
        return !value.contains("-----BEGIN");
    });
}

Text key_locator() {
    return text("KEY", "file:PATH, awskms:KEY, pkcs11:... or vault:...", is_utf8);
}

Choice<bool> optional_or_required() {
    return choice<bool>({{"optional", false}, {"required", true}});
}

// Released versions accept size units here, as in "100k".
Range<std::uint64_t> hint_count() {
    Range<std::uint64_t> type = size(0, kTiB);
    type.syntax = count(0, kTiB).syntax;
    return type;
}

Custom<resp::EventClasses> event_classes() {
    return {
        .syntax = {.placeholder = "LETTERS",
                   .accepted = "some of the letters " + std::string(resp::EventClasses::kLetters),
                   .hint = ", such as KEA"},
        .parse = resp::EventClasses::parse,
        .format = [](const resp::EventClasses& classes) {
            return classes.text();
        }};
}

// A file or a Kubernetes secret often ends with a newline.
Custom<std::string> join_token() {
    return {.syntax = text("TOKEN", "a token, or @FILE").syntax,
            .parse =
                [](std::string_view value) {
                    return std::optional<std::string>(
                        value.substr(0, value.find_last_not_of(" \r\n") + 1));
                },
            .format = Text::format};
}

std::optional<std::vector<std::string>> parse_algorithms(std::string_view value) {
    std::vector<std::string> names;
    for (std::size_t at = 0; (at = value.find_first_not_of(", ", at)) != std::string_view::npos;) {
        at += names.emplace_back(value.substr(at, value.find_first_of(", ", at) - at)).size();
    }
    const bool is_valid = !names.empty() && std::ranges::all_of(names, crypto::is_token_algorithm);
    return is_valid ? std::optional(names) : std::nullopt;
}

Custom<std::vector<std::string>> token_algorithms() {
    return {.syntax = {.placeholder = "NAME,...",
                       .accepted = "a list of RS256, PS256 and ES256, or the same with 384 or 512",
                       .is_list = true},
            .parse = parse_algorithms,
            .format = [](const std::vector<std::string>& names) {
                std::string joined;
                for (const std::string& name : names) {
                    joined += (joined.empty() ? "" : ",") + name;
                }
                return joined;
            }};
}

// ---- The rows: name, field, type and range; description; optional Traits ----
// clang-format off

Rows node_rows() {
    return {
        row("id", KVSTORE_FIELD(id),
            text("NAME", "1 to 64 of the characters a-z A-Z 0-9 . _ -", is_node_id),
            "Name of this node, unique in its cluster. An existing data directory keeps its name.",
            {.visibility = Visibility::kPublic}),
        row("data_dir", KVSTORE_FIELD(data_dir), text("DIR", "a directory name", is_not_empty),
            "Directory that holds this node's data.", {.visibility = Visibility::kPublic}),
        row("cores", KVSTORE_FIELD(cores), or_word("all", count(1, 256)),
            "Number of threads for clients and shards. `all` starts one for each usable CPU."),
        row("connection_placement", KVSTORE_FIELD(connection_placement),
            choice<Placement>({{"load", Placement::kLoad}, {"eager", Placement::kEager},
                               {"spread", Placement::kSpread}, {"shuffle", Placement::kShuffle}}),
            "How connections are assigned to cores, and cores to threads. `load` and `eager` "
            "follow the load, `spread` uses each core in turn, and `shuffle` is for tests."),
        row("shutdown_delay", KVSTORE_FIELD(shutdown_delay), or_word("auto", duration(0s, 10min)),
            "How long a stopping node keeps serving while /readyz returns 503. `auto` waits only "
            "if something polls /readyz."),
    };
}

Rows network_rows() {
    return {
        row("http.addr", KVSTORE_FIELD(http_addr), listen_address(),
            "Listen address for the HTTP API, metrics and health checks.", {.aliases = {"http"}}),
        row("grpc.addr", KVSTORE_FIELD(grpc_addr), listen_address(),
            "Listen address for gRPC. It also serves HTTP.", {.aliases = {"addr", "listen"}}),
        row("resp.addr", KVSTORE_FIELD(resp_addr), listen_address(),
            "Listen address for the Redis protocol.", {.aliases = {"resp"}}),
        row("peer.addr", KVSTORE_FIELD(peer_addr), listen_address(),
            "Listen address for the other nodes of the cluster."),
        row("sentinel.addr", KVSTORE_FIELD(sentinel_addr), optional_listen_address(),
            "Listen address for Redis clients in Sentinel mode, usually on port 26379."),
        row("sentinel.name", KVSTORE_FIELD(sentinel_name),
            text("NAME", "1 to 128 letters, digits, and . _ - :", is_sentinel_name),
            "Service name that Sentinel clients ask for.", {.visibility = Visibility::kPublic}),
        row("advertise", KVSTORE_FIELD(advertise), advertised_address(),
            "Address that other nodes connect to, if it differs from `peer.addr`."),
        row("advertise_http", KVSTORE_FIELD(advertise_http), advertised_address(),
            "Address that HTTP clients connect to, if it differs from `http.addr`."),
        row("advertise_grpc", KVSTORE_FIELD(advertise_grpc), advertised_address(),
            "Address that gRPC clients connect to, if it differs from `grpc.addr`."),
        row("advertise_resp", KVSTORE_FIELD(advertise_resp), advertised_address(),
            "Address that Redis clients connect to, if it differs from `resp.addr`."),
        row("advertise_sentinel", KVSTORE_FIELD(advertise_sentinel), advertised_address(),
            "Address that Sentinel clients connect to, if it differs from `sentinel.addr`."),
        row("resp.close_isolated", KVSTORE_FIELD(resp_close_isolated),
            or_word("auto", or_zero(duration(1s, 1h))),
            "Time without contact with a majority after which the node closes its Redis "
            "connections. 0 means never. `auto` is 5s with `sentinel.addr`, and otherwise 0."),
        row("http.allowed_hosts", KVSTORE_FIELD(http_allowed_hosts),
            list(text("HOST,...", "host names or origins without a path, `null` or `*`",
                      [](std::string_view value) { return rest::parse_host_names(value).ok(); })),
            "Additional host names of this node, and hosts whose web pages may send it requests. "
            "`*` allows all."),
        row("trusted_proxies", KVSTORE_FIELD(trusted_proxies),
            list(text("RANGE,...", "up to 256 IP addresses, or ranges such as 10.0.0.0/8 and "
                      "fd00::/8 with no bits set after the prefix", is_address_ranges)),
            "Addresses of the proxies that may name their clients, as in X-Forwarded-For."),
        row("proxy_protocol", KVSTORE_FIELD(proxy_protocol), on_switch(),
            "Accept version 2 of the PROXY protocol from `trusted_proxies` on the client ports."),
        row("feeds.allowed_hosts", KVSTORE_FIELD(feeds_allowed_hosts),
            list(text("HOST,...", "host names such as shop.example, shop.example:8443 or *.example",
                      [](std::string_view value) {
                          return value != "*" && value.find_first_of("/@?#") == value.npos;
                      })),
            "Hosts to which the server may send webhooks. Without it, webhooks are refused."),
    };
}

// server::check_config() checks the syntax of the lists of nodes.
Rows cluster_rows() {
    return {
        row("initial_cluster", KVSTORE_FIELD(initial_cluster),
            list(text("NAME=HOST:PORT,...", "names and peer addresses, in UTF-8", is_utf8)),
            "The initial members of a new cluster. Give each of them the same list."),
        row("join", KVSTORE_FIELD(join),
            list(text("HOST:PORT,...", "peer addresses, in UTF-8", is_utf8)),
            "Peer addresses of members of the cluster that this node joins."),
        row("join_token", KVSTORE_FIELD(tls.join_token), join_token(),
            "Token from `kvstore node invite`, for joining a secured cluster. Use @FILE or the "
            "environment variable to keep it out of `ps`.", {.visibility = Visibility::kSecret}),
        row("peers", KVSTORE_FIELD(peers),
            list(text("ID@HOST:PORT,...", "names and addresses, in UTF-8", is_utf8)),
            "Older form of `join`."),
        row("learner", KVSTORE_FIELD(learner), on_switch(),
            "Join without receiving replicas, until `kvstore member promote` is run."),
        row("rejoin", KVSTORE_FIELD(rejoin), on_switch(),
            "If the cluster has removed this node, move its data aside and join as a new node."),
        row("slots", KVSTORE_FIELD(slots), on_switch(),
            "Share `data_dir` with other nodes. Each node uses a free subdirectory, and is named "
            "after it."),
        row("zone", KVSTORE_FIELD(zone), text("NAME", "text in UTF-8", is_utf8),
            "Failure domain of this node, such as a rack. Replicas are spread over zones.",
            {.visibility = Visibility::kPublic}),
        row("cluster.leader_leases", KVSTORE_FIELD(host.timing.has_leases), on_switch(),
            "Let leaders confirm reads without a round trip. Reads then rely on the rate of the "
            "nodes' clocks. Set it on every node."),
        row("cluster.replace_after", KVSTORE_FIELD(kv.replace_after),
            duration(1s, cluster::kReplaceAfterMax),
            "How long a node may be down before its replicas are rebuilt on other nodes. Applies "
            "only when the cluster is created."),
        row("cluster.state_rate", KVSTORE_FIELD(rpc.stream_bytes_per_second), size(0, kTiB),
            "Rate limit for sending snapshots to other nodes, in bytes per second. 0 means no "
            "limit."),
    };
}

Rows keyspace_rows() {
    using replication::EngineKind;
    return {
        row("default_replication", KVSTORE_FIELD(kv.defaults.replication),
            choice<kv::Replication>({{"strong", kv::Replication::kStrong}, {"quorum", kv::Replication::kQuorum}}),
            "Replication mode of the keyspace `default`. Applies only when the cluster is created."),
        row("replication_factor", KVSTORE_FIELD(kv.defaults.replication_factor), count(1, kv::kReplicationFactorMax),
            "Default number of replicas for new keyspaces. A cluster with fewer nodes keeps one "
            "replica on each. An even number needs `default_replication: quorum`, and strong "
            "keyspaces round it up. Unless it is set, the etcd keyspace gets 5."),
        row("default_engine", KVSTORE_FIELD(kv.defaults.engine),
            choice<EngineKind>({{"lsm", EngineKind::kLsm}, {"memory", EngineKind::kMemory}}),
            "Default storage engine for new keyspaces."),
        row("default_history", KVSTORE_FIELD(kv.defaults.history), duration(),
            "Default time for which new keyspaces keep old revisions. 0 keeps none."),
        row("resp.notify_keyspace_events", KVSTORE_FIELD(resp.keyspace_events), event_classes(),
            "Keyspace events to send to Redis subscribers, in the notation of Redis, such as KEA.",
            {.changed_by = "notify-keyspace-events"}),
        row("resp.config_scope", KVSTORE_FIELD(resp.config_scope),
            choice<resp::ConfigScope>({{"node", resp::ConfigScope::kNode},
                                       {"cluster", resp::ConfigScope::kCluster}}),
            "Whether `CONFIG SET notify-keyspace-events` changes this node or all running nodes."),
        row("resp.pipeline_order", KVSTORE_FIELD(resp.pipeline_order),
            choice<resp::PipelineOrder>({{"strict", resp::PipelineOrder::kStrict},
                                         {"shard", resp::PipelineOrder::kShard}}),
            "With `shard`, pipelined commands and scripts wait only for earlier ones of the shard "
            "that their declared keys are in."),
        row("resp.script_timeout", KVSTORE_FIELD(resp.script_timeout), duration(100ms, 30min),
            "Time after which a Lua script is stopped. Once it writes, other writes to its keys wait."),
        row("resp.script_bytes_max", KVSTORE_FIELD(resp.script_bytes_max), size(kMiB, kTiB),
            "Memory that one Lua script may allocate."),
        row("resp.script_scan", KVSTORE_FIELD(resp.script_scan),
            choice<redis::ScriptScan>({{"page", redis::ScriptScan::kPage},
                                      {"all", redis::ScriptScan::kAll}}),
            "Whether `SCAN` with `COUNT` in a script returns one page, as in Redis, or all keys, "
            "as in release 0.3.0. Use the same value on all nodes."),
        row("quorum.repair_rate", KVSTORE_FIELD(host.quorum.repair_bytes_per_second), size(0, kTiB),
            "Rate limit for background repair of each quorum keyspace, in bytes per second. 0 "
            "means no limit."),
        row("quorum.hints_max", KVSTORE_FIELD(host.quorum.hints_max), hint_count(),
            "Maximum number of hinted writes kept for each quorum keyspace and unreachable node."),
        row("quorum.stale_after", KVSTORE_FIELD(host.quorum.stale_after), duration_or_seconds(),
            "How long tombstones and hinted writes are kept for an unreachable node."),
    };
}

Rows sharding_rows() {
    return {
        row("default_split", KVSTORE_FIELD(kv.defaults.splits), choice<bool>({{"off", false}, {"auto", true}}),
            "Whether the shards of new strong `lsm` keyspaces split and merge automatically. Caches never do."),
        row("sharding.split_bytes", KVSTORE_FIELD(kv.sizing.split_bytes), or_zero(size(kMiB, kTiB)),
            "Size above which a shard splits. 0 means 4 to 32 GiB, depending on the size of its keyspace."),
        row("sharding.split_writes_per_second", KVSTORE_FIELD(kv.sizing.split_writes_per_second), count(1, kTiB),
            "Write rate above which a shard splits. Four reads count as one write."),
        row("sharding.split_busy_time", KVSTORE_FIELD(kv.sizing.split_busy_time), duration(1s, 24h),
            "How long that rate must last. A split that failed is retried after this time, or after ten times as long if no key was found."),
        row("sharding.merge_bytes", KVSTORE_FIELD(kv.sizing.merge_bytes), size(0, cluster::kMergedBytesMax),
            "Combined size up to which two idle neighbouring shards merge."),
        row("sharding.merge_idle_time", KVSTORE_FIELD(kv.sizing.merge_idle_time), duration(1s, 8760h),
            "How long both shards must have had almost no requests."),
        row("sharding.parent_lifetime", KVSTORE_FIELD(kv.sizing.parent_lifetime), duration(1s, 24h),
            "Minimum time for which a shard stays after its split or merge. It also stays as long as its history."),
    };
}

Rows storage_rows() {
    using storage::Compression;
    using storage::Durability;
    return {
        row("durability", KVSTORE_FIELD(host.wal.durability),
            choice<Durability>({{"always", Durability::kAlways},
                                {"interval", Durability::kInterval},
                                {"memory", Durability::kMemory}}),
            "When a write is acknowledged. `always` waits until the log is synced to disk, "
            "`interval` does not wait and syncs once a second, and `memory` writes no log."),
        row("snapshot_interval", KVSTORE_FIELD(host.snapshot_interval), duration_or_seconds(),
            "Time between flushes to the data files. With 0, a replica flushes only when the log grows long."),
        row("history_bytes_max", KVSTORE_FIELD(host.history_bytes_max),
            or_zero(size(kMiB, 1024 * kTiB)),
            "Maximum disk space for old revisions. 0 means a tenth of the volume."),
        row("lsm.memory_bytes", KVSTORE_FIELD(lsm_memory_bytes), or_zero(size(kMiB, kTiB)),
            "Memory for stored data; above it, lsm keyspaces evict data to disk. 0 means half of "
            "the usable memory (less below 768 MiB), unless `lsm.cache_bytes` or "
            "`lsm.write_buffer_bytes` is given: then it means their sum."),
        row("lsm.cache_bytes", KVSTORE_FIELD(lsm_cache_bytes), size(kMiB, kTiB),
            "Older form of `lsm.memory_bytes`. If this or `lsm.write_buffer_bytes` is given, "
            "their sum is the default of `lsm.memory_bytes`."),
        row("lsm.write_buffer_bytes", KVSTORE_FIELD(lsm_write_buffer_bytes), size(kMiB, kTiB),
            "See `lsm.cache_bytes`."),
        row("lsm.compression", KVSTORE_FIELD(host.compression),
            choice<Compression>({{"none", Compression::kNone}, {"lz4", Compression::kLz4},
                                 {"zstd", Compression::kZstd}}),
            "Compression of data files, in keyspaces that have not chosen their own."),
        row("tuning", KVSTORE_FIELD(host.tuning),
            choice<storage::Tuning>({{"advise", storage::Tuning::kAdvise},
                                     {"auto", storage::Tuning::kAuto}}),
            "With `auto`, `lsm.memory_bytes` goes to the shards where it prevents the most reads "
            "from disk. `kvstore tune` gives advice in both modes."),
        row("wal.segment_bytes", KVSTORE_FIELD(host.wal.segment_bytes), size(64 * kKiB, 4 * kGiB),
            "Size of each file of the write-ahead log."),
        row("io_uring", KVSTORE_FIELD(io_uring), boolean(),
            "Use io_uring for file access, if the kernel allows it."),
    };
}

Rows limit_rows() {
    return {
        // The records that describe keyspaces are keys and values too, and must fit.
        row("limits.key_bytes_max", KVSTORE_FIELD(kv.limits.key_bytes_max),
            size(256, mvcc::kKeyBytesMax), "Maximum size of a key."),
        row("limits.value_bytes_max", KVSTORE_FIELD(kv.limits.value_bytes_max),
            size(kKiB, mvcc::kValueBytesMax), "Maximum size of a value."),
        row("limits.batch_items_max", KVSTORE_FIELD(kv.limits.batch_items_max),
            count(1, mvcc::kCommandOperationsMax), "Maximum number of items in a batch request."),
        row("query.rows_max", KVSTORE_FIELD(kv.query.rows_max), count(1, 1'000'000'000'000),
            "Maximum number of keys that one page of a query reads."),
        row("query.timeout", KVSTORE_FIELD(kv.query.timeout), duration(1ms, 1h),
            "Maximum time for one page of a query."),
        row("query.concurrency", KVSTORE_FIELD(kv.query.concurrency), count(1, 1024),
            "How many queries may scan on each core at the same time. Others wait; short ones do not."),
        row("limits.scan_rows_max", KVSTORE_FIELD(kv.limits.scan_rows_max), count(1, 1'000'000),
            "Maximum number of keys in one page of a scan."),
        row("limits.memory_bytes_max", KVSTORE_FIELD(kv.limits.memory_bytes_max), size(0, kTiB),
            "Maximum size of all data on the memory engine; above it, writes that add data fail. "
            "0 means no limit.",
            {.computed_default = "3/4 of the usable memory", .changed_by = "maxmemory"}),
        row("limits.client_bytes_max", KVSTORE_FIELD(client_bytes_max),
            or_zero(size(16 * kMiB, kTiB)),
            "Memory for the requests and responses of all clients. 0 means a quarter of the "
            "usable memory, up to 2 GiB."),
        row("limits.command_bytes_max", KVSTORE_FIELD(host.command_bytes_max), size(kMiB, kTiB),
            "Maximum size of the records that one transaction, multi-key write or script reads "
            "and writes. The value of each shard's leader applies.",
            {.computed_default = "1/8 of the usable memory, at least 40 MiB"}),
        row("limits.connections_max", KVSTORE_FIELD(connections_max), count(1, 1'000'000),
            "Maximum number of client connections for each protocol.",
            {.changed_by = "maxclients"}),
        row("limits.request_timeout", KVSTORE_FIELD(request_timeout), duration(1s, 24h),
            "Time that a client has to send a request. Each 16 KiB received adds one second."),
        row("limits.proposal_bytes_max", KVSTORE_FIELD(host.proposal_bytes_max), size(kMiB, kTiB),
            "Maximum size of all writes in progress. Above it, clients must retry later."),
    };
}

Rows access_rows() {
    return {
        row("insecure", KVSTORE_FIELD(insecure), on_switch(),
            "Allow listening on addresses other than loopback without TLS and authentication."),
        row("security.bootstrap", KVSTORE_FIELD(bootstrap),
            choice<Bootstrap>({{"never", Bootstrap::kNever}, {"public", Bootstrap::kPublic},
                               {"always", Bootstrap::kAlways}}),
            "Whether to turn on TLS and authentication before serving the first client. `public` "
            "does so unless all listen addresses are loopback."),
        row("resp.password_file", KVSTORE_FIELD(resp_password_file), text("FILE"),
            "File with the password of the user `default`, like `requirepass` in Redis. It makes the "
            "whole cluster require logins in every protocol, and changes the default of "
            "`security.plain_clients` to `allow`."),
        row("security.plain_clients", KVSTORE_FIELD(security.allows_plain),
            choice<bool>({{"refuse", false}, {"allow", true}}),
            "Whether clients may log in without TLS, for example behind a proxy that terminates "
            "TLS."),
        row("security.mesh_identity", KVSTORE_FIELD(security.takes_spiffe_ids), on_switch(),
            "Log in users by their SPIFFE ids, from client certificates and from "
            "X-Forwarded-Client-Cert. All `trusted_proxies` must overwrite or remove that header."),
        row("security.policy_max_age", KVSTORE_FIELD(security.policy_max_age),
            or_zero(duration(1s, 24h)),
            "How long a node that cannot reach its cluster keeps serving authenticated clients. 0 "
            "means no limit."),
        row("security.jwt.issuer", KVSTORE_FIELD(tokens.issuer), url(text("TEXT")),
            "Accept JSON Web Tokens with this `iss` claim. Requires `security.jwt.audience` and "
            "`security.jwt.jwks`."),
        row("security.jwt.audience", KVSTORE_FIELD(tokens.audience), url(text("TEXT")),
            "The `aud` claim that a token must have."),
        row("security.jwt.jwks", KVSTORE_FIELD(token_keys),
            url(text("FILE|URL", "a file name, an https URL, or an http URL on loopback",
                     is_jwks_location)),
            "Location of the token issuer's public keys."),
        row("security.jwt.algorithms", KVSTORE_FIELD(tokens.algorithms), token_algorithms(),
            "Signature algorithms that a token may use."),
        row("security.jwt.role_claim", KVSTORE_FIELD(tokens.role_claim), text("CLAIM"),
            "The claim that lists a token's roles. It can be a path, such as realm_access.roles."),
    };
}

Rows audit_rows() {
    using security::AuditFailure;
    return {
        row("audit.on_failure", KVSTORE_FIELD(security.on_audit_failure),
            choice<AuditFailure>({{"refuse-admin", AuditFailure::kRefuseAdmin},
                                  {"refuse", AuditFailure::kRefuse}}),
            "Which requests fail while the audit log cannot be written: administrative ones, or "
            "all."),
        row("audit.keys", KVSTORE_FIELD(security.audit_hashes_keys),
            choice<bool>({{"hashed", true}, {"plain", false}}),
            "How keys appear in the audit log."),
        row("audit.bytes_max", KVSTORE_FIELD(security.audit_bytes_max),
            size(16 * kMiB, std::numeric_limits<std::uint64_t>::max()),
            "Maximum disk space for the audit log. Above it, the oldest files are deleted."),
    };
}

Rows encryption_rows() {
    return {
        row("tls.cert", KVSTORE_FIELD(tls.cert), pem_file(),
            "This node's certificate from your own CA, in PEM. It is reloaded when it changes."),
        row("tls.key", KVSTORE_FIELD(tls.key), pem_file(),
            "Private key for `tls.cert`, without a password."),
        row("tls.ca", KVSTORE_FIELD(tls.ca), pem_file(), "CA certificates for verifying nodes."),
        row("tls.client_ca", KVSTORE_FIELD(tls.client_ca), pem_file(),
            "CA certificates for verifying clients. If it is not set, `tls.ca` is used."),
        row("tls.peers", KVSTORE_FIELD(tls.requires_peer_tls), optional_or_required(),
            "Whether connections between nodes need TLS even before `kvstore security require`."),
        row("tls.min_version", KVSTORE_FIELD(tls.accepts_tls12),
            choice<bool>({{"1.3", false}, {"1.2", true}}),
            "The oldest TLS version that clients may use. Nodes always use 1.3 with each other."),
        row("tls.fips", KVSTORE_FIELD(tls.requires_fips), optional_or_required(),
            "Whether to use only OpenSSL's FIPS provider. With `required`, the node does not "
            "start without it."),
        row("encryption.key", KVSTORE_FIELD(encryption_key), key_locator(),
            "Encrypt the data directory with this key. It starts with `file:`, `awskms:`, "
            "`pkcs11:` or `vault:`."),
        row("encryption.previous_key", KVSTORE_FIELD(encryption_previous_key), key_locator(),
            "The key that `encryption.key` replaces. It is needed for one start."),
    };
}

Rows backup_rows() {
    return {
        row("backup.interval", KVSTORE_FIELD(backup.interval), duration(100ms, 1h),
            "How often changes are written to the backup repository."),
        row("backup.hold_max", KVSTORE_FIELD(backup.hold_bytes_max), size(kKiB, kTiB),
            "Maximum history that each shard keeps for changes that are not backed up yet."),
        row("backup.rate", KVSTORE_FIELD(backup.rate), size(kKiB, kTiB),
            "Rate limit for full backups, in bytes per second."),
        row("backup.vault.addr", KVSTORE_FIELD(backup_keys.vault_addr),
            url(text("URL", "https://HOST[:PORT], or http:// on loopback", is_vault_url)),
            "URL of the Vault server that holds `vault:` backup keys."),
        row("backup.vault.token_file", KVSTORE_FIELD(backup_keys.vault_token_file), path(),
            "File that holds the token for that Vault server."),
        row("backup.pkcs11.module", KVSTORE_FIELD(backup_keys.pkcs11_module), path(),
            "Library for the PKCS#11 token that holds `pkcs11:` backup keys."),
        row("backup.pkcs11.pin_file", KVSTORE_FIELD(backup_keys.pkcs11_pin_file), path(),
            "File that holds the PIN of that token."),
    };
}

Rows s3_rows() {
    using aws::Addressing;
    return {
        row("backup.s3.endpoint", KVSTORE_FIELD(backup_s3.endpoint),
            url(text("URL", "http[s]://HOST[:PORT], without a user, a bucket or a path",
                     is_s3_endpoint)),
            "URL of the S3 server. If it is not set, AWS_ENDPOINT_URL or AWS itself is used."),
        row("backup.s3.region", KVSTORE_FIELD(backup_s3.region),
            text("REGION", "a region such as eu-central-1",
                 [](std::string_view value) { return value.empty() || aws::is_aws_region(value); }),
            "Region of the bucket. If it is not set, AWS_REGION is used."),
        row("backup.s3.credentials_file", KVSTORE_FIELD(backup_s3.credentials_file), path(),
            "File in the format of ~/.aws/credentials. It is read again for each request."),
        row("backup.s3.profile", KVSTORE_FIELD(backup_s3.profile), text("NAME"),
            "Profile in the credentials file. If it is not set, AWS_PROFILE is used."),
        row("backup.s3.ca_file", KVSTORE_FIELD(backup_s3.ca_file), path(),
            "CA certificates for verifying the S3 server, in PEM. If it is not set, the system's "
            "are used."),
        row("backup.s3.addressing", KVSTORE_FIELD(backup_s3.addressing),
            choice<Addressing>({{"auto", Addressing::kAuto}, {"path", Addressing::kPath},
                                {"virtual", Addressing::kVirtual}}),
            "Whether requests name the bucket in the path or in the host name. `auto` uses the "
            "host name for AWS itself."),
        row("backup.s3.timeout", KVSTORE_FIELD(backup_s3.timeout), duration(100ms, 1h),
            "Timeout for one S3 request. Each megabyte adds 8 seconds."),
        row("backup.s3.sse", KVSTORE_FIELD(backup_s3.sse),
            text("AES256|aws:kms|aws:kms:dsse", "AES256, aws:kms or aws:kms:dsse",
                 [](std::string_view value) {
                     return value.empty() || value == "AES256" || value == "aws:kms" ||
                            value == "aws:kms:dsse";
                 }),
            "Server-side encryption of uploads.", {.visibility = Visibility::kPublic}),
        row("backup.s3.sse_kms_key", KVSTORE_FIELD(backup_s3.sse_kms_key),
            text("KEY", "the ID, alias or ARN of a KMS key", is_visible_ascii),
            "KMS key for server-side encryption. If it is not set, S3 uses its default key."),
    };
}

Rows observability_rows() {
    return {
        row("log.level", KVSTORE_FIELD(log_level),
            choice<LogLevel>({{"debug", LogLevel::kDebug}, {"info", LogLevel::kInfo},
                              {"warning", LogLevel::kWarning}, {"error", LogLevel::kError},
                              {"off", LogLevel::kOff}}),
            "Lowest severity that is logged.", {.changed_by = "loglevel"}),
        row("log.format", KVSTORE_FIELD(observe.log_format),
            choice<std::optional<LogFormat>>({{"auto", std::nullopt}, {"text", LogFormat::kText},
                                              {"json", LogFormat::kJson}}),
            "Format of the log. `auto` writes text to a terminal and JSON elsewhere; `json` also "
            "omits the startup banner."),
        row("log.performance_interval", KVSTORE_FIELD(performance_log_interval), duration(),
            "How often to log the rate and the p99 latency of reads and of writes. 0 turns this "
            "off."),
        row("trace.endpoint", KVSTORE_FIELD(observe.trace_endpoint),
            url(text("URL", "http[s]://HOST[:PORT][/PATH]; a login goes in trace.headers",
                     [](std::string_view to) { return to.empty() || parse_collector_url(to); })),
            "URL of an OTLP/HTTP collector. Setting it turns tracing on. Put tokens in "
            "trace.headers, which is never printed."),
        row("trace.headers", KVSTORE_FIELD(observe.trace_headers),
            list(text("NAME=VALUE,...", "NAME=VALUE,... with percent-encoded values",
                      [](std::string_view value) { return parse_collector_headers(value).ok(); })),
            "Headers for each request to the collector, such as its login.",
            {.visibility = Visibility::kSecret}),
        row("trace.service_name", KVSTORE_FIELD(observe.trace_service),
            text("NAME", "a name", is_not_empty), "Service name in traces."),
        row("trace.sample_ratio", KVSTORE_FIELD(observe.trace_ratio), ratio(),
            "Fraction of requests to trace, among those without a traceparent header."),
    };
}

// clang-format on

Rows all_rows() {
    Rows all;
    const auto add = [&all](std::string_view group, const Rows& rows) {
        for (const Setting& setting : rows) {
            all.emplace_back(setting).group = group;
        }
    };
    add("Node", node_rows());
    add("Network", network_rows());
    add("Cluster", cluster_rows());
    add("Keyspaces", keyspace_rows());
    add("Splitting", sharding_rows());
    add("Storage", storage_rows());
    add("Limits", limit_rows());
    add("Authentication", access_rows());
    add("LDAP and Active Directory", ldap_rows());
    add("Audit log", audit_rows());
    add("TLS and encryption", encryption_rows());
    add("Backup", backup_rows());
    add("Backup to S3", s3_rows());
    add("Logging and tracing", observability_rows());
    return all;
}

}  // namespace

std::span<const Setting> settings() {
    static const Rows kAll = all_rows();
    return kAll;
}

}  // namespace kvstore::config

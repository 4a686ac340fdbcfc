// Keyspaces, and the rings of quorum keyspaces.
#include "admin/operations/keyspaces.h"

#include <chrono>

#include "admin/internal/families.h"
#include "admin/operations/impact.h"
#include "base/parse.h"
#include "base/reason.h"
#include "cluster/default_factor.h"
#include "http/spelling.h"

namespace kvstore::admin {
namespace {

constexpr Duration kListTimeout = std::chrono::seconds(1);

json::object keyspace_body(const Call& call, const kv::Keyspace& keyspace) {
    const kv::KeyspaceInfo& info = keyspace.info();
    json::object body{
        {"name", info.name},
        {"replication", info.options.replication == kv::Replication::kQuorum ? "quorum" : "strong"},
        {"replication_factor", info.options.replication_factor},
        {"engine", info.options.engine == replication::EngineKind::kMemory ? "memory" : "lsm"},
        {"history", format_duration(info.options.history)},
        {"shards",
         array_of(keyspace.shards(), [](const auto& shard) { return shard->id().value(); })}};
    if (const std::uint32_t kept = cluster::factor_to_keep(
            call.services().kv.view()->rows, info.name, info.options.replication_factor);
        kept != info.options.replication_factor) {
        body["replication_factor_min"] = kept;
    }
    if (keyspace.may_have_split()) {
        body["split"] = info.options.splits ? "auto" : "off";
    }
    if (info.options.serves_etcd) {
        body["etcd"] = true;
    }
    if (info.options.database != 0) {
        body["database"] = info.options.database;
    }
    if (info.options.compression != kv::Compression::kDefault) {
        body["compression"] = name_of(info.options.compression);
    }
    if (const mvcc::CacheOptions& cache = info.options.cache; cache.is_on()) {
        body["max_memory_bytes"] = cache.bytes_max;
        body["eviction"] = mvcc::name_of(cache.policy);
    }
    if (keyspace.has(kv::Capability::kQuorums)) {
        const quorum::Settings& settings = info.options.quorum;
        const std::uint32_t factor = info.options.replication_factor;
        body["shards"] = json::array();
        body["r"] = settings.r_of(factor);
        body["w"] = settings.w_of(factor);
        body["virtual_nodes"] = settings.virtual_nodes;
        body["slices"] = settings.slices;
        body["grace"] = format_duration(std::chrono::milliseconds(settings.grace_ms));
        if (const std::string warning = settings.warning(factor); !warning.empty()) {
            body["warning"] = warning;
        }
    }
    return body;
}

json::object ring_node_body(const kv::RingNodeFacts& node) {
    return {{"name", node.name},
            {"state", node.state},
            {"parts", node.partitions},
            {"rows", node.rows},
            {"hints", json::value_from(node.hints)},
            {"stand_in_rows", node.stand_in_rows}};
}

// The settings that both a new and an existing keyspace accept.
Result<kv::KeyspaceChange> settings_of(const Fields& fields) {
    const auto count = [&fields](std::string_view name) {
        return static_cast<std::uint32_t>(fields.number(name).value_or(0));
    };
    kv::KeyspaceChange change;
    change.history = fields.duration("history");
    if (fields.number("replication_factor")) {
        change.replication_factor = count("replication_factor");
    }
    change.quorum = {.r = count("r"),
                     .w = count("w"),
                     .virtual_nodes = count("virtual_nodes"),
                     .slices = count("slices"),
                     .grace_ms = fields.duration_ms("grace")};
    change.cache_bytes_max = fields.number("max_memory_bytes");
    if (const std::string policy = fields.text("eviction"); !policy.empty()) {
        KVSTORE_TRY(change.cache_policy, parse_eviction(policy));
    }
    if (const std::string split = fields.text("split"); split == "auto" || split == "off") {
        change.splits = split == "auto";
    } else if (!split.empty()) {
        return bad_request("'split' must be auto or off");
    }
    if (const std::string compression = fields.text("compression"); !compression.empty()) {
        KVSTORE_TRY(change.compression, parse_compression(compression));
    }
    if (fields.number("database")) {
        change.database = count("database");
    }
    if (fields.has("etcd")) {
        change.serves_etcd = fields.is_true("etcd");
    }
    return change;
}

Result<kv::KeyspaceOptions> options_of(const Fields& fields, const kv::Options& node) {
    kv::KeyspaceOptions options = fields.is_true("etcd")
                                      ? kv::defaults_for_etcd(node)
                                      : kv::defaults_for(node, kv::Replication::kStrong);
    const std::string mode = fields.text("replication");
    if (mode == "quorum") {
        options = kv::defaults_for(node, kv::Replication::kQuorum);

        for (const std::string name : {"history", "split_at", "split", "etcd"}) {
            if (fields.has(name)) {
                return bad_request("'" + name + "' applies only to strong keyspaces");
            }
        }
        KVSTORE_TRY_OK(http::check_only_members(fields.json(),
                                                {"name",
                                                 "replication",
                                                 "replication_factor",
                                                 "engine",
                                                 "r",
                                                 "w",
                                                 "virtual_nodes",
                                                 "slices",
                                                 "grace",
                                                 "compression",
                                                 "database",
                                                 "max_memory_bytes",
                                                 "eviction"}));
    } else if (!mode.empty() && mode != "strong") {
        return bad_request("'replication' must be strong or quorum");
    }
    if (const std::string engine = fields.text("engine"); engine == "lsm" || engine == "memory") {
        options.engine =
            engine == "memory" ? replication::EngineKind::kMemory : replication::EngineKind::kLsm;
    } else if (!engine.empty()) {
        return bad_request("'engine' must be lsm or memory");
    }
    KVSTORE_TRY(const kv::KeyspaceChange settings, settings_of(fields));
    return with_settings(options, settings);
}

Reply run_list(Call* call) {
    const std::vector<kv::KeyspaceHandle> keyspaces = co_await list_keyspaces(call);
    json::array list;
    for (const kv::KeyspaceHandle& keyspace : keyspaces) {
        list.push_back(keyspace_body(*call, *keyspace));
    }
    co_return json::object{{"keyspaces", std::move(list)}};
}

Reply run_create(Call* call) {
    const Fields& fields = call->fields();
    kv::Kv& store = call->services().kv;
    KVSTORE_CO_TRY(const kv::KeyspaceOptions options, options_of(fields, store.options()));
    std::vector<Bytes> split_at;
    if (fields.has("split_at")) {
        KVSTORE_CO_TRY(
            split_at, http::keys_member(fields.json(), "split_at", store.limits().batch_items_max));
    }
    KVSTORE_CO_TRY(
        const kv::KeyspaceHandle created,
        co_await create_keyspace(call, fields.text("name"), options, std::move(split_at)));
    co_return keyspace_body(*call, *created);
}

Reply run_get(Call* call) {
    const auto found = co_await find_keyspace(call, call->fields().text("name"));
    if (found.status().code() == Code::kNotFound) {
        co_return Status(Code::kNotFound, "no such keyspace").with_reason(Reason::kUnknownKeyspace);
    }
    KVSTORE_CO_TRY_OK(found.status());
    co_return keyspace_body(*call, **found);
}

Reply run_change(Call* call) {
    const Fields& fields = call->fields();
    KVSTORE_CO_TRY(const kv::KeyspaceChange change, settings_of(fields));
    const feeds::Action action{.kind = feeds::Action::Kind::kDisableHistory,
                               .keyspace = fields.text("name")};
    const json::object breaks =
        change.history == Duration() ? known_breakages(*call, action) : json::object();
    KVSTORE_CO_TRY(const kv::KeyspaceHandle changed,
                   co_await change_keyspace(call, fields.text("name"), change));
    co_return with_breakages(keyspace_body(*call, *changed), breaks);
}

Reply run_drop(Call* call) {
    KVSTORE_CO_TRY_OK(co_await drop_keyspace(call, call->fields().text("name")));
    co_return json::object();
}

template <Reshard Change>
Reply run_reshard(Call* call) {
    const Fields& fields = call->fields();
    KVSTORE_CO_TRY(const kv::KeyspaceHandle keyspace,
                   co_await reshard(call, Change, fields.text("name"), fields.text("key")));
    co_return keyspace_body(*call, *keyspace);
}

Reply run_get_ring(Call* call) {
    KVSTORE_CO_TRY(const kv::RingFacts ring,
                   co_await describe_ring(call, call->fields().text("name")));
    co_return json::object{{"epoch", ring.epoch},
                           {"parts", ring.partitions},
                           {"moving_parts", ring.moving_partitions},
                           {"differing_parts", ring.differing_partitions},
                           {"mark_ms", ring.gc_watermark_ms},
                           {"nodes", array_of(ring.nodes, ring_node_body)}};
}

Reply run_repair(Call* call) {
    const kv::RingRepair repair{.keyspace = call->fields().text("name"),
                                .accepts_loss = call->fields().is_true("accept_loss")};
    KVSTORE_CO_TRY(const std::uint64_t rows, co_await repair_ring(call, repair));
    co_return json::object{{"repaired_rows", rows}};
}

// Null selects the default.
constexpr Field setting(std::string_view name,
                        Field::Type type,
                        std::string_view help,
                        std::uint64_t min = 0,
                        std::uint64_t max = UINT64_MAX) {
    return {.name = name, .type = type, .help = help, .is_nullable = true, .min = min, .max = max};
}

}  // namespace

Result<mvcc::CachePolicy> parse_eviction(std::string_view name) {
    if (const std::optional<mvcc::CachePolicy> policy = mvcc::parse_cache_policy(name)) {
        return *policy;
    }
    return bad_request("'eviction' must be one of " + mvcc::list_cache_policies());
}

Result<kv::Compression> parse_compression(std::string_view name) {
    if (const std::optional<kv::Compression> compression = storage::parse_compression(name)) {
        return *compression;
    }
    return bad_request("'compression' must be " + std::string(storage::kCompressionNames));
}

kv::KeyspaceOptions with_settings(kv::KeyspaceOptions options, const kv::KeyspaceChange& settings) {
    options.serves_etcd = settings.serves_etcd.value_or(false);
    options.database = settings.database.value_or(0);
    options.history = settings.history.value_or(options.history);
    options.replication_factor = settings.replication_factor.value_or(options.replication_factor);
    options.quorum = settings.quorum;
    options.compression = settings.compression.value_or(options.compression);
    options.cache = settings.applied_to(options.cache);
    options.splits = settings.splits.value_or(options.splits && options.can_split());
    return options;
}

async::Task<std::vector<kv::KeyspaceHandle>> list_keyspaces(const Call* call) {
    access::Access& access = call->services().access;
    const auto deadline = async::Deadline::after(call->env().clock.now(), kListTimeout);
    static_cast<void>(co_await access.refresh_keyspaces(deadline));
    std::vector<kv::KeyspaceHandle> known;
    for (const kv::KeyspaceInfo& info : access.keyspaces()) {
        if (access.authorizer().may_know(call->context(), info.name)) {
            known.push_back(access.find_keyspace(info.name));
        }
    }
    co_return known;
}

async::Task<Result<kv::KeyspaceHandle>> find_keyspace(const Call* call, std::string name) {
    access::Access& access = call->services().access;
    auto newest = co_await access.find_newest_keyspace(call->context(), name);
    if (!newest.ok() && newest.status().code() != Code::kNotFound &&
        access.authorizer().may_know(call->context(), name)) {
        if (kv::KeyspaceHandle known = access.find_keyspace(name)) {
            co_return known;
        }
    }
    co_return newest;
}

async::Task<Result<kv::KeyspaceHandle>> create_keyspace(const Call* call,
                                                        std::string name,
                                                        kv::KeyspaceOptions options,
                                                        std::vector<Bytes> split_at) {
    KVSTORE_CO_TRY_OK(call->authorize("keyspace create " + name));
    co_return co_await call->services().kv.catalog().create(
        call->context(), std::move(name), options, std::move(split_at));
}

async::Task<Result<kv::KeyspaceHandle>> change_keyspace(const Call* call,
                                                        std::string name,
                                                        kv::KeyspaceChange change) {
    KVSTORE_CO_TRY_OK(call->authorize("keyspace change " + name));
    const auto changed =
        co_await call->services().kv.catalog().change(call->context(), name, change);
    KVSTORE_CO_TRY_OK(changed.status());
    kv::KeyspaceHandle keyspace = call->services().access.find_keyspace(name);
    if (keyspace == nullptr) {
        co_return kv::dropped_status(name).with_reason(Reason::kUnknownKeyspace);
    }
    co_return keyspace;
}

async::Task<Status> drop_keyspace(const Call* call, std::string name) {
    KVSTORE_CO_TRY_OK(call->authorize("keyspace drop " + name));
    co_return co_await call->services().kv.catalog().drop(call->context(), std::move(name));
}

async::Task<Result<kv::KeyspaceHandle>> reshard(const Call* call,
                                                Reshard change,
                                                std::string name,
                                                Bytes key) {
    constexpr Duration kReshardTimeout = std::chrono::minutes(10);
    kv::Kv& store = call->services().kv;
    KVSTORE_CO_TRY(kv::KeyspaceHandle keyspace, co_await find_keyspace(call, std::move(name)));
    const async::Deadline deadline{
        .at = std::min(call->context().deadline.at, store.deadline_after(kReshardTimeout).at)};
    const auto step =
        change == Reshard::kSplit ? &kv::Resharder::split_at : &kv::Resharder::merge_at;
    KVSTORE_CO_TRY_OK(
        co_await (store.catalog().resharder().*step)(keyspace, std::move(key), deadline));
    co_return keyspace;
}

async::Task<Result<kv::RingFacts>> describe_ring(const Call* call, std::string name) {
    KVSTORE_CO_TRY_OK(call->authorize("ring " + name));
    co_return co_await kv::describe_ring(&call->services().kv, call->context(), std::move(name));
}

async::Task<Result<std::uint64_t>> repair_ring(const Call* call, kv::RingRepair repair) {
    KVSTORE_CO_TRY_OK(call->authorize("repair " + repair.keyspace +
                                      (repair.accepts_loss ? " --accept-loss" : "")));
    co_return co_await kv::repair_ring(&call->services().kv, call->context(), std::move(repair));
}

std::vector<Operation> keyspace_operations() {
    constexpr auto kTimeout = HttpOptions::Context::kTimeout;
    constexpr Field kName{"name", kText, "the keyspace", kPath};
    constexpr Field kFactor = setting("replication_factor", kNumber, "number of replicas", 1, 7);
    constexpr Field kHistory = setting("history", kDuration, "strong: how long to keep history");
    constexpr Field kR = setting("r", kNumber, "quorum: replicas for a read", 1, UINT16_MAX);
    constexpr Field kW = setting("w", kNumber, "quorum: replicas for a write", 1, UINT16_MAX);
    constexpr Field kGrace = setting("grace", kDuration, "quorum: how long tombstones stay", 1000);
    constexpr Field kMaxMemory = setting(
        "max_memory_bytes", kNumber, "cache: the size limit; 0: none", 0, mvcc::kCacheBytesMax);
    constexpr Field kEviction = setting("eviction", kText, "cache: which keys to delete");
    constexpr Field kSplit = setting("split", kText, "strong: auto or off");
    constexpr Field kEtcd = setting("etcd", kBool, "strong: whether it serves the etcd API");
    constexpr Field kDatabase =
        setting("database", kNumber, "its Redis database number; 0 for none", 0, kv::kDatabaseMax);
    constexpr Field kCompression = setting("compression", kText, storage::kCompressionNames);
    // clang-format off
    return {
        {.name = "listKeyspaces", .permission = kLogin, .handler = run_list,
         .route = "GET /v1/keyspaces", .command = "keyspace list", .help = "List the keyspaces",
         .http = kLenient},
        {.name = "createKeyspace", .permission = kOperate, .handler = run_create,
         .route = "POST /v1/keyspaces", .command = "keyspace create", .help = "Create a keyspace",
         .fields = {required({"name", kText, "its name"}),
                    setting("replication", kText, "strong or quorum"), kFactor,
                    setting("engine", kText, "lsm or memory"), kHistory, kR, kW, kGrace,
                    kMaxMemory, kEviction, kSplit, kEtcd, kCompression, kDatabase,
                    setting("virtual_nodes", kNumber, "quorum: tokens per node", 1, UINT16_MAX),
                    setting("slices", kNumber, "quorum: slices per node", 1, UINT16_MAX),
                    {"split_at", kKeys, "strong: the keys at which further shards begin"}},
         .audits_details = true,
         .http = {.status = 201, .context = kTimeout, .ignores_unknown = true}},
        {.name = "getKeyspace", .permission = kLogin, .handler = run_get,
         .route = "GET /v1/keyspaces/{name}", .command = "keyspace describe",
         .help = "Show a keyspace", .fields = {kName},
         .http = {.context = kTimeout, .ignores_unknown = true, .accepts_bad_escape = true}},
        {.name = "changeKeyspace", .permission = kOperate, .handler = run_change,
         .route = "PATCH /v1/keyspaces/{name}", .command = "keyspace change",
         .help = "Change the settings of a keyspace",
         .fields = {kName, kHistory, kFactor, kR, kW, kGrace, kMaxMemory, kEviction, kSplit, kEtcd,
                    kCompression, kDatabase},
         .audits_details = true,
         .http = {.context = kTimeout}},
        {.name = "dropKeyspace", .permission = kOperate, .handler = run_drop,
         .route = "DELETE /v1/keyspaces/{name}", .command = "keyspace drop",
         .help = "Delete a keyspace and its keys", .fields = {kName}, .audits_details = true,
         .http = {.status = 204, .context = kTimeout, .ignores_unknown = true}},
        {.name = "splitShard", .permission = kOperate, .handler = run_reshard<Reshard::kSplit>,
         .route = "POST /v1/keyspaces/{name}/split", .command = "shard split",
         .help = "Split a shard at a key",
         .fields = {kName, required({"key", kBytes, "the first key of the upper shard"})},
         .http = {.context = kTimeout}},
        {.name = "mergeShards", .permission = kOperate, .handler = run_reshard<Reshard::kMerge>,
         .route = "POST /v1/keyspaces/{name}/merge", .command = "shard merge",
         .help = "Merge a shard with the one before it",
         .fields = {kName, required({"key", kBytes, "the first key of the upper shard"})},
         .http = {.context = kTimeout}},
        {.name = "getRing", .permission = kObserve, .handler = run_get_ring,
         .route = "GET /v1/rings/{name}", .command = "ring",
         .help = "Show the ring of a quorum keyspace", .fields = {kName}, .audits_details = true,
         .http = {.context = kTimeout, .ignores_unknown = true}},
        {.name = "repairRing", .permission = kOperate, .handler = run_repair,
         .route = "POST /v1/rings/{name}/repair", .command = "repair",
         .help = "Repair the replicas of a quorum keyspace",
         .fields = {kName, {"accept_loss", kBool, "serve partitions that lost data", kQuery}},
         .audits_details = true, .http = {.context = kTimeout}},
    };
    // clang-format on
}

}  // namespace kvstore::admin

// The node that receives the request: its status, its storage and its encryption.
#include "admin/internal/families.h"
#include "base/clean_text.h"

namespace kvstore::admin {
namespace {

bool may_read(const Call& call, std::string_view keyspace) {
    return call.services().access.authorizer().may_all(
        call.context(), security::Verb::kRead, keyspace);
}

json::object replica_body(const kv::KeyspaceStatistics& keyspace) {
    const replication::ShardStatistics& shard = keyspace.shard;
    const auto& engine = shard.engine;
    json::object body{{"keyspace", keyspace.info.name},
                      {"shard", shard.description.id.value()},
                      {"keys", shard.state.key_count},
                      {"keys_with_expiry", shard.state.expiring_key_count},
                      {"revision", shard.state.revision.value()},
                      {"compacted_revision", shard.state.compacted_revision.value()},
                      {"applied_index", shard.applied.value()},
                      {"durable_index", shard.durable.value()},
                      // 64 bits: text.
                      {"digest", std::to_string(shard.state.digest)},
                      {"memory_bytes", engine.memory_bytes},
                      {"disk_bytes", engine.disk_bytes},
                      {"health", shard.health.ok() ? "ok" : shard.health.to_string()},
                      // Nodes by their numbers.
                      {"leader", shard.leader.value()},
                      {"voters", numbers_of(shard.voters)},
                      {"learners", numbers_of(shard.learners)}};
    if (keyspace.info.options.cache.is_on()) {
        body["cache_bytes"] = shard.cache_bytes;
        body["cache_evicted_keys"] = shard.cache_evicted_count;
    }
    return body;
}

json::array rings_body(const Call& call) {
    json::array rings;
    for (const kv::KeyspaceInfo& info : call.services().access.keyspaces()) {
        if (!info.options.has(kv::Capability::kQuorums)) {
            continue;
        }
        const auto usage = call.services().kv.ring_usage(info.shard);
        const bool shows_reason = !usage.health.ok() && may_read(call, info.name);
        rings.push_back(json::object{
            {"keyspace", info.name},
            {"parts", usage.partitions},
            {"keys", usage.keys},
            {"keys_with_expiry", usage.expiring_keys},
            {"memory_bytes", usage.memory_bytes},
            {"disk_bytes", usage.disk_bytes},
            {"health", shows_reason ? usage.health.to_string() : without_keys(usage.health)}});
    }
    return rings;
}

Reply show_status(Call* call) {
    kv::Kv& store = call->services().kv;
    const NodeFacts& node = call->services().node;
    co_await store.host().refresh();
    co_await store.refresh_ring_usages();
    json::array shards;
    for (const kv::KeyspaceStatistics& keyspace : store.statistics()) {
        json::object shard = replica_body(keyspace);
        // A digest tests a guessed value, and the reason for a damage may name a key.
        if (!may_read(*call, keyspace.info.name)) {
            shard.erase("digest");
            shard["health"] = without_keys(keyspace.shard.health);
        }
        shards.push_back(std::move(shard));
    }
    json::array damaged;
    for (const replication::DamagedReplica& replica : store.host().damaged()) {
        damaged.push_back(
            json::object{{"shard", replica.shard.value()},
                         {"reason",
                          may_read(*call, security::kEveryKeyspace) ? replica.why.to_string()
                                                                    : without_keys(replica.why)}});
    }
    const storage::WalStatistics wal = store.host().wal_statistics();
    const auto uptime =
        std::chrono::duration_cast<std::chrono::seconds>(store.env().clock.now() - node.started);
    co_return json::object{{"node_id", node.node_id},
                           {"node_number", store.self().value()},
                           {"cluster_id", node.cluster_id},
                           {"version", node.version},
                           {"uptime_seconds", uptime.count()},
                           {"durability", node.durability},
                           {"addresses",
                            json::object{{"http", node.http_address},
                                         {"grpc", node.grpc_address},
                                         {"resp", node.resp_address}}},
                           {"wal",
                            json::object{{"records", wal.record_count},
                                         {"entries", wal.entry_count},
                                         {"bytes_written", wal.bytes_written},
                                         {"syncs", wal.sync_count},
                                         {"segments", wal.segment_count}}},
                           {"shards", std::move(shards)},
                           {"rings", rings_body(*call)},
                           // Replicas of this node that are offline, and are rebuilt from others.
                           {"damaged", std::move(damaged)}};
}

Reply show_report(Call* call) {
    Inspector* const inspector = call->services().inspector;
    const NodeReport report = inspector != nullptr ? inspector->report() : NodeReport();
    json::array settings;
    for (const NodeReport::Setting& setting : report.settings) {
        json::object shown{{"name", setting.name}, {"default", setting.is_default}};
        if (setting.value) {
            shown["value"] = *setting.value;
        }
        settings.push_back(std::move(shown));
    }
    co_return json::object{
        {"settings", std::move(settings)}, {"kernel", report.kernel}, {"log", report.log}};
}

Reply show_time(Call* call) {
    co_return json::object{{"now_ms", call->services().kv.now_ms()}};
}

Reply save(Call* call) {
    KVSTORE_CO_TRY_OK(co_await call->services().kv.host().persist_all());
    co_return json::object{{"saved", true}};
}

Reply compact(Call* call) {
    KVSTORE_CO_TRY_OK(co_await call->services().kv.host().compact_all());
    co_return json::object{{"compacted", true}};
}

json::object encryption_body(const Services& services) {
    json::object body{{"node", services.node.node_id},
                      {"encrypted", services.encryption != nullptr}};
    if (services.encryption != nullptr) {
        const EncryptionStatus status = services.encryption->status();
        body["epoch"] = status.epoch;
        body["rotating"] = status.is_rotating;
        body["files_rewrapped"] = status.rewrapped_count;
        if (!status.trouble.ok()) {
            body["trouble"] = clean_text(status.trouble.message());
        }
    }
    return body;
}

Reply show_encryption(Call* call) {
    co_return encryption_body(call->services());
}

Reply rotate_encryption_key(Call* call) {
    if (call->services().encryption == nullptr) {
        co_return bad_request(
            "this node is not encrypted; stop it, and run `kvstore encryption enable` on its data "
            "directory");
    }
    KVSTORE_CO_TRY_OK(co_await call->services().encryption->rotate());
    co_return encryption_body(call->services());
}

}  // namespace

std::vector<Operation> node_operations() {
    // clang-format off
    return {
        {.name = "status", .permission = kObserve, .handler = show_status,
         .route = "GET /v1/status", .command = "status", .help = "Show the node and its shards",
         .http = kLenient},
        {.name = "showDebugReport", .permission = kOperate, .handler = show_report,
         .route = "GET /v1/debug", .help = "Show the node's settings and recent log",
         .http = kLenient},
        {.name = "showTime", .permission = kLogin, .handler = show_time,
         .route = "GET /v1/time", .help = "Show the node's time", .http = kLenient},
        {.name = "save", .permission = kOperate, .handler = save,
         .route = "POST /v1/admin/save", .command = "save", .help = "Flush all shards to disk",
         .http = kLenient},
        {.name = "compact", .permission = kOperate, .handler = compact,
         .route = "POST /v1/admin/compact", .command = "compact",
         .help = "Reclaim the space of deleted data", .http = kLenient},
        {.name = "showEncryption", .permission = kObserve, .handler = show_encryption,
         .route = "GET /v1/encryption", .command = "encryption status",
         .help = "Show whether the node's files are encrypted", .http = kLenient},
        {.name = "rotateEncryptionKey", .permission = kSecure, .handler = rotate_encryption_key,
         .route = "POST /v1/encryption/rotate", .command = "encryption rotate",
         .help = "Replace the key of the node's files", .http = kLenient},
    };
    // clang-format on
}

}  // namespace kvstore::admin

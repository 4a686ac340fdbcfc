#include "kv/catalog/keyspace_markers.h"

#include <optional>

#include "base/upgrade/feature.h"
#include "cluster/default_factor.h"
#include "cluster/placement.h"
#include "kv/shard/feed_rows.h"
#include "kv/types/databases.h"
#include "kv/types/keyspace_record.h"

namespace kvstore::kv {
namespace {

cluster::MetadataChange number_change(const cluster::SystemRows& rows,
                                      const std::string& keyspace,
                                      std::uint32_t database) {
    const Bytes key = assigned_database_key(keyspace);
    return {.key = key,
            .value = database != 0 ? std::optional(std::to_string(database)) : std::nullopt,
            .expected = rows.find(key)};
}

Status database_taken_status(std::uint32_t database, const std::string& keyspace) {
    const bool is_standard = keyspace == standard_database_name(database);
    return {Code::kInvalidArgument,
            "Redis database " + std::to_string(database) + " is the keyspace '" + keyspace +
                "'; use another number, or first run `kvstore keyspace " +
                (is_standard ? "drop " + keyspace : "change " + keyspace + " --no-database") + "`"};
}

Status check_may_assign_database(const cluster::SystemRows& rows,
                                 Level level,
                                 const KeyspaceInfo& info) {
    const std::uint32_t database = info.options.database;
    KVSTORE_TRY_OK(check_feature(features::kDatabaseNumber, level));
    if (database > kDatabaseMax) {
        return {Code::kInvalidArgument, "a database number is at most 1,000,000"};
    }
    if (const auto standard = standard_database_of(info.name)) {
        return {
            Code::kInvalidArgument,
            "keyspace '" + info.name + "' is always Redis database " + std::to_string(*standard)};
    }
    if (is_aside(info.name)) {
        return {
            Code::kInvalidArgument,
            "keyspace '" + info.name + "' belongs to a restore, and cannot be a Redis database"};
    }
    const std::string holder = database_name(rows, database);
    return rows.find(keyspace_key(holder)) ? database_taken_status(database, holder) : Status();
}

}  // namespace

Status check_is_not_linked(const cluster::SystemRows& rows,
                           const std::string& name,
                           const char* so) {
    if (!rows.find(Bytes(kLinkedRowPrefix) + name)) {
        return {};
    }
    return {Code::kInvalidArgument,
            "keyspace '" + name + "' is linked to another site, so it " + so +
                "; run `kvstore link drop` first"};
}

// In etcd every member votes. Logins need the system shard, so more voters than it has would not
// always survive more failures.
KeyspaceOptions with_default_factor(KeyspaceOptions options, Level level) {
    if (options.serves_etcd && options.replication_factor == 0) {
        options.replication_factor = level >= cluster::kDefaultFactorLevel
                                         ? cluster::kSystemReplicationFactor
                                         : KeyspaceOptions().replication_factor;
    }
    return options;
}

void record_default_factor(const cluster::SystemRows& rows,
                           Level level,
                           KeyspaceInfo& info,
                           std::vector<cluster::MetadataChange>& changes) {
    const bool is_default = info.options.replication_factor == 0;
    info.options = with_default_factor(info.options, level);
    if (is_default && level >= cluster::kDefaultFactorLevel) {
        const Bytes key = cluster::default_factor_key(info.name);
        changes.push_back({.key = key,
                           .value = std::to_string(info.options.replication_factor),
                           .expected = rows.find(key)});
    } else {
        forget_default_factor(rows, info.name, changes);
    }
}

void forget_default_factor(const cluster::SystemRows& rows,
                           const std::string& name,
                           std::vector<cluster::MetadataChange>& changes) {
    const Bytes key = cluster::default_factor_key(name);
    if (const std::optional<Bytes> stored = rows.find(key)) {
        changes.push_back({.key = key, .value = std::nullopt, .expected = stored});
    }
}

Status record_database(const cluster::SystemRows& rows,
                       Level level,
                       const KeyspaceInfo& info,
                       std::vector<cluster::MetadataChange>& changes) {
    const auto require_absent = [&changes](Bytes key) {
        changes.push_back({.key = std::move(key), .value = std::nullopt, .expected = std::nullopt});
    };
    const std::uint32_t standard = standard_database_of(info.name).value_or(0);
    if (standard != 0 && level >= kDatabaseNumberLevel && !rows.find(keyspace_key(info.name))) {
        if (const std::optional<Bytes> holder = rows.find(database_key(standard))) {
            return database_taken_status(standard, *holder);
        }
        require_absent(database_key(standard));
    }
    const std::uint32_t before = assigned_database(rows, info.name);
    const std::uint32_t wanted = info.options.database;
    if (wanted != before && wanted != 0) {
        KVSTORE_TRY_OK(check_may_assign_database(rows, level, info));
        require_absent(keyspace_key(standard_database_name(wanted)));
        const Bytes key = database_key(wanted);
        changes.push_back({.key = key, .value = info.name, .expected = rows.find(key)});
    }
    if (wanted != before) {
        changes.push_back(number_change(rows, info.name, wanted));
    }
    if (wanted != before && before != 0) {
        changes.push_back(
            {.key = database_key(before), .value = std::nullopt, .expected = info.name});
    }
    return {};
}

void forget_markers(const cluster::SystemRows& rows,
                    const std::string& name,
                    std::vector<cluster::MetadataChange>& changes) {
    forget_default_factor(rows, name, changes);
    changes.push_back(number_change(rows, name, 0));
    for (const Bytes& key : {Bytes(kEtcdKey), database_key(assigned_database(rows, name))}) {
        if (rows.find(key) == name) {
            changes.push_back({.key = key, .value = std::nullopt, .expected = name});
        }
    }
}

}  // namespace kvstore::kv

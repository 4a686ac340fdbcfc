#include "kv/catalog/keyspace_markers.h"

#include <optional>

#include "base/upgrade/feature.h"
#include "cluster/default_factor.h"
#include "cluster/placement.h"
#include "kv/types/databases.h"
#include "kv/types/keyspace_record.h"

namespace kvstore::kv {
namespace {

Status database_taken_status(std::uint32_t database, const std::string& keyspace) {
    const bool is_standard = keyspace == standard_database_name(database);
    return {Code::kInvalidArgument,
            "Redis database " + std::to_string(database) + " is the keyspace '" + keyspace +
                "'; use another number, or first run `kvstore keyspace " +
                (is_standard ? "drop " + keyspace : "change " + keyspace + " --no-database") + "`"};
}

Status check_may_assign_database(const metadata::SystemRows& rows,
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

Status check_is_not_linked(const metadata::Transaction& transaction,
                           const std::string& name,
                           const char* so) {
    if (!transaction.find(Bytes(kLinkedRowPrefix) + name)) {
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

Status record_database(metadata::Transaction& transaction, Level level, const KeyspaceInfo& info) {
    const metadata::SystemRows& rows = transaction.rows();
    const std::uint32_t standard = standard_database_of(info.name).value_or(0);
    if (standard != 0 && level >= kDatabaseNumberLevel && !rows.find(keyspace_key(info.name))) {
        if (const std::optional<Bytes> holder = transaction.find(database_key(standard))) {
            return database_taken_status(standard, *holder);
        }
    }
    const std::uint32_t before = assigned_database(rows, info.name);
    const std::uint32_t wanted = info.options.database;
    if (wanted == before) {
        return {};
    }
    transaction.set(assigned_database_key(info.name), std::nullopt);
    if (wanted != 0) {
        KVSTORE_TRY_OK(check_may_assign_database(rows, level, info));
        transaction.require(keyspace_key(standard_database_name(wanted)), std::nullopt);
        transaction.set(database_key(wanted), info.name);
        transaction.set(assigned_database_key(info.name), std::to_string(wanted));
    }
    if (before != 0) {
        transaction.require(database_key(before), info.name);
        transaction.set(database_key(before), std::nullopt);
    }
    return {};
}

void forget_markers(metadata::Transaction& transaction, const std::string& name) {
    const Bytes database = database_key(assigned_database(transaction.rows(), name));
    transaction.set(cluster::default_factor_key(name), std::nullopt);
    transaction.set(assigned_database_key(name), std::nullopt);
    for (const Bytes& key : {Bytes(kEtcdKey), database}) {
        if (transaction.find(key) == name) {
            transaction.set(key, std::nullopt);
        }
    }
}

}  // namespace kvstore::kv

#include "kv/context/known_tables.h"

#include <string>

#include "base/coding.h"
#include "base/log.h"
#include "base/parse.h"

namespace kvstore::kv {

Bytes tables_key(ShardId keyspace) {
    return Bytes(kTablesRowPrefix) + std::to_string(keyspace.value());
}

const TablesHandle& KnownTables::of(const metadata::SystemRows& rows, ShardId keyspace) {
    if (rows.version != version_) {
        follow(rows);
    }
    const auto found = by_keyspace_.find(keyspace);
    return found != by_keyspace_.end() ? found->second : none_;
}

void KnownTables::follow(const metadata::SystemRows& rows) {
    version_ = rows.version;
    const std::map<ShardId, TablesHandle> before = std::exchange(by_keyspace_, {});
    for (const auto& [key, value] : rows.with_prefix(kTablesRowPrefix)) {
        const ShardId id(parse_uint64(ByteView(key).substr(kTablesRowPrefix.size())).value_or(0));
        // The row begins with its version.
        const auto known = before.find(id);
        if (known != before.end() && known->second->version == Decoder(value).varint()) {
            by_keyspace_.insert(*known);
        } else if (auto tables = mvcc::TableDefinitions::decode(value); tables.ok()) {
            by_keyspace_[id] = std::make_shared<const mvcc::TableDefinitions>(*std::move(tables));
        } else {
            log_error("the tables of a keyspace are unreadable", {{"keyspace", id.value()}});
        }
    }
}

}  // namespace kvstore::kv

// The definitions of tables, as one core's view of the system shard has them.
#pragma once

#include <map>
#include <memory>
#include <string_view>

#include "metadata/store.h"
#include "mvcc/table/definitions.h"

namespace kvstore::kv {

// With the id of a keyspace, this row holds the fields of its mvcc::TableDefinitions. The id stays
// when a restore renames the keyspace.
inline constexpr std::string_view kTablesRowPrefix = "tables/";
[[nodiscard]] Bytes tables_key(ShardId keyspace);

using TablesHandle = std::shared_ptr<const mvcc::TableDefinitions>;

// Runs on  One core.
class KnownTables {
public:
    // Never null. A keyspace without a readable row has version 0.
    [[nodiscard]] const TablesHandle& of(const metadata::SystemRows& rows, ShardId keyspace);

private:
    void follow(const metadata::SystemRows& rows);

    MapVersion version_;
    std::map<ShardId, TablesHandle> by_keyspace_;
    const TablesHandle none_ = std::make_shared<const mvcc::TableDefinitions>();
};

}  // namespace kvstore::kv

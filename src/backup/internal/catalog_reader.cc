#include "backup/internal/catalog_reader.h"

#include <optional>
#include <utility>

#include "base/fields.h"
#include "kv/context/known_tables.h"
#include "kv/types/function_libraries.h"

namespace kvstore::backup {

std::shared_ptr<const Catalog> CatalogReader::read(const std::vector<kv::KeyspaceInfo>& keyspaces) {
    kv::Kv& kv = backup_catalog_.kv();
    const metadata::SystemRows& system = kv.view()->rows;
    Catalog catalog;
    std::vector<std::pair<Bytes, kv::TablesHandle>> tables;
    for (const kv::KeyspaceInfo& keyspace : keyspaces) {
        if (kv.level() >= kCatalogSettingsLevel) {
            catalog.rows.push_back(
                settings_row(keyspace.shard, backup_catalog_.chosen_options(keyspace)));
            put_field(catalog.version, catalog.rows.back());
        }
        const kv::KeyspaceHandle handle = kv.keyspaces().find(keyspace.name);
        if (handle != nullptr && kv.tables_of(*handle)->version != 0) {
            tables.emplace_back(kv::tables_key(keyspace.shard), kv.tables_of(*handle));
            put_field(catalog.version,
                      std::pair(tables.back().first, tables.back().second->version));
        }
    }
    if (const std::optional<Bytes> functions = system.find(kv::kFunctionVersionKey);
        functions && reads_functions_) {
        put_field(catalog.version, std::pair(Bytes(kv::kFunctionVersionKey), *functions));
    }
    // Functions and tables may be large, so they are copied only after a change.
    if (catalog.version == last_->version) {
        return last_;
    }
    for (const CatalogRow& row : system.rows) {
        if (reads_functions_ && row.first.starts_with(kv::kFunctionVersionKey)) {
            catalog.rows.push_back(row);
            catalog.has_functions_or_tables =
                catalog.has_functions_or_tables || row.first != kv::kFunctionVersionKey;
        }
    }
    for (const auto& [key, definitions] : tables) {
        catalog.rows.emplace_back(key, encode_fields(*definitions));
        catalog.has_functions_or_tables = true;
    }
    last_ = std::make_shared<const Catalog>(std::move(catalog));
    return last_;
}

}  // namespace kvstore::backup

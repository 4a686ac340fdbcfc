// Reads the cluster's current catalog, for each restore point.
#pragma once

#include <memory>
#include <vector>

#include "backup/format/catalog.h"
#include "backup/internal/backup_catalog.h"

namespace kvstore::backup {

// Lifetime  Within the backup catalog's.
// Runs on   The main core.
class CatalogReader {
public:
    CatalogReader(BackupCatalog& backup_catalog, bool reads_functions)
        : backup_catalog_(backup_catalog), reads_functions_(reads_functions) {}

    // Returns: the same object for as long as the catalog is unchanged.
    std::shared_ptr<const Catalog> read(const std::vector<kv::KeyspaceInfo>& keyspaces);

private:
    BackupCatalog& backup_catalog_;
    const bool reads_functions_;
    std::shared_ptr<const Catalog> last_ = std::make_shared<const Catalog>();
};

}  // namespace kvstore::backup

// Keeps a started copy of the data directories away from the repository of its original.
//
// A fresh copy cannot tell itself from a restart. So every start leaves the repository alone for
// two rounds, in which a living original shows itself. If both write all the same, their terms
// differ by chance, and the lower one stops.
#pragma once

#include "backup/internal/backup_catalog.h"

namespace kvstore::backup {

[[nodiscard]] Status other_writer_status();
// `known` is an index of this cluster. Errors: other_writer_status(); those of the repository.
async::Task<Status> check_is_only_writer(BackupCatalog* backup_catalog,
                                         Repository* repository,
                                         ObjectRef known);

[[nodiscard]] Duration longest_wait_for_original(const Settings& settings);
// Suspends: only after a start, while archiving is on.
async::Task<Status> wait_for_original(BackupCatalog* backup_catalog, StepRunner* steps);

}  // namespace kvstore::backup

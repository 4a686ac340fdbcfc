// The differences between RocksDB 7.8 and 11 that matter here. Where a declaration shows the
// difference, it is detected instead of the version.
#pragma once

#include <memory>
#include <string>

#include <rocksdb/db.h>
#include <rocksdb/version.h>

#define KVSTORE_ROCKSDB_AT_LEAST(major, minor) \
    (((ROCKSDB_MAJOR * 100) + ROCKSDB_MINOR) >= (((major) * 100) + (minor)))

static_assert(KVSTORE_ROCKSDB_AT_LEAST(7, 8), "kvstore needs RocksDB 7.8 or later");

namespace kvstore::storage::sorted {

// Whether a failed manifest write counts as a call of DisableFileDeletions(). Later versions keep
// only the files of that write, and release them by themselves.
inline constexpr bool kManifestErrorDisablesDeletions = !KVSTORE_ROCKSDB_AT_LEAST(8, 9);

// Whether a database can be opened without writing an OPTIONS file.
template <typename Options>
concept MayOmitOptionsFile = requires(Options options) { options.fail_if_options_file_error; };

template <typename Options>
void ignore_options_file_errors(Options& options) {
    if constexpr (MayOmitOptionsFile<Options>) {
        options.fail_if_options_file_error = false;
    }
}

template <typename Db>
rocksdb::Status open_rocksdb(const rocksdb::Options& options,
                             const std::string& path,
                             std::unique_ptr<Db>* db) {
    if constexpr (requires { Db::Open(options, path, db); }) {
        return Db::Open(options, path, db);
    } else {
        Db* opened = nullptr;
        rocksdb::Status status = Db::Open(options, path, &opened);
        db->reset(opened);
        return status;
    }
}

// Undoes one call of DisableFileDeletions().
template <typename Db>
rocksdb::Status enable_file_deletions(Db& db) {
    if constexpr (requires { db.EnableFileDeletions(/*force=*/false); }) {
        return db.EnableFileDeletions(/*force=*/false);
    } else {
        return db.EnableFileDeletions();
    }
}

}  // namespace kvstore::storage::sorted

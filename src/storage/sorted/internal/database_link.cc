#include "storage/sorted/internal/database_link.h"

#include <cstdint>
#include <memory>
#include <vector>

#include "storage/sorted/internal/rocks_env.h"
#include "storage/sorted/internal/rocks_status.h"
#include "storage/sorted/internal/rocks_versions.h"

namespace kvstore::storage::sorted {

namespace {

// An encrypted manifest is bound to its shard, so it is read and written instead of linked.
rocksdb::Status copy_manifest(const Database& source,
                              const std::string& name,
                              std::uint64_t size,
                              rocksdb::Env* target,
                              const std::string& path) {
    std::string manifest;
    rocksdb::Status status =
        rocksdb::ReadFileToString(source.options().env, source.path() + name, &manifest);
    if (status.ok() && manifest.size() < size) {
        status = rocksdb::Status::Corruption(source.path() + name, "the file was truncated");
    }
    manifest.resize(size);
    if (status.ok()) {
        status = rocksdb::WriteStringToFile(target, manifest, path + name, /*should_sync=*/true);
    }
    if (status.ok()) {
        status = rocksdb::WriteStringToFile(
            target, name.substr(1) + "\n", path + "/CURRENT", /*should_sync=*/true);
    }
    return status;
}

// Requires: the source removes no file meanwhile.
rocksdb::Status link_live_files(const Database& source,
                                rocksdb::Env* target,
                                const std::string& path) {
    std::vector<std::string> names;
    std::uint64_t manifest_size = 0;
    rocksdb::Status status =
        source.raw().GetLiveFiles(names, &manifest_size, /*flush_memtable=*/false);
    for (const std::string& name : names) {
        if (status.ok() && name.ends_with(".sst")) {
            status = target->LinkFile(source.path() + name, path + name);
        } else if (status.ok() && name.starts_with("/MANIFEST-")) {
            status = copy_manifest(source, name, manifest_size, target, path);
        }
    }
    std::unique_ptr<rocksdb::Directory> folder;
    status = status.ok() ? target->NewDirectory(path, &folder) : status;
    return status.ok() ? folder->Fsync() : status;
}

}  // namespace

Status link_database(Database& source, const std::string& path, const RocksOptions& options) {
    KVSTORE_TRY_OK(source.check());
    const auto target = options.keyring != nullptr
                            ? std::make_unique<RocksEnv>(*options.keyring, options.directory)
                            : std::make_unique<RocksEnv>();

    KVSTORE_TRY_OK(source.report(source.raw().DisableFileDeletions()));
    const rocksdb::Status linked = link_live_files(source, target.get(), path);
    KVSTORE_TRY_OK(source.report(enable_file_deletions(source.raw())));
    return to_status(linked, path);
}

}  // namespace kvstore::storage::sorted

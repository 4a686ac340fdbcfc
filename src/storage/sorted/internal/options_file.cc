#include "storage/sorted/internal/options_file.h"

#include <cstdint>
#include <string>

#include <rocksdb/env.h>

#include "storage/sorted/internal/rocks_versions.h"

namespace kvstore::storage::sorted {
namespace {

bool is_options_file(const std::string& path) {
    return path.find("/OPTIONS-", path.rfind('/')) != std::string::npos;
}

// Refuses the file where RocksDB accepts that. Newer versions write it under a temporary name, read
// it back, ask for its size and rename it. For them it is kept in memory until the rename.
class OptionsFileFilter final : public rocksdb::FileSystemWrapper {
public:
    explicit OptionsFileFilter(const std::shared_ptr<FileSystem>& inner)
        : FileSystemWrapper(inner) {
        if constexpr (!MayOmitOptionsFile<rocksdb::Options>) {
            memory_.reset(rocksdb::NewMemEnv(rocksdb::Env::Default()));
        }
    }

    [[nodiscard]] const char* Name() const override { return target()->Name(); }

    rocksdb::IOStatus NewWritableFile(const std::string& path,
                                      const rocksdb::FileOptions& options,
                                      std::unique_ptr<rocksdb::FSWritableFile>* file,
                                      rocksdb::IODebugContext* context) override {
        if (memory_ == nullptr && is_options_file(path)) {
            return rocksdb::IOStatus::NotSupported("options are not stored");
        }
        return files_for(path).NewWritableFile(path, options, file, context);
    }

    rocksdb::IOStatus NewSequentialFile(const std::string& path,
                                        const rocksdb::FileOptions& options,
                                        std::unique_ptr<rocksdb::FSSequentialFile>* file,
                                        rocksdb::IODebugContext* context) override {
        return files_for(path).NewSequentialFile(path, options, file, context);
    }

    rocksdb::IOStatus RenameFile(const std::string& from,
                                 const std::string& to,
                                 const rocksdb::IOOptions& options,
                                 rocksdb::IODebugContext* context) override {
        return is_in_memory(from) ? files_for(from).DeleteFile(from, options, context)
                                  : target()->RenameFile(from, to, options, context);
    }

    rocksdb::IOStatus GetFileSize(const std::string& path,
                                  const rocksdb::IOOptions& options,
                                  std::uint64_t* size,
                                  rocksdb::IODebugContext* context) override {
        *size = 0;
        return is_in_memory(path) ? rocksdb::IOStatus::OK()
                                  : target()->GetFileSize(path, options, size, context);
    }

private:
    [[nodiscard]] bool is_in_memory(const std::string& path) const {
        return memory_ != nullptr && is_options_file(path);
    }
    [[nodiscard]] FileSystem& files_for(const std::string& path) const {
        return is_in_memory(path) ? *memory_->GetFileSystem() : *target();
    }

    std::unique_ptr<rocksdb::Env> memory_;
};

}  // namespace

std::shared_ptr<rocksdb::FileSystem> without_options_file(
    const std::shared_ptr<rocksdb::FileSystem>& inner) {
    return std::make_shared<OptionsFileFilter>(inner);
}

}  // namespace kvstore::storage::sorted

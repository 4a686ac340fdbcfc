#include "storage/sorted/internal/rocks_env.h"

#include <memory>
#include <string>
#include <utility>

#include <rocksdb/file_system.h>

#include "storage/sorted/internal/options_file.h"
#include "storage/sorted/internal/sealed_file_system.h"

namespace kvstore::storage::sorted {
namespace {

constexpr int kPauseMicroseconds = 1'000'000;
constexpr int kLookMicroseconds = 10'000;

bool& keeps_tables() {
    thread_local bool does = false;
    return does;
}

class KeepingFileSystem final : public rocksdb::FileSystemWrapper {
public:
    KeepingFileSystem(const std::shared_ptr<FileSystem>& inner, MergeBrake& brake)
        : FileSystemWrapper(inner), brake_(brake) {}

    [[nodiscard]] const char* Name() const override { return target()->Name(); }

    rocksdb::IOStatus DeleteFile(const std::string& path,
                                 const rocksdb::IOOptions& options,
                                 rocksdb::IODebugContext* context) override {
        if (keeps_tables() && path.ends_with(".sst")) {
            return rocksdb::IOStatus::OK();
        }
        return target()->DeleteFile(path, options, context);
    }

    rocksdb::IOStatus NewWritableFile(const std::string& path,
                                      const rocksdb::FileOptions& options,
                                      std::unique_ptr<rocksdb::FSWritableFile>* made,
                                      rocksdb::IODebugContext* context) override {
        const std::uint64_t wanted = brake_.wanted_bytes();
        if (wanted != 0 && path.ends_with(".sst") && !keeps_tables()) {
            const std::string folder = path.substr(0, path.rfind('/'));
            std::uint64_t room = 0;
            if (target()->GetFreeSpace(folder, {}, &room, context).ok() && room < wanted) {
                return rocksdb::IOStatus::NoSpace("a compaction is waiting for disk space", path);
            }
            brake_.release();
        }
        return target()->NewWritableFile(path, options, made, context);
    }

private:
    MergeBrake& brake_;
};

}  // namespace

RocksEnv::RocksEnv() : RocksEnv(rocksdb::FileSystem::Default()) {}

RocksEnv::RocksEnv(Keyring& keyring, std::string directory)
    : RocksEnv(
          make_sealed_file_system(rocksdb::FileSystem::Default(), keyring, std::move(directory))) {}

// Some calls of RocksDB go to the wrapped env instead of file_system_, so both use `files`.
RocksEnv::RocksEnv(const std::shared_ptr<rocksdb::FileSystem>& files)
    : rocksdb::EnvWrapper(rocksdb::NewCompositeEnv(without_options_file(files))) {
    file_system_ = std::make_shared<KeepingFileSystem>(target()->GetFileSystem(), brake_);
}

RocksEnv::KeptTables::KeptTables() {
    keeps_tables() = true;
}

RocksEnv::KeptTables::~KeptTables() {
    keeps_tables() = false;
}

void RocksEnv::SleepForMicroseconds(int microseconds) {
    if (microseconds < kPauseMicroseconds) {
        target()->SleepForMicroseconds(microseconds);
        return;
    }
    for (int slept = 0; slept < microseconds && !has_ended_.load(); slept += kLookMicroseconds) {
        target()->SleepForMicroseconds(kLookMicroseconds);
    }
}

}  // namespace kvstore::storage::sorted

#include "storage/sorted/internal/run_writer.h"

#include <utility>

#include "storage/sorted/internal/database_options.h"
#include "storage/sorted/internal/rocks_status.h"

namespace kvstore::storage::sorted {

RunWriter::RunWriter(Database& database, std::string name, std::uint64_t file_bytes)
    : database_(database), name_(std::move(name)), file_bytes_(file_bytes) {}

std::string RunWriter::path_of(std::size_t number) const {
    return database_.path() + "/" + name_ + "-" + std::to_string(number) +
           std::string(kUningestedSuffix);
}

Status RunWriter::begin_row(std::uint8_t prefix, ByteView key) {
    if (open_ != nullptr && open_->FileSize() >= file_bytes_) {
        KVSTORE_TRY_OK(end_file());
    }
    key_.assign(1, static_cast<char>(prefix)).append(key);
    if (open_ != nullptr) {
        return {};
    }
    // The writer would take the compression of the last level.
    rocksdb::Options options = database_.options();
    options.compression = compression_of_cuts(database_.compression());
    options.bottommost_compression = rocksdb::kDisableCompressionOption;
    // The pages stay in the kernel's cache: the next compaction reads them.
    open_ = std::make_unique<rocksdb::SstFileWriter>(rocksdb::EnvOptions(options),
                                                     options,
                                                     database_.raw().DefaultColumnFamily(),
                                                     /*invalidate_page_cache=*/false);
    return database_.report(open_->Open(path_of(finished_.size())));
}

Status RunWriter::put(std::uint8_t prefix, ByteView key, ByteView value) {
    KVSTORE_TRY_OK(begin_row(prefix, key));
    const rocksdb::Status written = open_->Put(to_slice(key_), to_slice(value));
    return written.ok() ? Status() : database_.report(written);
}

Status RunWriter::erase(std::uint8_t prefix, ByteView key) {
    KVSTORE_TRY_OK(begin_row(prefix, key));
    const rocksdb::Status written = open_->Delete(to_slice(key_));
    return written.ok() ? Status() : database_.report(written);
}

Status RunWriter::end_file() {
    if (open_ == nullptr) {
        return {};
    }
    rocksdb::ExternalSstFileInfo file;
    const rocksdb::Status synced = open_->Finish(&file);
    open_.reset();
    KVSTORE_TRY_OK(database_.report(synced));
    finished_.push_back(std::move(file));
    return {};
}

Status RunWriter::ingest() {
    KVSTORE_TRY_OK(end_file());
    return finished_.empty() ? Status() : database_.ingest(finished_);
}

void RunWriter::discard() {
    open_.reset();
    for (std::size_t number = 0; number <= finished_.size(); ++number) {
        database_.options().env->DeleteFile(path_of(number)).PermitUncheckedError();
    }
    finished_.clear();
}

}  // namespace kvstore::storage::sorted

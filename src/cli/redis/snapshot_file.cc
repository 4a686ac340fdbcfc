#include "cli/redis/snapshot_file.h"

#include <algorithm>
#include <filesystem>
#include <system_error>

#include "base/hash.h"

namespace kvstore::cli::redis {

Result<std::unique_ptr<SnapshotFile>> SnapshotFile::open(const std::string& path) {
    std::error_code error;
    if (path == "-" || std::filesystem::is_other(path, error)) {
        return Status(Code::kInvalidArgument,
                      "the input is read several times, so it cannot be a pipe; save it as a file");
    }
    auto file = std::make_unique<SnapshotFile>();
    file->size_ = std::filesystem::file_size(path, error);
    file->stream_.open(path, std::ios::binary);
    if (error || !file->stream_) {
        return Status(
            Code::kNotFound,
            "cannot read " + path + ": " + (error ? error.message() : "check its permissions"));
    }
    return file;
}

Status SnapshotFile::read(std::uint64_t offset, std::span<char> to) {
    stream_.seekg(static_cast<std::streamoff>(offset));
    if (!stream_.read(to.data(), static_cast<std::streamsize>(to.size()))) {
        return {Code::kIoError, "the file cannot be read, or has become shorter"};
    }
    return {};
}

// The start has the time at which the file was saved, and the end has the checksum.
Result<std::string> SnapshotFile::identity() {
    constexpr std::uint64_t kSampleBytes = 4096;
    Bytes sample(std::min(size_, kSampleBytes), '\0');
    KVSTORE_TRY_OK(read(0, sample));
    const std::uint64_t start = hash64(sample);
    KVSTORE_TRY_OK(read(size_ - sample.size(), sample));
    return "file " + std::to_string(size_) + " " + std::to_string(hash64(sample, start));
}

}  // namespace kvstore::cli::redis

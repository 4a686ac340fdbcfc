// A file of changes on the disk. It is plain, or compressed once it is complete.
//
//     offset  size   of a compressed file
//          0     8   "kvsz" and four bytes 0xff, which no piece has as its length
//          8     8   size of the plain file
//         16         the blocks: a zstd frame for each 128 KiB of the plain file
//       last  8 each where the first block begins in this file, and where each one ends
//
// It is written from front to back, as an encrypted file must be. It has no checksum of its own,
// since every piece is checked after it is read.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "async/task.h"
#include "base/bytes.h"
#include "base/callback.h"
#include "base/status.h"
#include "env/disk.h"

namespace kvstore::storage::history {

// Reads the plain bytes, in whichever form they are stored.
//
// Lifetime  It keeps the file that it has opened, also if that is replaced.
// Runs on   The core of its disk; decompressing leaves it.
class StoredFile {
public:
    // Errors: those of env::Disk::open(); kCorruption.
    static async::Task<Result<StoredFile>> open(env::Disk* disk, std::string path);

    [[nodiscard]] bool is_compressed() const { return is_compressed_; }
    [[nodiscard]] std::uint64_t size() const { return size_; }
    [[nodiscard]] std::uint64_t disk_bytes() const { return disk_bytes_; }

    // Fewer bytes only at the end of the file. Errors: kCorruption, kIoError.
    async::Task<Result<Bytes>> read(std::uint64_t offset, std::uint64_t size) const;

private:
    env::Disk* disk_ = nullptr;
    std::string path_;
    std::unique_ptr<env::File> file_;
    bool is_compressed_ = false;
    std::uint64_t size_ = 0;
    std::uint64_t disk_bytes_ = 0;
};

enum class FileForm : std::uint8_t { kPlain, kCompressed };

// Until it is renamed.
[[nodiscard]] inline std::string rewritten_path(const std::string& path) {
    return path + ".new";
}

// Replaces the file atomically by its first `size` bytes in `form`. The caller syncs the folder if
// a crash must not bring the old form back. `go_on` is asked now and then, and its error ends it.
// Returns: the bytes on the disk. Errors: kCorruption, kIoError, kDiskFull; the file is as before.
async::Task<Result<std::uint64_t>> rewrite_file(
    env::Disk* disk, std::string path, std::uint64_t size, FileForm form, Callback<Status()> go_on);

}  // namespace kvstore::storage::history

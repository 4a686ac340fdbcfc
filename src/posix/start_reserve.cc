#include "posix/start_reserve.h"

#include <algorithm>
#include <cstdint>

#include <fcntl.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

namespace kvstore::posix {
namespace {

constexpr std::uint64_t kStartReserveBytes = 8U << 20U;

std::string reserve_path(const std::string& directory) {
    return directory + "/start-reserve";
}

std::uint64_t available_bytes(const std::string& directory) {
    struct statvfs disk{};
    return ::statvfs(directory.c_str(), &disk) == 0 ? disk.f_bavail * disk.f_frsize : 0;
}

}  // namespace

void release_start_reserve(const std::string& directory) {
    if (available_bytes(directory) < kStartReserveBytes) {
        (void)::unlink(reserve_path(directory).c_str());
    }
}

void keep_start_reserve(const std::string& directory) {
    const int file =
        ::open(reserve_path(directory).c_str(), O_WRONLY | O_CREAT | O_CLOEXEC, S_IRUSR | S_IWUSR);
    if (file < 0) {
        return;
    }
    const std::uint64_t size = std::min(kStartReserveBytes, available_bytes(directory) / 2);
    (void)::posix_fallocate(file, 0, static_cast<off_t>(size));
    (void)::close(file);
}

}  // namespace kvstore::posix

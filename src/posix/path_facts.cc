#include "posix/path_facts.h"

#include <fcntl.h>
#include <sys/stat.h>

#include "posix/internal/disk/posix_file.h"

namespace kvstore::posix {

bool is_file_locked(const std::string& path) {
    const Descriptor file(::open(path.c_str(), O_RDONLY | O_CLOEXEC));
    struct flock whole = {};
    whole.l_type = F_WRLCK;
    return file.is_open() && ::fcntl(file.value(), F_OFD_GETLK, &whole) == 0 &&
           whole.l_type != F_UNLCK;
}

bool is_on_root_mount(const std::string& path) {
    struct statx root = {};
    struct statx entry = {};
    return ::statx(AT_FDCWD, "/", 0, STATX_MNT_ID, &root) == 0 &&
           ::statx(AT_FDCWD, path.c_str(), 0, STATX_MNT_ID, &entry) == 0 &&
           (entry.stx_mask & STATX_MNT_ID) != 0 && root.stx_mnt_id == entry.stx_mnt_id;
}

std::optional<std::string> load_file_stamp(const std::string& path) {
    struct stat entry = {};
    if (::stat(path.c_str(), &entry) != 0) {
        return std::string();
    }
    if (!S_ISREG(entry.st_mode)) {
        return std::nullopt;
    }
    return std::to_string(entry.st_ino) + " " + std::to_string(entry.st_size) + " " +
           std::to_string(entry.st_ctim.tv_sec) + "." + std::to_string(entry.st_ctim.tv_nsec);
}

}  // namespace kvstore::posix

#include "posix/path_facts.h"

#include <fcntl.h>
#include <sys/stat.h>

#include "posix/internal/posix_file.h"

namespace kvstore::posix {

bool is_file_locked(const std::string& path) {
    const Descriptor file(::open(path.c_str(), O_RDONLY | O_CLOEXEC));
    struct flock whole = {};
    whole.l_type = F_WRLCK;
    return file.is_open() && ::fcntl(file.value(), F_OFD_GETLK, &whole) == 0 &&
           whole.l_type != F_UNLCK;
}

bool is_on_root_device(const std::string& path) {
    struct stat root = {};
    struct stat entry = {};
    return ::stat("/", &root) == 0 && ::stat(path.c_str(), &entry) == 0 &&
           root.st_dev == entry.st_dev;
}

}  // namespace kvstore::posix

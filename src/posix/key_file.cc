#include "posix/key_file.h"

#include <cerrno>
#include <system_error>

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "posix/internal/disk/posix_file.h"

namespace kvstore::posix {
namespace {

constexpr off_t kKeyFileBytesMax = 16 << 10;
constexpr off_t kSharedFileBytesMax = 2 << 20;

Status unreadable_key_file(const std::string& path) {
    const std::string why = std::generic_category().message(errno);
    return {Code::kInvalidArgument, "cannot read " + path + ": " + why};
}

Result<Bytes> read_small_file(const std::string& path, bool is_secret) {
    const Descriptor file(::open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK));
    struct stat entry = {};
    if (!file.is_open() || ::fstat(file.value(), &entry) != 0) {
        return unreadable_key_file(path);
    }
    const off_t bytes_max = is_secret ? kKeyFileBytesMax : kSharedFileBytesMax;
    if (!S_ISREG(entry.st_mode) || entry.st_size > bytes_max) {
        return Status(
            Code::kInvalidArgument,
            path + " is not a regular file of at most " + (is_secret ? "16 KiB" : "2 MiB"));
    }
    // A group may read a file of root's: that is how a secret is mounted into a container.
    const mode_t refused = S_IRWXO | (entry.st_uid == 0 && ::geteuid() != 0 ? S_IWGRP : S_IRWXG);
    if (is_secret && (entry.st_mode & refused) != 0) {
        return Status(Code::kPermissionDenied,
                      "other accounts may read or change " + path + "; run: chmod 600 " + path +
                          " (for a mounted secret, set the owner and mode on the host)");
    }
    Bytes content(static_cast<std::size_t>(entry.st_size), '\0');
    const ssize_t size = ::read(file.value(), content.data(), content.size());
    if (size < 0) {
        return unreadable_key_file(path);
    }
    content.resize(static_cast<std::size_t>(size));
    return content;
}

}  // namespace

Result<Bytes> read_key_file(const std::string& path) {
    return read_small_file(path, /*is_secret=*/true);
}

Result<Bytes> read_shared_file(const std::string& path) {
    return read_small_file(path, /*is_secret=*/false);
}

}  // namespace kvstore::posix

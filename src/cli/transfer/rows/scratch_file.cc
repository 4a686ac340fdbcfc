#include "cli/transfer/rows/scratch_file.h"

#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <vector>

#include <unistd.h>

#include "cli/terminal/arguments.h"

namespace kvstore::cli {
namespace {

std::string scratch_folder() {
    return read_variable("TMPDIR").value_or("/tmp");
}

Status scratch_error() {
    const std::string why = std::strerror(errno);
    return {Code::kIoError,
            "cannot use a temporary file in " + scratch_folder() + ": " + why +
                "; set TMPDIR to a writable directory with free space"};
}

}  // namespace

Result<ScratchFile> ScratchFile::create() {
    std::string name = scratch_folder() + "/kvstore-import-XXXXXX";
    const int descriptor = ::mkstemp(name.data());
    if (descriptor < 0) {
        return scratch_error();
    }
    (void)::unlink(name.c_str());
    std::FILE* const file = ::fdopen(descriptor, "w+b");
    if (file == nullptr) {
        const Status why = scratch_error();
        (void)::close(descriptor);
        return why;
    }
    return ScratchFile(file);
}

Status ScratchFile::append(std::span<const std::byte> bytes) {
    const bool is_written =
        bytes.empty() || (std::fwrite(bytes.data(), 1, bytes.size(), file_.get()) == bytes.size() &&
                          std::fflush(file_.get()) == 0);
    return is_written ? Status() : scratch_error();
}

Status ScratchFile::append_file(const std::string& path) {
    const File opened(path == "-" ? nullptr : std::fopen(path.c_str(), "rb"), &std::fclose);
    std::FILE* const from = path == "-" ? stdin : opened.get();
    if (from == nullptr) {
        return {Code::kNotFound, "cannot read " + path + ": " + std::strerror(errno)};
    }
    std::vector<std::byte> piece(256U << 10U);
    while (std::feof(from) == 0) {
        const std::size_t count = std::fread(piece.data(), 1, piece.size(), from);
        if (std::ferror(from) != 0) {
            return {Code::kIoError, std::string("reading failed: ") + std::strerror(errno)};
        }
        KVSTORE_TRY_OK(append(std::span(piece).first(count)));
    }
    return {};
}

Status ScratchFile::read(std::size_t offset, std::span<std::byte> to) {
    const ssize_t count =
        ::pread(::fileno(file_.get()), to.data(), to.size(), static_cast<off_t>(offset));
    return count == static_cast<ssize_t>(to.size()) ? Status() : scratch_error();
}

std::string ScratchFile::path() const {
    return "/proc/self/fd/" + std::to_string(::fileno(file_.get()));
}

}  // namespace kvstore::cli

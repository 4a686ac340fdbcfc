// A temporary file without a name, which disappears however the process ends.
#pragma once

#include <cstddef>
#include <cstdio>
#include <memory>
#include <span>
#include <string>

#include "base/status.h"

namespace kvstore::cli {

// Runs on one thread; blocks. All errors are kIoError.
class ScratchFile {
public:
    // Creates it in $TMPDIR, or in /tmp.
    static Result<ScratchFile> create();

    Status append(std::span<const std::byte> bytes);
    // Appends all that can be read from `path`; "-" is stdin. Errors: also kNotFound.
    Status append_file(const std::string& path);
    // Requires: the range has been written.
    Status read(std::size_t offset, std::span<std::byte> to);
    // A path that opens the file again at its start, as long as this object lives.
    [[nodiscard]] std::string path() const;

private:
    using File = std::unique_ptr<std::FILE, int (*)(std::FILE*)>;

    explicit ScratchFile(std::FILE* file) : file_(file, &std::fclose) {}

    File file_;
};

}  // namespace kvstore::cli

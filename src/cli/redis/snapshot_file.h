// An RDB file on this machine.
#pragma once

#include <cstdint>
#include <fstream>
#include <memory>
#include <span>
#include <string>

#include "rdb/file.h"

namespace kvstore::cli::redis {

// Runs on   One thread; blocks.
class SnapshotFile final : public rdb::File {
public:
    // Errors: kNotFound, kInvalidArgument.
    static Result<std::unique_ptr<SnapshotFile>> open(const std::string& path);

    [[nodiscard]] std::uint64_t size() const override { return size_; }
    Status read(std::uint64_t offset, std::span<char> to) override;

    // Differs between files, even if they have no checksum.
    Result<std::string> identity();

private:
    std::ifstream stream_;
    std::uint64_t size_ = 0;
};

}  // namespace kvstore::cli::redis

#pragma once

#include <cstdint>
#include <span>

#include "base/bytes.h"
#include "base/status.h"
#include "rdb/file.h"

namespace kvstore::rdb {

// CRC-64 with the polynomial of Jones, reflected and without inversions. Continues `seed`, the
// checksum of the preceding bytes.
[[nodiscard]] std::uint64_t crc64(ByteView data, std::uint64_t seed = 0) noexcept;

// Computes the checksum of all but the last 8 bytes of a file while it is read. A read that jumps
// ahead first reads the bytes in between.
class ChecksummedFile final : public File {
public:
    explicit ChecksummedFile(File& file);

    [[nodiscard]] std::uint64_t size() const override { return size_; }
    Status read(std::uint64_t offset, std::span<char> to) override;

    // Requires: the last byte was read.
    [[nodiscard]] std::uint64_t checksum() const;

private:
    Status read_and_add(std::uint64_t offset, std::span<char> to);

    File* file_;
    std::uint64_t size_;
    std::uint64_t end_;       // of the bytes that the checksum covers
    std::uint64_t done_ = 0;  // `checksum_` covers the bytes before it
    std::uint64_t checksum_ = 0;
};

}  // namespace kvstore::rdb

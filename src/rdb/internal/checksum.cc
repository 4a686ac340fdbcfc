#include "rdb/internal/checksum.h"

#include <algorithm>
#include <cstddef>

#include <isa-l/crc64.h>

#include "base/assert.h"
#include "rdb/internal/format.h"

namespace kvstore::rdb {

std::uint64_t crc64(ByteView data, std::uint64_t seed) noexcept {
    // The library inverts the value at the start and at the end.
    const auto* begin = reinterpret_cast<const unsigned char*>(data.data());
    return ~::crc64_jones_refl(~seed, begin, data.size());
}

ChecksummedFile::ChecksummedFile(File& file)
    : file_(&file), size_(file.size()), end_(size_ - std::min(size_, kChecksumSize)) {}

Status ChecksummedFile::read(std::uint64_t offset, std::span<char> to) {
    constexpr std::size_t kPieceBytes = std::size_t{64} << 10U;
    Bytes piece;
    while (done_ < std::min(offset, end_)) {
        piece.resize(std::min(offset - done_, kPieceBytes));
        KVSTORE_TRY_OK(read_and_add(done_, piece));
    }
    return read_and_add(offset, to);
}

std::uint64_t ChecksummedFile::checksum() const {
    KVSTORE_ASSERT(done_ == end_);
    return checksum_;
}

Status ChecksummedFile::read_and_add(std::uint64_t offset, std::span<char> to) {
    KVSTORE_TRY_OK(file_->read(offset, to));
    if (const std::uint64_t end = std::min(offset + to.size(), end_); end > done_) {
        checksum_ = crc64({to.data() + (done_ - offset), end - done_}, checksum_);
        done_ = end;
    }
    return {};
}

}  // namespace kvstore::rdb

#include "storage/history/stored_file.h"

#include <algorithm>
#include <utility>

#include <zstd.h>

#include "base/assert.h"
#include "base/coding.h"
#include "base/crc32c.h"

namespace kvstore::storage::history {
namespace {

constexpr ByteView kCompressedMagic = "kvsz\xff\xff\xff\xff";
constexpr std::uint64_t kCompressedHeaderSize = 16;
constexpr std::uint64_t kBlockEndSize = sizeof(std::uint64_t);
constexpr std::uint64_t kPlainBlockBytes = 128U << 10U;
// Read, converted and written together.
constexpr std::uint64_t kRewrittenBytes = 8 * kPlainBlockBytes;

std::uint64_t block_count_of(std::uint64_t size) {
    return (size / kPlainBlockBytes) + (size % kPlainBlockBytes != 0 ? 1 : 0);
}

std::uint64_t trailer_size_of(std::uint64_t size) {
    return (block_count_of(size) + 1) * kBlockEndSize;
}

Status damaged_file(const std::string& path) {
    return {Code::kCorruption, path + " cannot be decompressed"};
}

// Adds the place of each block's end to `ends`. The blocks will be stored at `offset`.
Bytes compress_blocks(ByteView plain, std::uint64_t offset, Bytes& ends) {
    Bytes stored;
    for (std::size_t at = 0; at < plain.size(); at += kPlainBlockBytes) {
        const ByteView block = plain.substr(at, kPlainBlockBytes);
        const std::size_t begin = stored.size();
        const std::size_t room = ZSTD_compressBound(block.size());
        stored.resize(begin + room);
        const std::size_t size =
            ZSTD_compress(&stored[begin], room, block.begin(), block.size(), /*level*/ 1);
        KVSTORE_ASSERT(ZSTD_isError(size) == 0);
        stored.resize(begin + size);
        put_fixed(ends, std::uint64_t{offset + stored.size()});
    }
    return stored;
}

async::Task<Result<std::uint64_t>> write_copy(env::Disk* disk,
                                              std::string path,
                                              std::uint64_t size,
                                              FileForm form,
                                              Callback<Status()> go_on,
                                              std::uint32_t* checksum) {
    KVSTORE_CO_TRY(const StoredFile from, co_await StoredFile::open(disk, path));
    KVSTORE_CO_TRY_OK(co_await disk->remove(rewritten_path(path)));
    const env::OpenOptions creating{.create = true};
    KVSTORE_CO_TRY(const auto to, co_await disk->open(rewritten_path(path), creating));
    const bool compresses = form == FileForm::kCompressed;
    Bytes header(kCompressedMagic);
    put_fixed(header, size);
    std::uint64_t end = compresses ? header.size() : 0;
    Bytes trailer;
    put_fixed(trailer, end);
    if (compresses) {
        KVSTORE_CO_TRY_OK(co_await to->write(0, header));
    }
    for (std::uint64_t offset = 0; offset < size; offset += kRewrittenBytes) {
        KVSTORE_CO_TRY_OK(go_on());
        const std::uint64_t wanted = std::min(kRewrittenBytes, size - offset);
        KVSTORE_CO_TRY(Bytes bytes, co_await from.read(offset, wanted));
        if (bytes.size() != wanted) {
            co_return Status(Code::kCorruption, path + " is truncated");
        }
        *checksum = crc32c(bytes, *checksum);
        if (compresses) {
            Callback<void()> compress = [&bytes, &trailer, end] {
                bytes = compress_blocks(bytes, end, trailer);
            };
            co_await disk->run_blocking(std::move(compress));
        }
        KVSTORE_CO_TRY_OK(co_await to->write(end, bytes));
        end += bytes.size();
    }
    if (compresses) {
        KVSTORE_CO_TRY_OK(co_await to->write(end, trailer));
        end += trailer.size();
    }
    KVSTORE_CO_TRY_OK(co_await to->sync());
    co_return end;
}

// The copy is about to become the only one.
async::Task<Status> check_copy(env::Disk* disk, std::string path, std::uint32_t expected) {
    KVSTORE_CO_TRY(const StoredFile copy, co_await StoredFile::open(disk, path));
    std::uint32_t checksum = 0;
    for (std::uint64_t offset = 0; offset < copy.size(); offset += kRewrittenBytes) {
        KVSTORE_CO_TRY(const Bytes bytes, co_await copy.read(offset, kRewrittenBytes));
        checksum = crc32c(bytes, checksum);
    }
    co_return checksum == expected
        ? Status()
        : Status(Code::kIoError, path + " does not read as it was written");
}

}  // namespace

async::Task<Result<StoredFile>> StoredFile::open(env::Disk* disk, std::string path) {
    const env::OpenOptions for_reading{.writable = false};
    StoredFile opened;
    opened.disk_ = disk;
    opened.path_ = path;
    KVSTORE_CO_TRY(opened.file_, co_await disk->open(path, for_reading));
    KVSTORE_CO_TRY(opened.disk_bytes_, co_await opened.file_->size());
    const Result<Bytes> header = co_await opened.file_->read(0, kCompressedHeaderSize);
    // A damaged first page of an encrypted file is reported by the read that needs it.
    KVSTORE_CO_TRY_OK(header.status().code() == Code::kCorruption ? Status() : header.status());
    Decoder from(header.ok() ? ByteView(*header) : ByteView());
    opened.is_compressed_ = from.bytes(kCompressedMagic.size()) == kCompressedMagic;
    opened.size_ = opened.is_compressed_ ? from.fixed<std::uint64_t>() : opened.disk_bytes_;
    if (opened.is_compressed_ &&
        (!from.ok() || trailer_size_of(opened.size_) > opened.disk_bytes_)) {
        co_return damaged_file(path);
    }
    co_return opened;
}

async::Task<Result<Bytes>> StoredFile::read(std::uint64_t offset, std::uint64_t size) const {
    if (!is_compressed_) {
        co_return co_await file_->read(offset, size);
    }
    if (offset >= size_ || size == 0) {
        co_return Bytes();
    }
    const std::uint64_t first = offset / kPlainBlockBytes;
    const std::uint64_t last = block_count_of(std::min(offset + size, size_)) - 1;
    const std::uint64_t table_from = disk_bytes_ - trailer_size_of(size_) + (first * kBlockEndSize);
    const std::uint64_t table_size = (last - first + 2) * kBlockEndSize;
    KVSTORE_CO_TRY(const Bytes ends, co_await file_->read(table_from, table_size));
    if (ends.size() != table_size) {
        co_return damaged_file(path_);
    }
    const auto begin = load_fixed<std::uint64_t>(ends.data());
    const auto end = load_fixed<std::uint64_t>(&ends[ends.size() - kBlockEndSize]);
    if (begin > end || end > disk_bytes_) {
        co_return damaged_file(path_);
    }
    KVSTORE_CO_TRY(const Bytes stored, co_await file_->read(begin, end - begin));
    Bytes plain(std::min(size_, (last + 1) * kPlainBlockBytes) - (first * kPlainBlockBytes), '\0');
    bool is_whole = false;
    Callback<void()> decompress = [&] {
        is_whole = ZSTD_decompress(plain.data(), plain.size(), stored.data(), stored.size()) ==
                   plain.size();
    };
    co_await disk_->run_blocking(std::move(decompress));
    if (!is_whole) {
        co_return damaged_file(path_);
    }
    co_return plain.substr(offset % kPlainBlockBytes, size);
}

async::Task<Result<std::uint64_t>> rewrite_file(env::Disk* disk,
                                                std::string path,
                                                std::uint64_t size,
                                                FileForm form,
                                                Callback<Status()> go_on) {
    std::uint32_t checksum = 0;
    const Result<std::uint64_t> written =
        co_await write_copy(disk, path, size, form, std::move(go_on), &checksum);
    Status replaced = written.status();
    if (replaced.ok()) {
        replaced = co_await check_copy(disk, rewritten_path(path), checksum);
    }
    if (replaced.ok()) {
        replaced = co_await disk->rename(rewritten_path(path), path);
    }
    if (!replaced.ok()) {
        static_cast<void>(co_await disk->remove(rewritten_path(path)));
        co_return replaced;
    }
    co_return written;
}

}  // namespace kvstore::storage::history

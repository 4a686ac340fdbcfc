#include "storage/compression.h"

#include <algorithm>
#include <array>
#include <memory>
#include <vector>

#include <lz4.h>
#include <zdict.h>
#include <zstd.h>

#include "base/assert.h"

namespace kvstore::storage {
namespace {

constexpr auto kNames =
    std::to_array<std::string_view>({"none", "lz4", "zstd", "zstd-dict", "default"});
// RocksDB compresses each block of this size alone.
constexpr std::size_t kEstimatedBlockBytes = 4096;

// Learns from the even blocks. Empty: the rows are too few.
Bytes train_dictionary(ByteView rows) {
    Bytes samples;
    std::vector<std::size_t> sizes;
    for (std::size_t at = 0; at < rows.size(); at += 2 * kEstimatedBlockBytes) {
        const ByteView block = rows.substr(at, kEstimatedBlockBytes);
        samples += block;
        sizes.push_back(block.size());
    }
    Bytes dictionary(kDictionaryBytes, '\0');
    const std::size_t size = ZDICT_trainFromBuffer(dictionary.data(),
                                                   dictionary.size(),
                                                   samples.data(),
                                                   sizes.data(),
                                                   static_cast<unsigned>(sizes.size()));
    dictionary.resize(ZDICT_isError(size) != 0 ? 0 : size);
    return dictionary;
}

}  // namespace

std::string_view name_of(Compression compression) {
    return kNames.at(static_cast<std::size_t>(compression));
}

std::optional<Compression> parse_compression(std::string_view name) {
    const auto* const found = std::ranges::find(kNames, name);
    return found != kNames.end() ? std::optional(static_cast<Compression>(found - kNames.begin()))
                                 : std::nullopt;
}

// It measures the odd blocks, which the dictionary has not seen.
double estimate_compressed_share(ByteView rows, Compression compression) {
    KVSTORE_ASSERT(compression != Compression::kDefault);
    if (compression == Compression::kNone || rows.size() <= kEstimatedBlockBytes) {
        return 1;
    }
    const std::unique_ptr<ZSTD_CCtx, decltype(&ZSTD_freeCCtx)> context(ZSTD_createCCtx(),
                                                                       &ZSTD_freeCCtx);
    if (compression == Compression::kZstdDictionary) {
        const Bytes dictionary = train_dictionary(rows);
        ZSTD_CCtx_loadDictionary(context.get(), dictionary.data(), dictionary.size());
    }
    std::array<char, 2 * kEstimatedBlockBytes> room{};
    std::size_t plain_bytes = 0;
    std::size_t stored_bytes = 0;
    for (std::size_t at = kEstimatedBlockBytes; at < rows.size(); at += 2 * kEstimatedBlockBytes) {
        const ByteView block = rows.substr(at, kEstimatedBlockBytes);
        const std::size_t size =
            compression == Compression::kLz4
                ? static_cast<std::size_t>(LZ4_compress_default(block.begin(),
                                                                room.data(),
                                                                static_cast<int>(block.size()),
                                                                static_cast<int>(room.size())))
                : ZSTD_compress2(
                      context.get(), room.data(), room.size(), block.begin(), block.size());
        plain_bytes += block.size();
        // RocksDB stores a block as it is unless that saves an eighth.
        stored_bytes += size < block.size() - (block.size() / 8) ? size : block.size();
    }
    return static_cast<double>(stored_bytes) / static_cast<double>(plain_bytes);
}

}  // namespace kvstore::storage

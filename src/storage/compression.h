// How the files of an engine are compressed.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>

#include "base/bytes.h"

namespace kvstore::storage {

// The numbers are stored.
enum class Compression : std::uint8_t {
    kNone,
    kLz4,
    kZstd,
    kZstdDictionary,  // in the last level, with a dictionary for each file; LZ4 above it
    kDefault,         // of a keyspace: as the setting of each node
};

inline constexpr std::size_t kDictionaryBytes = 64U << 10U;
inline constexpr std::string_view kCompressionNames = "default, none, lz4, zstd or zstd-dict";

[[nodiscard]] std::string_view name_of(Compression compression);
[[nodiscard]] std::optional<Compression> parse_compression(std::string_view name);

// The size of rows in sorted files with `compression`, as a share of their plain size. It takes
// about 0.1 s for each MiB. Requires: not kDefault.
[[nodiscard]] double estimate_compressed_share(ByteView rows, Compression compression);

}  // namespace kvstore::storage

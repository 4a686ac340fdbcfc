// The layout of a single file of objects. Numbers are little-endian.
//
//     "kvstore-file", version (1 byte, 1)
//     the objects, one behind the other
//     table     for each object, by rising name: length (varint), name, offset (8), size (4), CRC-32C (4)
//     footer    size of the table (4), its CRC-32C (4), "kvs-end\n"
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>

#include "base/bytes.h"
#include "base/status.h"

namespace kvstore::backup {

inline constexpr ByteView kFileHeader = "kvstore-file\x01";
inline constexpr std::size_t kFileFooterSize = 16;

struct FileExtent {
    std::uint64_t offset = 0;
    std::uint32_t size = 0;
    std::uint32_t checksum = 0;
};
using FileTable = std::map<std::string, FileExtent>;

// Returns: the file's tail, which is the table and the footer.
[[nodiscard]] Bytes encode_file_tail(const FileTable& table);

// Errors: kCorruption; kInvalidArgument: it is of a newer version.
Status check_file_header(ByteView header);
// Takes the last kFileFooterSize bytes. Returns: the size of the tail. Errors: kCorruption.
Result<std::size_t> decode_file_footer(ByteView footer, std::uint64_t file_size);
// Returns: extents that lie between header and tail. Errors: kCorruption.
Result<FileTable> decode_file_tail(ByteView tail, std::uint64_t tail_offset);

}  // namespace kvstore::backup

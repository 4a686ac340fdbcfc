#include "backup/stores/file_table.h"

#include "backup/base/object_store.h"
#include "backup/stores/object_name.h"
#include "base/coding.h"
#include "base/crc32c.h"

namespace kvstore::backup {
namespace {

constexpr ByteView kFileEnd = "kvs-end\n";
constexpr std::size_t kFileTailBytesMax = 256U << 20U;

Status damaged_file_table() {
    return {Code::kCorruption, "its table of contents is corrupt"};
}

}  // namespace

Bytes encode_file_tail(const FileTable& table) {
    Bytes tail;
    for (const auto& [name, extent] : table) {
        put_length_prefixed(tail, name);
        put_fixed(tail, extent.offset);
        put_fixed(tail, extent.size);
        put_fixed(tail, extent.checksum);
    }
    const std::uint32_t checksum = crc32c(tail);
    put_fixed(tail, static_cast<std::uint32_t>(tail.size()));
    put_fixed(tail, checksum);
    tail += kFileEnd;
    return tail;
}

Status check_file_header(ByteView header) {
    if (header == kFileHeader) {
        return {};
    }
    if (header > kFileHeader && header.starts_with(kFileHeader.substr(0, kFileHeader.size() - 1))) {
        return {Code::kInvalidArgument, "a newer version of kvstore has written it"};
    }
    return {Code::kCorruption, "it was not made by save-to-file, or its header is corrupt"};
}

Result<std::size_t> decode_file_footer(ByteView footer, std::uint64_t file_size) {
    if (footer.size() != kFileFooterSize || !footer.ends_with(kFileEnd)) {
        return Status(Code::kCorruption, "its end is missing or corrupt; copy the file again");
    }
    const std::size_t size = Decoder(footer).fixed<std::uint32_t>() + kFileFooterSize;
    if (size > kFileTailBytesMax || size + kFileHeader.size() > file_size) {
        return damaged_file_table();
    }
    return size;
}

Result<FileTable> decode_file_tail(ByteView tail, std::uint64_t tail_offset) {
    if (tail.size() < kFileFooterSize) {
        return damaged_file_table();
    }
    const ByteView rows = tail.substr(0, tail.size() - kFileFooterSize);
    Decoder footer(tail.substr(rows.size()));
    const auto size = footer.fixed<std::uint32_t>();
    if (size != rows.size() || footer.fixed<std::uint32_t>() != crc32c(rows)) {
        return damaged_file_table();
    }
    FileTable table;
    for (Decoder row(rows); !row.at_end();) {
        const ByteView name = row.length_prefixed();
        const FileExtent extent{.offset = row.fixed<std::uint64_t>(),
                                .size = row.fixed<std::uint32_t>(),
                                .checksum = row.fixed<std::uint32_t>()};
        const bool is_inside = extent.offset >= kFileHeader.size() &&
                               extent.offset <= tail_offset &&
                               extent.size <= tail_offset - extent.offset;
        if (!row.ok() || !is_object_name(name) || !is_inside || extent.size > kObjectBytesMax ||
            !table.emplace(name, extent).second) {
            return damaged_file_table();
        }
    }
    return table;
}

}  // namespace kvstore::backup

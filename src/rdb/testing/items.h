// Files in memory, and items as text, for tests that compare what readers return.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "base/bytes.h"
#include "base/status.h"
#include "rdb/file.h"
#include "rdb/item.h"

namespace kvstore::rdb::testing {

// Asserts that no read leaves the file, and measures the reads.
struct MemoryFile final : File {
    explicit MemoryFile(ByteView content) : bytes(content) {}

    [[nodiscard]] std::uint64_t size() const override { return bytes.size(); }
    Status read(std::uint64_t offset, std::span<char> to) override;

    Bytes bytes;
    std::size_t largest_read = 0;
    std::size_t bytes_read = 0;
    std::size_t reads_until_failure = ~std::size_t{0};
};

using Lines = std::vector<std::string>;

// An element is "name=value", followed by " score S" unless that is 0, and by " expires T".
[[nodiscard]] std::string describe(const Item& item);

// Describes the remaining items of a FileReader or PayloadReader.
template <typename Reader>
Result<Lines> describe_items(Reader& reader) {
    Lines lines;
    while (true) {
        KVSTORE_TRY(const Item* const item, reader.next_item());
        if (item == nullptr) {
            return lines;
        }
        lines.push_back(describe(*item));
    }
}

Result<Lines> describe_payload(ByteView payload, std::size_t string_bytes_max = kStringBytesMax);

// Reads a payload, and gives its items to the writer of its type.
Result<Bytes> rewrite(ByteView payload, std::size_t string_bytes_max = kStringBytesMax);

// Adds the version and the checksum.
[[nodiscard]] Bytes with_footer(Bytes body, std::uint16_t version = 14);

}  // namespace kvstore::rdb::testing

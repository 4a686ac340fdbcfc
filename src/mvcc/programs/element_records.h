// Records of the changes that programs make to the elements of collections.
//
// They travel as an edit of the hidden page kElementsPage, just before the edit of their header. A
// shard adds that page to its history, and stores it nowhere else. Its value is a sequence of
// records, each after its length. A record is the collection's ValueKind (1 byte) and a
// collection::ElementLog. An empty record stands for changes that are not known.
#pragma once

#include <cstddef>
#include <optional>
#include <vector>

#include "base/bytes.h"
#include "mvcc/page_key.h"
#include "mvcc/record.h"

namespace kvstore::mvcc {

inline constexpr collection::PageAddress kElementsPage{.id = 0, .number = 4};

[[nodiscard]] constexpr bool is_elements_key(ByteView key) noexcept {
    constexpr ByteView kAddress("\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\4", 16);
    return key.ends_with(kAddress) && is_page_key(key);
}

// The value of that page with one empty record.
inline constexpr ByteView kUnknownElements("\0", 1);

// The records of one workspace, in the order in which they were made.
class ElementRecords {
public:
    // Further records are empty.
    static constexpr std::size_t kBytesMax = 12U << 20U;

    // `write` is the number of the header's write in the WriteBuffer. Nullopt: not known.
    void add(std::size_t write, ValueKind kind, std::optional<ByteView> log);
    void begin_program() { saved_count_ = places_.size(); }
    void roll_back();

    [[nodiscard]] std::size_t byte_count() const { return bytes_.size(); }
    // The value of the hidden page for each of `count` writes. Empty: it has no record.
    [[nodiscard]] std::vector<Bytes> by_write(std::size_t count) const;

private:
    struct Place {
        std::size_t write = 0;
        std::size_t end = 0;  // in bytes_
    };

    Bytes bytes_;
    std::vector<Place> places_;
    std::size_t saved_count_ = 0;
};

}  // namespace kvstore::mvcc

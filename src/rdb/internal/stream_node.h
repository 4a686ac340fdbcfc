// A node of a stream is a base id and a listpack with these elements:
//
//     header  live entries, deleted entries, number of shared names, the names, 0
//     entry   flags, id minus base id (ms, sequence), fields, number of the entry's other elements
//     fields  with kSharedNames one value for each shared name, otherwise a count and pairs
#pragma once

#include <cstddef>
#include <cstdint>

#include "base/bytes.h"
#include "rdb/internal/packed.h"
#include "rdb/item.h"

namespace kvstore::rdb {

inline constexpr std::int64_t kEntryDeleted = 1;
inline constexpr std::int64_t kSharedNames = 2;
inline constexpr std::size_t kEntryHeadElements = 3;  // flags and id

// A cursor over the live entries of a node, and their fields.
class StreamNode {
public:
    // Checks the whole structure, so that next() cannot fail. `listpack` must outlive the reading.
    [[nodiscard]] bool open(StreamId base, ByteView listpack);

    // Sets `item` to a StreamEntry or an Element. Returns: false after the last one.
    [[nodiscard]] bool next(Item& item);

    void clear() {
        elements_ = Packed();
        fields_left_ = 0;
    }

private:
    struct Head {
        StreamEntry entry;
        bool is_deleted = false;
        bool has_shared_names = false;
        std::size_t field_elements = 0;
    };

    [[nodiscard]] bool take_head(Packed& elements, Head& head) const;

    StreamId base_;
    Packed elements_;
    Packed shared_names_;
    std::size_t shared_name_count_ = 0;

    Head head_;  // of the current entry
    std::size_t fields_left_ = 0;
    Packed names_left_;
    Bytes name_digits_;
    Bytes value_digits_;
};

}  // namespace kvstore::rdb

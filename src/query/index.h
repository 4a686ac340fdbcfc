// The entries of a secondary index. An entry is, with values as in ordered.h:
//
//     variant   0: the row's plain entry. n: an entry for one item of the array in the n-th field
//     values    one for each field. A string is cut after 256 bytes. An array or object is empty
//     key       as a string
//
// Every row has one plain entry, so a lookup meets no row twice. Only `contains` reads the other
// variants. An array of more than 256 items, or one that takes the entries of its row beyond 32 KiB,
// has one entry with the item {}, which every such lookup reads. An entry only says that its row may match; the row is always tested against the filter.
//
// A row whose indexed fields could not be read has only kUnindexedVariant and its key. Every lookup
// reads those entries.
//
// Changing this layout changes the data format.
#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "base/bytes.h"
#include "base/fields.h"
#include "base/status.h"
#include "query/values/field.h"

namespace kvstore::query {

inline constexpr std::size_t kIndexFieldsMax = 4;
inline constexpr std::size_t kIndexedBytesMax = 256;
inline constexpr std::size_t kIndexedItemsMax = 256;
inline constexpr char kUnindexedVariant = 0x7f;

struct Index {
    std::string name{};
    std::vector<Field> indexed{};

    static auto fields(auto& it) { return field_list(it.name, it.indexed); }
};

// Errors: kInvalidArgument.
Status check_index(const Index& index);

// Sorted, and each once. Each follows `prefix`.
[[nodiscard]] std::vector<Bytes> entries_of(const Index& index,
                                            const Row& row,
                                            ByteView prefix = {});

// The start of the entries whose fields are all null.
[[nodiscard]] Bytes null_entry_prefix(const Index& index);

// Appends one value (ordered.h) as an entry has it.
void put_indexed(Bytes& to, ByteView ordered);
// Whether different values have the same form in an entry as this one.
[[nodiscard]] bool is_shortened(ByteView ordered);
// The item of an array that has too many.
[[nodiscard]] Bytes overflow_item();

}  // namespace kvstore::query

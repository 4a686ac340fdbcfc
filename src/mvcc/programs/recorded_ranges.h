// The keys of a keyspace for which feeds want the changes of elements, as each of its shards knows
// them. element_records.h says what is recorded.
#pragma once

#include <algorithm>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/bytes.h"
#include "base/fields.h"
#include "base/level.h"

namespace kvstore::mvcc {

inline constexpr Level kElementRecordLevel{4};
// The `key` of the kSetOption whose `argument` is the fields of RecordedRanges.
inline constexpr std::string_view kRecordedOption = "recorded";

struct RecordedRanges {
    // Errors: kCorruption.
    static Result<RecordedRanges> decode(ByteView encoded) {
        return decode_fields<RecordedRanges>(encoded, "the list of recorded prefixes");
    }

    [[nodiscard]] bool empty() const { return prefixes.empty(); }
    [[nodiscard]] bool has(ByteView key) const {
        return std::ranges::any_of(prefixes,
                                   [key](const Bytes& prefix) { return key.starts_with(prefix); });
    }

    std::uint64_t version = 0;  // a shard keeps the highest
    std::string keyspace{};
    std::vector<Bytes> prefixes{};

    static auto fields(auto& it) { return field_list(it.version, it.keyspace, it.prefixes); }
};

}  // namespace kvstore::mvcc

// The reads that hashes and sets share.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "base/callback.h"
#include "frontend/resp/programs/table_call.h"

namespace kvstore::resp {

// As HSCAN and SSCAN, for the key in the first argument.
void scan_table(TableCall& call, bool has_values);
// Calls `take` for `count` different elements, or all, or for -count elements that may repeat.
// Before that, `begin` gets their number.
void pick_randomly(TableCall& call,
                   OpenTable& table,
                   std::int64_t count,
                   Callback<void(std::size_t count)> begin,
                   Callback<void(collection::Element element)> take);
// Nullopt: the error is the reply.
[[nodiscard]] std::optional<std::int64_t> parse_pick_count(TableCall& call, ByteView text);

// The name that Redis would use for a collection of this size.
[[nodiscard]] std::string_view encoding_of(const mvcc::Record& record);

// Redis returns a small set of integers in their order, and applications rely on it.
void sort_if_integers(std::vector<Bytes>& members);

}  // namespace kvstore::resp

// A query from the body of a request: as JSON members, or as `sql` with `parameters`.
#pragma once

#include <cstdint>
#include <span>
#include <string_view>

#include "query/query.h"
#include "query/values/json.h"

namespace kvstore::query {

// `other_names` are further members of the body, which the caller reads. `now_ms` is for parse_sql().
// Errors: kInvalidArgument and kTooLarge, which name the place, such as `where.and[1]`.
Result<Query> parse_json_query(Json body,
                               std::span<const std::string_view> other_names = {},
                               std::uint64_t now_ms = 0);

}  // namespace kvstore::query

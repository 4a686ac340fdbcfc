// A query from SQL's SELECT on one table:
//
//     query       SELECT [DISTINCT] column {, column} FROM name [[AS] name] [WHERE expression]
//                 [GROUP BY item {, item}] [HAVING expression] [ORDER BY order {, order}]
//                 [LIMIT count] [OFFSET count] [;]
//     column      * | name.* | expression [[AS] name]
//     order       item [ASC | DESC] [NULLS (FIRST | LAST)]
//     item        expression | the name or the position of a column
//
// internal/sql_expressions.h has the expressions. Keywords ignore case; names and LIKE do not.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "query/query.h"

namespace kvstore::query {

inline constexpr std::size_t kSqlBytesMax = 1U << 20U;

// Each `?` takes the next of `parameters`, which are in the form of ordered.h and never become text.
// `now_ms` is the time of now() and 'now'.
// Errors: kInvalidArgument and kTooLarge. Those of syntax name the line and the column.
Result<Query> parse_sql(std::string_view text,
                        std::span<const Bytes> parameters = {},
                        std::uint64_t now_ms = 0);

// Rewrites a query for people: where the column `value` is null, it has the text of a plain string.
// Nullopt: the query has no such column.
[[nodiscard]] std::optional<std::string> with_plain_strings(std::string_view text);

}  // namespace kvstore::query

// The expressions of sql.h, from the loosest operator to the tightest:
//
//     OR, AND, NOT
//     a (= | == | != | <> | < | <= | > | >=) b
//     a IS [NOT] (NULL | TRUE | FALSE | DISTINCT FROM b)
//     a [NOT] (IN (b {, b}) | BETWEEN b AND c | (LIKE | ILIKE) b [ESCAPE c])
//     ||
//     + -
//     * / %
//     -a, a::type
//     (a), CASE [a] WHEN b THEN c ... [ELSE d] END, function(...), path, constant
//
//     path      name {. name}    a name may be in double quotes; the first may be that of the table
//     constant  'text' | a number as in JSON | TRUE | FALSE | NULL | ?
//
// Only the words of is_reserved_word() cannot be names. Reserving another would break queries.
#pragma once

#include <cstddef>
#include <cstdint>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "query/internal/sql_tokens.h"
#include "query/values/operation.h"

namespace kvstore::query::internal {

inline constexpr std::string_view kNoSubqueries =
    "subqueries are not supported; send two queries, and give the first result as parameters";

[[nodiscard]] bool is_reserved_word(std::string_view word);

// Computes the parts that have only constants, so that an index can serve a test against them.
//
// Lifetime  Ends before its tokens and parameters.
// Errors    kInvalidArgument and kTooLarge, with the line and the column.
class SqlExpressions {
public:
    // `table` is the name by which paths refer to the table.
    SqlExpressions(SqlTokens& tokens,
                   std::string table,
                   std::span<const Bytes> parameters,
                   std::uint64_t now_ms);

    Result<Field> read();
    // An integer from 0 on, or a parameter.
    Result<std::uint64_t> read_count();
    Result<std::string> read_name(std::string_view expected);

    [[nodiscard]] const std::string& table() const { return table_; }
    [[nodiscard]] bool has_parameters_left() const { return !parameters_.empty(); }
    [[nodiscard]] bool has_used_time() const { return has_used_time_; }
    // The single names that have followed the table's name or `value`, and so are no columns.
    [[nodiscard]] const std::set<std::string>& qualified_names() const { return qualified_; }

private:
    using Reader = Result<Field> (SqlExpressions::*)();

    [[nodiscard]] std::size_t offset() const { return tokens_.current().offset; }
    [[nodiscard]] Status refuse(std::size_t at, std::string message) const;
    // Checks the formula, and computes it if it is constant.
    Result<Field> make(std::size_t at, Operation operation, std::vector<Field> operands);
    Result<Field> finish(std::size_t at, Field formula);
    Status count_part();
    Result<Field> read_nested(Reader reader);

    Result<Field> read_and();
    Result<Field> read_joined(Operation join, Reader reader);
    Result<Field> read_not();
    Result<Field> read_test();
    Result<Field> read_compared(std::size_t at, Operation test, Field left);
    Result<Field> read_is(std::size_t at, Field subject);
    Result<Field> read_keyword_test(std::size_t at, Field subject);
    Result<Field> read_in(std::size_t at, Field subject);
    Result<Field> read_like(std::size_t at, Operation test, Field subject);
    Result<Field> read_value();
    Result<Field> read_binary(int tightness);
    Result<Field> read_signed();
    Result<Field> read_primary();
    Result<Field> read_case();
    Result<Field> read_path();
    Result<Bytes> read_constant();

    Result<Field> read_call();
    Result<std::vector<Field>> read_operands(std::string_view name);
    Result<Field> read_aggregate(std::size_t at, Operation aggregate);
    Result<Field> read_type(std::size_t at, Field operand);
    Result<Field> make_call(std::size_t at, const std::string& name, std::vector<Field> operands);
    Result<Field> make_date_call(std::size_t at, Operation operation, std::vector<Field> operands);
    Field now();

    SqlTokens& tokens_;
    const std::string table_;
    std::span<const Bytes> parameters_;  // those that are left
    const std::uint64_t now_ms_;
    bool has_used_time_ = false;
    std::set<std::string> qualified_;
    JsonParser numbers_;
    std::size_t depth_ = 0;
    std::size_t part_count_ = 0;
    std::uint64_t steps_ = 0;  // of computing constants
};

}  // namespace kvstore::query::internal

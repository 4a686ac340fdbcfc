// What a query asks. It comes from JSON (json_query.h) or SQL (sql.h), and goes to the shards as
// its fields (base/fields.h).
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/fields.h"
#include "base/status.h"
#include "query/filter.h"

namespace kvstore::query {

inline constexpr std::size_t kColumnsMax = 256;
inline constexpr std::size_t kSortFieldsMax = 16;

// A field, or an aggregate of one. A formula may have more aggregates among its operands.
struct Expression {
    enum class Function : std::uint8_t { kNone, kCount, kSum, kMin, kMax, kAvg };

    // count(*) is the count of `key`.
    [[nodiscard]] static Expression count_all() {
        return {.function = Function::kCount, .field = {.source = Field::Source::kKey}};
    }
    // Of a name in lower case.
    [[nodiscard]] static std::optional<Function> find_function(std::string_view name);
    // These two convert between an aggregate here and one at the top of a formula.
    [[nodiscard]] static Expression of(Field field);
    [[nodiscard]] Field as_field() const;
    [[nodiscard]] bool is_aggregate() const { return function != Function::kNone; }
    [[nodiscard]] bool has_aggregate() const;
    [[nodiscard]] std::string text() const;

    Function function = Function::kNone;
    Field field{};

    static auto fields(auto& it) { return field_list(it.function, it.field); }
    friend bool operator==(const Expression&, const Expression&) = default;
};

struct Column {
    std::string name{};
    Expression expression{};

    static auto fields(auto& it) { return field_list(it.name, it.expression); }
    friend bool operator==(const Column&, const Column&) = default;
};

struct Order {
    Expression expression{};
    bool is_descending = false;

    static auto fields(auto& it) { return field_list(it.expression, it.is_descending); }
    friend bool operator==(const Order&, const Order&) = default;
};

struct Query {
    // Whether its rows are groups. Without `group_by`, all keys are one group.
    [[nodiscard]] bool is_grouped() const;
    // Whether it needs Row::object.
    [[nodiscard]] bool reads_values() const;
    // Whether it has a form that nodes of cluster version 3 do not know.
    [[nodiscard]] bool needs_level_4() const;
    // The fields at the top of all its parts, with repeats.
    [[nodiscard]] std::vector<const Field*> top_fields() const;
    // The same with each formula replaced by the fields that it reads.
    [[nodiscard]] std::vector<const Field*> all_fields() const;
    // The sorted first names of its fields. Nullopt: it reads the whole value.
    [[nodiscard]] std::optional<std::vector<std::string>> first_names() const;
    // How much of the work on a row grows with its value, for work_on().
    [[nodiscard]] std::uint64_t weight() const;
    // Ties are broken by the key, or by the values of the group, in the direction of the last order.
    [[nodiscard]] bool are_ties_descending() const {
        return !order_by.empty() && order_by.back().is_descending;
    }

    // As SQL that reads from `source`, with a ? in the place of constants.
    [[nodiscard]] std::string shape(std::string_view source) const;

    std::string table{};
    std::vector<Column> select{};
    Filter where{};
    std::vector<Field> group_by{};
    std::vector<Order> order_by{};
    std::optional<std::uint64_t> limit{};  // of all pages together
    std::uint64_t offset = 0;
    Filter having{};
    bool is_distinct = false;  // then it is grouped, at least by its columns
    // Not 0: its constants depend on this time, which the next pages need too. It is not encoded.
    std::uint64_t now_ms = 0;

    // Without `offset`, `having` and `is_distinct`, the bytes are those of cluster version 3.
    void transfer(Bytes& to) const;
    void transfer(Decoder& from);
    static auto fields(auto& it) {
        return [&it](auto& stream) {
            it.transfer(stream);
        };
    }
    friend bool operator==(const Query&, const Query&) = default;
};

// Up to this weight, a query takes a few times as long as parsing, and reads any value.
inline constexpr std::uint64_t kUsualWeightMax = 32;

// The work on a row beyond parsing it, in steps of a few nanoseconds.
// Errors: kTooLarge: it would hold the core for too long.
Result<std::uint64_t> work_on(ByteView key, ByteView value, std::uint64_t weight);

// The columns of `select *`.
[[nodiscard]] std::vector<Column> all_columns();
// The column whose name is that of the field. Null: there is none.
[[nodiscard]] const Column* find_named_column(const Query& query, const Field& field);
// Errors: kTooLarge: it has too many columns, or fields to group or order by.
Status check_sizes(const Query& query);

// The last step of both parsers. Without columns, it selects `key` and `value`. It groups a distinct
// query by its columns, and checks the query. Requires: each column has a name.
Result<Query> complete_query(Query query);

// Errors: kInvalidArgument. kTooLarge.
Status check_query(const Query& query);

}  // namespace kvstore::query

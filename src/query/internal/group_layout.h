// What each group of a query holds: the values of `group_by`, and then those of the aggregates.
#pragma once

#include <vector>

#include "query/formula/evaluator.h"
#include "query/query.h"

namespace kvstore::query::internal {

// Lifetime  Ends before its query.
struct GroupLayout {
    struct Aggregation {
        Expression::Function function = Expression::Function::kCount;
        const Field* operand = nullptr;

        [[nodiscard]] bool is_distinct() const {
            return is_operation(*operand, Operation::kDistinct);
        }
    };

    // Requires: the query's fields are valid.
    // Errors:   kInvalidArgument: an expression has many values in a group.
    static Result<GroupLayout> of(const Query& query);

    std::vector<Aggregation> aggregates{};  // each once; their order is part of the protocol
    // For the fields of `select`, `order_by` and `having`, or for their parts. The field of an
    // aggregate Expression has the slot of the aggregate.
    GroupSlots slots{};
};

// Errors: kInvalidArgument: rows with equal columns can differ in a value of `order_by`.
Status check_distinct_order(const Query& query);

}  // namespace kvstore::query::internal

// The `where` of a query. Its logic has SQL's three values: a test of null, or of a value of
// another type than its constant, is unknown. Only rows for which the filter is true match.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "base/bytes.h"
#include "base/fields.h"
#include "base/status.h"
#include "query/formula/evaluator.h"
#include "query/values/field.h"
#include "query/values/ordered.h"

namespace kvstore::query {

inline constexpr std::size_t kConditionsMax = 1024;
inline constexpr std::size_t kConditionDepthMax = 32;
inline constexpr std::size_t kConstantsMax = 10'000;

[[nodiscard]] constexpr unsigned tag_bit(Tag tag) {
    return 1U << static_cast<unsigned>(tag);
}

struct Condition {
    enum class Test : std::uint8_t {
        kAnd,
        kOr,
        kNot,
        kIsNull,
        kIn,  // equality is kIn with one constant
        kLess,
        kAtMost,
        kGreater,
        kAtLeast,
        kStartsWith,
        kContains,  // an item of an array
    };

    // The tag_bit() of each type that can pass this test of a field.
    [[nodiscard]] unsigned tags() const;

    Test test = Test::kAnd;
    Field field{};
    std::vector<Bytes> constants{};  // as in ordered.h, rising
    // So many conditions after this one are its operands, and theirs.
    std::uint32_t inner_count = 0;

    static auto fields(auto& it) {
        return field_list(it.test, it.field, it.constants, it.inner_count);
    }
    friend bool operator==(const Condition&, const Condition&) = default;
};

// Each condition is followed by its operands. An empty filter matches every row.
using Filter = std::vector<Condition>;

// `constants` are in the form of ordered.h. Errors: kInvalidArgument: they do not suit the test.
Result<Filter> make_test(Condition::Test test, Field field, std::vector<Bytes> constants);
// Requires: `test` is kAnd, kOr, or kNot with one operand. No operand is empty.
[[nodiscard]] Filter combine(Condition::Test test, std::vector<Filter> operands);

// The filter that is true where the formula is. Each comparison with constants becomes a condition
// of its own, which an index can serve; any other part is tested for being true.
// Errors: as make_test().
Result<Filter> filter_of(Field formula);

// Errors: kTooLarge. kInvalidArgument: the functions above cannot have made it.
Status check_filter(const Filter& filter);

// Requires of these three: check_filter() has passed.
[[nodiscard]] Truth test_row(const Filter& filter, const Row& row, Evaluator& evaluator);
// As test_row(), but each test of a member that is incomplete in the row is unknown.
[[nodiscard]] Truth test_complete_fields(const Filter& filter,
                                         const Row& row,
                                         Evaluator& evaluator);

}  // namespace kvstore::query

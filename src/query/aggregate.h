// The state of one aggregate in one group.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "base/bytes.h"
#include "base/fields.h"
#include "base/status.h"
#include "query/query.h"

namespace kvstore::query {

// A sum without rounding, so it does not depend on the order of rows or shards. A query then gives
// the same digits with and without an index.
class ExactSum {
public:
    // `ordered` is one number (ordered.h).
    void add(ByteView ordered);
    void merge(const ExactSum& other);

    // Appends the sum divided by `divisor`, as in ordered.h. A whole sum of at most 64 bits is exact.
    // Errors: kOutOfRange: it is beyond a double.
    Status put(Bytes& to, std::uint64_t divisor) const;
    [[nodiscard]] std::size_t bytes() const { return terms_.size() * sizeof(Term); }

    static auto fields(auto& it) { return field_list(it.terms_); }

private:
    // A number of 128 bits, times 2 to the power of `exponent`.
    struct Term {
        std::int64_t exponent = 0;  // a multiple of 32
        std::uint64_t high = 0;
        std::uint64_t low = 0;

        [[nodiscard]] Int128 amount() const;
        static auto fields(auto& it) { return field_list(it.exponent, it.high, it.low); }
    };
    void add_term(std::int64_t exponent, Int128 amount);

    std::vector<Term> terms_;  // by rising exponent
};

// Null is left out. `sum` and `avg` leave out all but numbers, and `min` and `max` arrays and objects.
struct Aggregate {
    // `ordered` is one value.
    void add(Expression::Function function, ByteView ordered);
    void merge(Expression::Function function, const Aggregate& other);
    // Appends the result, as in ordered.h. Without values it is null, or 0 for `count`.
    // Errors: as ExactSum::put().
    Status put(Expression::Function function, Bytes& to) const;
    [[nodiscard]] std::size_t bytes() const { return sizeof(*this) + extreme.size() + sum.bytes(); }

    std::uint64_t count = 0;
    Bytes extreme{};
    ExactSum sum{};

    static auto fields(auto& it) { return field_list(it.count, it.extreme, it.sum); }
};

}  // namespace kvstore::query

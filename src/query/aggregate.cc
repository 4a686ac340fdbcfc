#include "query/aggregate.h"

#include <algorithm>
#include <cmath>
#include <limits>
#include <ranges>

#include "query/values/ordered.h"

namespace kvstore::query {
namespace {

using Function = Expression::Function;
__extension__ using Uint128 = unsigned __int128;

constexpr int kMantissaBits = std::numeric_limits<double>::digits;
constexpr std::int64_t kTermBits = 32;
// No double has a higher or a lower one.
constexpr std::int64_t kExponentMax = 2048;

// Large terms may cancel, so a long double must hold their leading 64 bits, and their exponents.
static_assert(std::numeric_limits<long double>::digits >= 64);

void keep_extreme(Function function, ByteView ordered, Bytes& extreme) {
    if (extreme.empty() || (function == Function::kMin ? ordered < extreme : ordered > extreme)) {
        extreme = ordered;
    }
}

}  // namespace

Int128 ExactSum::Term::amount() const {
    return static_cast<Int128>((Uint128{high} << 64U) | low);
}

// An amount has at most 85 bits, which leaves room for 2^42 rows.
void ExactSum::add_term(std::int64_t exponent, Int128 amount) {
    auto term = std::ranges::lower_bound(terms_, exponent, {}, &Term::exponent);
    if (term == terms_.end() || term->exponent != exponent) {
        term = terms_.insert(term, {.exponent = exponent});
    }
    const Uint128 sum = static_cast<Uint128>(term->amount()) + static_cast<Uint128>(amount);
    term->high = static_cast<std::uint64_t>(sum >> 64U);
    term->low = static_cast<std::uint64_t>(sum);
}

void ExactSum::add(ByteView ordered) {
    const Number number = number_of(ordered);
    if (number.integer) {
        add_term(0, *number.integer);
        return;
    }
    int exponent = 0;
    const double fraction = std::frexp(number.real, &exponent);
    const auto mantissa = static_cast<std::int64_t>(std::ldexp(fraction, kMantissaBits));
    const std::int64_t lowest = exponent - kMantissaBits;
    const std::int64_t shift = (lowest + kExponentMax) % kTermBits;
    add_term(lowest - shift, mantissa * (Int128{1} << shift));
}

void ExactSum::merge(const ExactSum& other) {
    for (const Term& term : other.terms_) {
        add_term(term.exponent, term.amount());
    }
}

Status ExactSum::put(Bytes& to, std::uint64_t divisor) const {
    if (terms_.size() == 1 && terms_.front().exponent == 0 && divisor == 1) {
        const Int128 whole = terms_.front().amount();
        if (whole >= std::numeric_limits<std::int64_t>::min() &&
            whole <= std::numeric_limits<std::uint64_t>::max()) {
            put_integer(to, whole);
            return {};
        }
    }
    long double total = 0;
    for (const Term& term : std::views::reverse(terms_)) {
        const auto exponent =
            static_cast<int>(std::clamp(term.exponent, -kExponentMax, kExponentMax));
        total += std::ldexp(static_cast<long double>(term.amount()), exponent);
    }
    total /= static_cast<long double>(divisor);
    if (std::abs(total) > std::numeric_limits<double>::max()) {
        return {Code::kOutOfRange, "a sum is beyond 1.8e308, the largest number in JSON"};
    }
    put_double(to, static_cast<double>(total));
    return {};
}

void Aggregate::add(Function function, ByteView ordered) {
    const Tag tag = tag_of(ordered);
    if (function == Function::kCount) {
        count += tag != Tag::kNull ? 1 : 0;
    } else if (function == Function::kMin || function == Function::kMax) {
        if (tag > Tag::kNull && tag < Tag::kArray) {
            keep_extreme(function, ordered, extreme);
        }
    } else if (tag == Tag::kNumber) {
        ++count;
        sum.add(ordered);
    }
}

void Aggregate::merge(Function function, const Aggregate& other) {
    count += other.count;
    sum.merge(other.sum);
    if (!other.extreme.empty()) {
        keep_extreme(function, other.extreme, extreme);
    }
}

Status Aggregate::put(Function function, Bytes& to) const {
    if (function == Function::kCount) {
        put_integer(to, count);
    } else if (!extreme.empty()) {
        to += extreme;
    } else if (count == 0) {
        put_tag(to, Tag::kNull);
    } else {
        return sum.put(to, function == Function::kAvg ? count : 1);
    }
    return {};
}

}  // namespace kvstore::query

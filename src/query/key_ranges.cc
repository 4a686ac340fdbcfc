#include "query/key_ranges.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "query/values/ordered.h"

namespace kvstore::query {
namespace {

using KeyRanges = std::vector<Range>;

bool ends_before(const Range& one, const Range& other) {
    return !one.to.empty() && (other.to.empty() || one.to < other.to);
}

KeyRanges keys_in_both(const KeyRanges& left, const KeyRanges& right) {
    KeyRanges both;
    for (auto one = left.begin(), other = right.begin();
         one != left.end() && other != right.end();) {
        auto& first_to_end = ends_before(*one, *other) ? one : other;
        Range common{.from = std::max(one->from, other->from), .to = first_to_end->to};
        if (!common.is_empty()) {
            both.push_back(std::move(common));
        }
        ++first_to_end;
    }
    return both;
}

KeyRanges keys_in_any(KeyRanges ranges) {
    std::ranges::sort(ranges, {}, &Range::from);
    KeyRanges joined;
    for (Range& range : ranges) {
        if (joined.empty() || (!joined.back().to.empty() && joined.back().to <= range.from)) {
            joined.push_back(std::move(range));
        } else if (ends_before(joined.back(), range)) {
            joined.back().to = std::move(range.to);
        }
    }
    return joined;
}

KeyRanges keys_below(Bytes end) {
    return end.empty() ? KeyRanges() : KeyRanges{{.to = std::move(end)}};
}

KeyRanges keys_passing(const Condition& test) {
    const auto is_string = [](const Bytes& constant) {
        return tag_of(constant) == Tag::kString;
    };
    if (!test.field.is_whole_key() || test.constants.empty() ||
        !std::ranges::all_of(test.constants, is_string)) {
        return {Range()};
    }
    const Bytes first = string_of(test.constants.front());
    switch (test.test) {
        case Condition::Test::kLess: return keys_below(first);
        case Condition::Test::kAtMost: return keys_below(first + '\0');
        case Condition::Test::kGreater: return {{.from = first + '\0'}};
        case Condition::Test::kAtLeast: return {{.from = first}};
        case Condition::Test::kStartsWith: return {{.from = first, .to = prefix_end(first)}};
        case Condition::Test::kIn: break;
        default: return {Range()};
    }
    KeyRanges keys;
    for (const Bytes& constant : test.constants) {
        const Bytes key = string_of(constant);
        keys.push_back({.from = key, .to = key + '\0'});
    }
    return keys_in_any(std::move(keys));
}

// Of the first condition, with its operands.
KeyRanges keys_matching(std::span<const Condition> filter) {
    const Condition& top = filter.front();
    const bool is_and = top.test == Condition::Test::kAnd;
    if (!is_and && top.test != Condition::Test::kOr) {
        return keys_passing(top);
    }
    KeyRanges keys(is_and ? 1 : 0);
    for (std::size_t at = 1; at <= top.inner_count; at += 1 + filter[at].inner_count) {
        KeyRanges own = keys_matching(filter.subspan(at));
        if (!is_and) {
            std::ranges::move(own, std::back_inserter(keys));
        } else if (own.size() != 1 || !own.front().from.empty() || !own.front().to.empty()) {
            keys = keys_in_both(keys, own);
        }
    }
    return is_and ? keys : keys_in_any(std::move(keys));
}

KeyRanges keys_after(KeyOrder order, ByteView after) {
    Bytes last(order == KeyOrder::kNone ? ByteView() : after);
    invert(last, order == KeyOrder::kFalling ? 0 : last.size());
    const std::optional<std::size_t> size =
        tag_of(last) == Tag::kString ? size_of_first(last) : std::nullopt;
    if (!size) {
        return {Range()};
    }
    const Bytes key = string_of(ByteView(last).substr(0, *size));
    return order == KeyOrder::kFalling ? keys_below(key) : KeyRanges{{.from = key + '\0'}};
}

// The first range that ends after the key.
auto first_beyond(std::span<const Range> ranges, ByteView key) {
    return std::ranges::partition_point(
        ranges, [key](const Range& range) { return !range.to.empty() && range.to <= key; });
}

}  // namespace

KeyOrder key_order(const Query& query) {
    if (query.is_grouped()) {
        return KeyOrder::kNone;
    }
    if (query.order_by.empty()) {
        return KeyOrder::kRising;
    }
    const Order& first = query.order_by.front();
    if (!first.expression.field.is_whole_key()) {
        return KeyOrder::kNone;
    }
    return first.is_descending ? KeyOrder::kFalling : KeyOrder::kRising;
}

Bytes lowest_sort_key_of_scan(const Query& query, ByteView key) {
    Bytes start;
    if (const KeyOrder order = key_order(query); order != KeyOrder::kNone) {
        put_string(start, key);
        invert(start, order == KeyOrder::kFalling ? 0 : start.size());
    }
    return start;
}

std::vector<Range> key_ranges(const Query& query, ByteView after, const Range& within) {
    KeyRanges keys(within.is_empty() ? 0 : 1, within);
    if (!after.empty()) {
        keys = keys_in_both(keys, keys_after(key_order(query), after));
    }
    if (std::ranges::any_of(query.where, &Field::is_whole_key, &Condition::field)) {
        keys = keys_in_both(keys, keys_matching(query.where));
    }
    return keys;
}

Range key_range(const Query& query) {
    const KeyRanges keys = key_ranges(query, {});
    return keys.empty() ? Range{.from = Bytes(1, '\0'), .to = Bytes(1, '\0')}
                        : Range{.from = keys.front().from, .to = keys.back().to};
}

bool includes_key(std::span<const Range> ranges, ByteView key) {
    const auto found = first_beyond(ranges, key);
    return found != ranges.end() && found->from <= key;
}

bool overlaps(std::span<const Range> ranges, const Range& other) {
    const auto found = first_beyond(ranges, other.from);
    return found != ranges.end() && (other.to.empty() || found->from < other.to);
}

}  // namespace kvstore::query

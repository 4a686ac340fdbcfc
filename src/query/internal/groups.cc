#include "query/internal/groups.h"

#include <algorithm>

#include "query/collector.h"
#include "query/ordered.h"

namespace kvstore::query::internal {
namespace {

bool has_values(ByteView ordered, std::size_t count) {
    for (; count > 0; --count) {
        const std::optional<std::size_t> size = size_of_first(ordered);
        if (!size) {
            return false;
        }
        ordered.remove_prefix(*size);
    }
    return ordered.empty();
}

}  // namespace

Groups::Groups(const Query& query) : query_(query) {
    const auto note = [this](const Expression& expression) {
        if (expression.is_aggregate() && std::ranges::count(aggregates_, expression) == 0) {
            aggregates_.push_back(expression);
        }
    };
    std::ranges::for_each(query.select, note, &Column::expression);
    std::ranges::for_each(query.order_by, note, &Order::expression);
    if (query.group_by.empty()) {
        find_or_add({});  // The count of no rows is 0.
    }
}

std::vector<Aggregate>& Groups::find_or_add(ByteView values) {
    auto group = groups_.lower_bound(values);
    if (group == groups_.end() || group->first != values) {
        group = groups_.emplace_hint(group, values, aggregates_.size());
        bytes_ += sizeof(*group) + values.size() + (aggregates_.size() * sizeof(Aggregate));
    }
    return group->second;
}

Status Groups::check_size() const {
    if (groups_.size() > kGroupsMax || bytes_ > kGroupsBytesMax) {
        return {Code::kTooLarge,
                "the query has more than 100,000 groups, or 48 MiB of them; add a filter, or group "
                "by fewer fields or by left(field, n)"};
    }
    return {};
}

Status Groups::add(const Row& row) {
    scratch_.clear();
    for (const Field& field : query_.group_by) {
        field.put(scratch_, row);
    }
    std::vector<Aggregate>& states = find_or_add(scratch_);
    for (std::size_t i = 0; i < states.size(); ++i) {
        scratch_.clear();
        aggregates_[i].field.put(scratch_, row);
        bytes_ -= states[i].bytes();
        states[i].add(aggregates_[i].function, scratch_);
        bytes_ += states[i].bytes();
    }
    return check_size();
}

Status Groups::merge(ByteView values, std::span<const Aggregate> aggregates) {
    const auto is_readable = [](const Aggregate& each) {
        return each.extreme.empty() || has_values(each.extreme, 1);
    };
    if (aggregates.size() != aggregates_.size() || !has_values(values, query_.group_by.size()) ||
        !std::ranges::all_of(aggregates, is_readable)) {
        return {Code::kCorruption, "a shard has sent a group of another query"};
    }
    std::vector<Aggregate>& states = find_or_add(values);
    for (std::size_t i = 0; i < states.size(); ++i) {
        bytes_ -= states[i].bytes();
        states[i].merge(aggregates_[i].function, aggregates[i]);
        bytes_ += states[i].bytes();
    }
    return check_size();
}

Status Groups::put(const Map::value_type& group, const Expression& expression, Bytes& to) const {
    if (expression.is_aggregate()) {
        const auto place = std::ranges::find(aggregates_, expression) - aggregates_.begin();
        return group.second.at(static_cast<std::size_t>(place)).put(expression.function, to);
    }
    ByteView rest = group.first;
    for (const Field& field : query_.group_by) {
        const ByteView value = rest.substr(0, size_of_first(rest).value_or(0));
        if (field == expression.field) {
            to += value;
            break;
        }
        rest.remove_prefix(value.size());
    }
    return {};
}

}  // namespace kvstore::query::internal

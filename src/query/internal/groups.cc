#include "query/internal/groups.h"

#include <algorithm>

#include "query/collector.h"
#include "query/values/ordered.h"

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

ByteView take_value(ByteView& rest) {
    const ByteView value = rest.substr(0, size_of_first(rest).value_or(0));
    rest.remove_prefix(value.size());
    return value;
}

struct Entry {
    // Requires: `bytes` has `key_count` values and two more.
    Entry(ByteView bytes, std::size_t key_count) : value(bytes) {
        for (; key_count > 0; --key_count) {
            take_value(value);
        }
        group = bytes.substr(0, bytes.size() - value.size());
        const ByteView number = take_value(value);
        place = tag_of(number) == Tag::kNumber
                    ? static_cast<std::size_t>(number_of(number).integer.value_or(-1))
                    : SIZE_MAX;
    }

    ByteView group;
    std::size_t place = 0;
    ByteView value;
};

// The operand's own uses report a stored value of another type.
bool is_unusable(Expression::Function function, const Field& operand, Tag tag) {
    using enum Expression::Function;
    return operand.is_formula() && function != kCount && tag != Tag::kNull &&
           (function == kSum || function == kAvg ? tag != Tag::kNumber : tag > Tag::kString);
}

}  // namespace

Groups::Groups(const Query& query) : query_(query), layout_(*GroupLayout::of(query)) {
    if (query.group_by.empty()) {
        find_or_add({});  // The count of no rows is 0.
    }
}

std::vector<Aggregate>& Groups::find_or_add(ByteView values) {
    auto group = groups_.lower_bound(values);
    if (group == groups_.end() || group->first != values) {
        const std::size_t count = layout_.aggregates.size();
        group = groups_.emplace_hint(group, values, count);
        bytes_ += sizeof(*group) + values.size() + (count * sizeof(Aggregate));
    }
    return group->second;
}

void Groups::add_entry(Bytes entry) {
    constexpr std::size_t kNodeBytes = 64;
    const std::size_t size = kNodeBytes + entry.size();
    bytes_ += entries_.insert(std::move(entry)).second ? size : 0;
}

Status Groups::check_size() const {
    if (groups_.size() <= kGroupsMax && entries_.size() <= kDistinctValuesMax &&
        bytes_ <= kGroupsBytesMax) {
        return {};
    }
    if (entries_.size() > groups_.size()) {
        return {Code::kTooLarge,
                "the aggregates of the query have more than 500,000 distinct values, or 48 MiB of "
                "them; add a filter"};
    }
    if (query_.is_distinct && layout_.aggregates.empty()) {
        return {
            Code::kTooLarge,
            "the query has more than 100,000 distinct rows, or 48 MiB of them; add a filter, or "
            "select fewer columns"};
    }
    return {Code::kTooLarge,
            "the query has more than 100,000 groups, or 48 MiB of them; add a filter, or group "
            "by fewer fields or by left(field, n)"};
}

Status Groups::add(const Row& row, Evaluator& evaluator) {
    values_.clear();
    for (const Field& field : query_.group_by) {
        evaluator.put(values_, field, row);
    }
    std::vector<Aggregate>& states = find_or_add(values_);
    for (std::size_t i = 0; i < states.size(); ++i) {
        const GroupLayout::Aggregation& each = layout_.aggregates[i];
        scratch_.clear();
        evaluator.put(scratch_, *each.operand, row);
        if (is_unusable(each.function, *each.operand, tag_of(scratch_))) {
            evaluator.note_unusable(*each.operand);
        }
        if (!each.is_distinct()) {
            bytes_ -= states[i].bytes();
            states[i].add(each.function, scratch_);
            bytes_ += states[i].bytes();
        } else if (tag_of(scratch_) != Tag::kNull) {
            Bytes entry = values_;
            put_integer(entry, i);
            add_entry(std::move(entry += scratch_));
            KVSTORE_TRY_OK(check_size());
        }
    }
    return check_size();
}

Status Groups::merge(ByteView values, std::span<const Aggregate> aggregates) {
    const std::size_t key_count = query_.group_by.size();
    if (aggregates.empty() && has_values(values, key_count + 2) &&
        Entry(values, key_count).place < layout_.aggregates.size()) {
        add_entry(Bytes(values));
        return check_size();
    }
    const auto is_readable = [](const Aggregate& each) {
        return each.extreme.empty() || has_values(each.extreme, 1);
    };
    if (aggregates.size() != layout_.aggregates.size() || !has_values(values, key_count) ||
        !std::ranges::all_of(aggregates, is_readable)) {
        return {Code::kCorruption, "a shard has sent a group of another query"};
    }
    std::vector<Aggregate>& states = find_or_add(values);
    for (std::size_t i = 0; i < states.size(); ++i) {
        bytes_ -= states[i].bytes();
        states[i].merge(layout_.aggregates[i].function, aggregates[i]);
        bytes_ += states[i].bytes();
    }
    return check_size();
}

Groups::List Groups::take_partial() {
    List all;
    all.reserve(groups_.size() + entries_.size());
    for (auto& [values, aggregates] : std::exchange(groups_, {})) {
        all.emplace_back(values, std::move(aggregates));
    }
    while (!entries_.empty()) {
        all.emplace_back().first = std::move(entries_.extract(entries_.begin()).value());
    }
    return all;
}

Groups::Map Groups::finish() {
    for (const Bytes& bytes : std::exchange(entries_, {})) {
        const Entry entry(bytes, query_.group_by.size());
        find_or_add(entry.group)[entry.place].add(layout_.aggregates[entry.place].function,
                                                  entry.value);
    }
    return std::exchange(groups_, {});
}

Status Groups::read(const Map::value_type& group, std::vector<Bytes>& values) const {
    values.clear();
    for (ByteView rest = group.first; values.size() < query_.group_by.size();) {
        values.emplace_back(take_value(rest));
    }
    for (std::size_t i = 0; i < group.second.size(); ++i) {
        KVSTORE_TRY_OK(group.second[i].put(layout_.aggregates[i].function, values.emplace_back()));
    }
    return {};
}

}  // namespace kvstore::query::internal

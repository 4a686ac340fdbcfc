#include "query/plan.h"

#include <algorithm>
#include <iterator>
#include <tuple>
#include <utility>

#include "base/text/ascii.h"
#include "query/values/ordered.h"

namespace kvstore::query {
namespace {

using Test = Condition::Test;
using Tests = std::vector<const Condition*>;

// The lists of `in` multiply. The first list alone may be as long as the filter allows.
constexpr std::size_t kRangesMax = kConstantsMax;

bool fixes_value(const Condition& test) {
    return test.test == Test::kIn || test.test == Test::kIsNull || test.test == Test::kContains;
}

// An index serves no other test.
bool is_indexable(const Condition& test) {
    return fixes_value(test) || test.test == Test::kLess || test.test == Test::kAtMost ||
           test.test == Test::kGreater || test.test == Test::kAtLeast ||
           test.test == Test::kStartsWith;
}

// What every row that matches a condition passes.
struct Conjunction {
    // Adds the first condition, with its operands.
    void add(std::span<const Condition> filter) {
        const Condition& top = filter.front();
        if (top.test == Test::kAnd) {
            for (std::size_t at = 1; at <= top.inner_count; at += 1 + filter[at].inner_count) {
                add(filter.subspan(at));
            }
        } else if (top.test == Test::kOr) {
            choices.push_back(filter);
        } else if (is_indexable(top)) {
            tests.push_back(&top);
        }
    }
    // One for each operand of the choice, with the tests of this one.
    [[nodiscard]] std::vector<Conjunction> branches(std::span<const Condition> choice) const {
        std::vector<Conjunction> all;
        for (std::size_t at = 1; at <= choice.front().inner_count;
             at += 1 + choice[at].inner_count) {
            Conjunction& branch = all.emplace_back();
            branch.add(choice.subspan(at));
            branch.tests.insert(branch.tests.end(), tests.begin(), tests.end());
        }
        return all;
    }

    Tests tests{};
    std::vector<std::span<const Condition>> choices{};  // each begins with an `or`
};

Conjunction conjunction_of(const Query& query) {
    Conjunction all;
    if (!query.where.empty()) {
        all.add(query.where);
    }
    return all;
}

Bytes indexed(ByteView ordered) {
    Bytes bytes;
    put_indexed(bytes, ordered);
    return bytes;
}

// The start of `ordered` that an entry and a sort key have in common: `count` values, or up to the
// place where one is shortened.
Bytes common_start(ByteView ordered, std::size_t count) {
    Bytes start;
    for (std::optional<std::size_t> size; count > 0 && (size = size_of_first(ordered)); --count) {
        const ByteView value = ordered.substr(0, *size);
        if (is_shortened(value)) {
            put_indexed(start, value);
            start.resize(start.size() - (tag_of(value) == Tag::kString ? 2 : 1));
            break;
        }
        start += value;
        ordered.remove_prefix(*size);
    }
    return start;
}

// The forms that entries of matching rows have for the field.
std::vector<Bytes> points_of(const Condition& test) {
    std::vector<Bytes> points;
    std::ranges::transform(test.constants, std::back_inserter(points), indexed);
    points.erase(std::ranges::unique(points).begin(), points.end());
    if (test.test == Test::kIsNull) {
        put_tag(points.emplace_back(), Tag::kNull);
    } else if (test.test == Test::kContains) {
        points.push_back(overflow_item());
    }
    return points;
}

// The forms in entries that the field can have. Nullopt: no test limits them.
std::optional<Range> bounds_of(const Tests& tests, const Field& field) {
    std::optional<Range> bounds;
    for (const Condition* const test : tests) {
        if (test->field != field || fixes_value(*test)) {
            continue;
        }
        const Bytes point = indexed(test->constants.front());
        const bool is_exact = !is_shortened(test->constants.front());
        // Values of other types never match.
        Range own{.from = point.substr(0, 1), .to = prefix_end(point.substr(0, 1))};
        if (test->test == Test::kStartsWith) {
            own.from = without_terminator(point);
            own.to = prefix_end(own.from);
        } else if (test->test == Test::kLess || test->test == Test::kAtMost) {
            own.to = test->test == Test::kLess && is_exact ? point : prefix_end(point);
        } else {
            own.from = test->test == Test::kGreater && is_exact ? prefix_end(point) : point;
        }
        bounds =
            bounds ? Range{std::max(bounds->from, own.from), std::min(bounds->to, own.to)} : own;
    }
    return bounds;
}

// The fields that a filter fixes, whether it limits the next one, and the fields in order.
using Score = std::tuple<std::size_t, bool, std::size_t>;

struct Candidate {
    [[nodiscard]] Score score() const { return {fixed_count, bounds.has_value(), ordered_count}; }

    std::size_t index = 0;
    std::vector<Bytes> prefixes{Bytes(1, '\0')};
    std::size_t fixed_count = 0;  // of fields
    bool has_item = false;        // `contains` fixes one of them
    std::optional<Range> bounds{};
    std::size_t first_ordered = 0;  // the field at which the query's order begins
    std::size_t ordered_count = 0;
    std::vector<OtherTypeRange> other_types{};
};

// `test` is of the field that follows the candidate's prefixes.
void add_other_types(const Condition& test, Candidate& candidate) {
    constexpr std::size_t kPrefixesMax = 32;
    const unsigned tags = test.tags();
    std::vector<OtherTypeRange>& all = candidate.other_types;
    for (std::size_t i = 0; tags != 0 && i < std::min(candidate.prefixes.size(), kPrefixesMax);
         ++i) {
        for (const Tag tag : {Tag::kBool, Tag::kNumber, Tag::kString, Tag::kArray, Tag::kObject}) {
            if ((tags & tag_bit(tag)) != 0) {
                continue;
            }
            const Bytes from = candidate.prefixes[i] + static_cast<char>(tag);
            if (all.empty() || all.back().entries.to != from) {
                all.push_back({.test = &test, .entries = {.from = from}});
            }
            all.back().entries.to = prefix_end(from);
        }
    }
}

void fix_leading_fields(const Index& index, const Tests& tests, Candidate& candidate) {
    for (; candidate.fixed_count < index.indexed.size(); ++candidate.fixed_count) {
        const auto found = std::ranges::find_if(tests, [&](const Condition* test) {
            return test->field == index.indexed[candidate.fixed_count] && fixes_value(*test) &&
                   (!candidate.has_item || test->test != Test::kContains);
        });
        const std::vector<Bytes> points =
            found != tests.end() ? points_of(**found) : std::vector<Bytes>();
        if (found == tests.end() || points.size() * candidate.prefixes.size() > kRangesMax) {
            return;
        }
        add_other_types(**found, candidate);
        const bool is_item = (*found)->test == Test::kContains;
        candidate.has_item = candidate.has_item || is_item;
        for (Bytes& prefix : std::exchange(candidate.prefixes, {})) {
            prefix.front() =
                is_item ? static_cast<char>(candidate.fixed_count + 1) : prefix.front();
            for (const Bytes& point : points) {
                candidate.prefixes.push_back(prefix + point);
            }
        }
    }
}

// How many of the fields from `first` on, and then the key, are the start of the query's order.
std::size_t count_ordered(const Query& query, const Index& index, std::size_t first) {
    const std::vector<Order>& wanted = query.order_by;
    const Order last{.expression = {.field = {.source = Field::Source::kKey}},
                     .is_descending = query.are_ties_descending()};
    const bool is_descending = !wanted.empty() && wanted.front().is_descending;
    std::size_t count = 0;
    for (; !query.is_grouped() && count <= wanted.size() && first + count <= index.indexed.size();
         ++count) {
        const Order& order = count < wanted.size() ? wanted[count] : last;
        const Field& field = order.expression.field;
        const std::size_t place = first + count;
        if (order.is_descending != is_descending ||
            (place < index.indexed.size() ? field != index.indexed[place]
                                          : !field.is_whole_key())) {
            break;
        }
    }
    return count;
}

Candidate candidate_of(const Query& query, const Index& index, const Tests& tests) {
    Candidate candidate;
    fix_leading_fields(index, tests, candidate);
    if (candidate.fixed_count < index.indexed.size()) {
        const Field& field = index.indexed[candidate.fixed_count];
        candidate.bounds = bounds_of(tests, field);
        if (candidate.bounds) {
            add_other_types(**std::ranges::find(tests, field, &Condition::field), candidate);
        }
    }
    // The order may begin with a fixed field, as in `n in (1, 2) order by n`. An item of an array
    // says nothing about the order of the arrays.
    for (candidate.first_ordered = candidate.fixed_count;; --candidate.first_ordered) {
        candidate.ordered_count = count_ordered(query, index, candidate.first_ordered);
        if (candidate.ordered_count > 0 || candidate.first_ordered == 0 || candidate.has_item) {
            return candidate;
        }
    }
}

// Candidates that together have every matching row.
struct Cover {
    // Ignores the order, which is worth less than any limit on the entries.
    [[nodiscard]] bool is_narrower_than(const Cover& other) const {
        return std::tie(std::get<0>(score), std::get<1>(score)) >
               std::tie(std::get<0>(other.score), std::get<1>(other.score));
    }

    std::vector<Candidate> candidates{};
    Score score{};  // the lowest of theirs
};

class CoverSearch {
public:
    CoverSearch(const Query& query, std::span<const Index> indexes)
        : query_(query), indexes_(indexes) {}

    Cover best_of(const Conjunction& filter) {
        Cover best;
        for (std::size_t i = 0; i < indexes_.size(); ++i) {
            Candidate candidate = candidate_of(query_, indexes_[i], filter.tests);
            candidate.index = i;
            work_ += filter.tests.size() + candidate.prefixes.size();
            if (candidate.score() > best.score) {
                best.score = candidate.score();
                best.candidates.clear();
                best.candidates.push_back(std::move(candidate));
            }
        }
        for (std::size_t i = 0; i < filter.choices.size() && work_ < kWorkMax; ++i) {
            Cover joined = join(filter.branches(filter.choices[i]), best);
            if (!joined.candidates.empty()) {
                best = std::move(joined);
            }
        }
        return best;
    }

private:
    // Each branch repeats the tests around its `or`, and with them their lists.
    static constexpr std::size_t kWorkMax = 4 * kRangesMax;

    // Returns: no candidates unless every branch is narrower than `rival`.
    Cover join(const std::vector<Conjunction>& branches, const Cover& rival) {
        Cover joined;
        for (const Conjunction& branch : branches) {
            Cover own = work_ < kWorkMax ? best_of(branch) : Cover();
            if (!own.is_narrower_than(rival)) {
                return {};
            }
            joined.score =
                joined.candidates.empty() ? own.score : std::min(joined.score, own.score);
            std::ranges::move(own.candidates, std::back_inserter(joined.candidates));
        }
        return joined;
    }

    const Query& query_;
    const std::span<const Index> indexes_;
    std::size_t work_ = 0;
};

Cover best_cover(const Query& query, std::span<const Index> indexes) {
    const Conjunction filter = conjunction_of(query);
    const auto names_one_key = [](const Condition* test) {
        return test->field.is_whole_key() && test->test == Test::kIn && test->constants.size() == 1;
    };
    if (indexes.empty() || std::ranges::any_of(filter.tests, names_one_key)) {
        return {};
    }
    Cover best = CoverSearch(query, indexes).best_of(filter);
    // A list of keys beats an index that only has the order.
    if (!best.is_narrower_than({}) &&
        std::ranges::all_of(key_ranges(query, {}), &Range::is_one_key)) {
        return {};
    }
    return best;
}

Lookup lookup_of(const Query& query, const Index& index, Candidate candidate, ByteView after) {
    Lookup lookup{.index = candidate.index,
                  .ordered_count = candidate.ordered_count,
                  .is_reversed = candidate.ordered_count > 0 && !query.order_by.empty() &&
                                 query.order_by.front().is_descending,
                  .fixes_all_fields = candidate.fixed_count == index.indexed.size()};
    if (after.empty()) {
        lookup.other_types = std::move(candidate.other_types);
    }
    Bytes last(after);
    invert(last, lookup.is_reversed ? 0 : last.size());
    last = common_start(last, lookup.ordered_count);
    for (const Bytes& prefix : candidate.prefixes) {
        EntryRange range{
            .from = prefix, .to = prefix_end(prefix), .fixed_size = 1, .key_offset = prefix.size()};
        for (std::size_t i = 0; i < candidate.first_ordered; ++i) {
            range.fixed_size +=
                size_of_first(ByteView(prefix).substr(range.fixed_size)).value_or(0);
        }
        if (candidate.bounds) {
            range.from += candidate.bounds->from;
            range.to = prefix + candidate.bounds->to;
        }
        const Bytes resumed = prefix.substr(0, range.fixed_size) + last;
        if (lookup.is_reversed) {
            range.to = std::min(range.to, prefix_end(resumed));
        } else {
            range.from = std::max(range.from, resumed);
        }
        if (range.from < range.to) {
            lookup.ranges.push_back(std::move(range));
        }
    }
    return lookup;
}

// The fixed fields, and then one with a range or else the first of the order.
Index index_for(const Query& query, const Tests& tests) {
    Index index;
    const auto add = [&index](const Field& field) {
        index.indexed.push_back(field);
        const bool is_valid = check_index(index).ok();
        index.indexed.resize(index.indexed.size() - (is_valid ? 0 : 1));
        return is_valid;
    };
    for (const Condition* const test : tests) {
        if (fixes_value(*test)) {
            add(test->field);
        }
    }
    for (const Condition* const test : tests) {
        if (!fixes_value(*test) && add(test->field)) {
            return index;
        }
    }
    if (!query.is_grouped() && !query.order_by.empty()) {
        add(query.order_by.front().expression.field);
    }
    return index;
}

// Returns: those of `added` that the best plan with them uses, if that plan is better.
std::vector<Index> helpful_of(const Query& query,
                              std::span<const Index> existing,
                              const std::vector<Index>& added) {
    constexpr std::size_t kSuggestedMax = 4;
    const auto exists = [existing](const Index& index) {
        return std::ranges::count(existing, index.indexed, &Index::indexed) != 0;
    };
    if (std::ranges::all_of(added, exists)) {
        return {};
    }
    std::vector<Index> all(existing.begin(), existing.end());
    for (const Index& index : added) {
        if (!index.indexed.empty() &&
            std::ranges::count(all, index.indexed, &Index::indexed) == 0) {
            all.push_back(index);
        }
    }
    if (all.size() == existing.size() || all.size() > existing.size() + kSuggestedMax) {
        return {};
    }
    const Cover cover = best_cover(query, all);
    std::vector<Index> helpful;
    if (cover.score > best_cover(query, existing).score) {
        for (std::size_t i = existing.size(); i < all.size(); ++i) {
            if (std::ranges::count(cover.candidates, i, &Candidate::index) != 0) {
                helpful.push_back(all[i]);
            }
        }
    }
    return helpful;
}

void append_quoted_name(std::string& to, std::string_view name) {
    if (!name.empty() && has_letters_or(name, "_")) {
        to += name;
        return;
    }
    to += '"';
    for (const char c : name) {
        to.append(c == '"' ? 2 : 1, c);
    }
    to += '"';
}

}  // namespace

Bytes Lookup::lowest_sort_key(const EntryRange& range, ByteView entry) const {
    Bytes start = common_start(entry.substr(range.fixed_size), ordered_count);
    invert(start, is_reversed ? 0 : start.size());
    return start;
}

std::vector<std::size_t> Plan::indexes() const {
    std::vector<std::size_t> all;
    for (const Lookup& lookup : lookups) {
        if (std::ranges::count(all, lookup.index) == 0) {
            all.push_back(lookup.index);
        }
    }
    return all;
}

bool Plan::is_ordered() const {
    return std::ranges::count(lookups, 0U, &Lookup::ordered_count) == 0;
}

bool Plan::is_sorted_by_key() const {
    return lookups.size() == 1 && lookups.front().fixes_all_fields &&
           lookups.front().ranges.size() <= 1;
}

bool Plan::may_repeat_rows() const {
    if (lookups.size() == 1 || indexes().size() > 1) {
        return lookups.size() > 1;
    }
    // A row has one plain entry in each index.
    std::vector<const EntryRange*> all;
    for (const Lookup& lookup : lookups) {
        for (const EntryRange& range : lookup.ranges) {
            if (range.from.front() != '\0') {
                return true;
            }
            all.push_back(&range);
        }
    }
    std::ranges::sort(all, {}, &EntryRange::from);
    const auto overlap = [](const EntryRange* one, const EntryRange* next) {
        return one->to > next->from;
    };
    return std::ranges::adjacent_find(all, overlap) != all.end();
}

std::optional<Plan> plan_query(const Query& query, std::span<const Index> indexes, ByteView after) {
    Cover cover = best_cover(query, indexes);
    if (cover.candidates.empty()) {
        return std::nullopt;
    }
    Plan plan;
    for (Candidate& candidate : cover.candidates) {
        const Index& index = indexes[candidate.index];
        plan.lookups.push_back(lookup_of(query, index, std::move(candidate), after));
    }
    return plan;
}

std::vector<Index> suggest_indexes(const Query& query, std::span<const Index> existing) {
    constexpr std::size_t kChoicesMax = 4;
    if (std::ranges::all_of(key_ranges(query, {}), &Range::is_one_key)) {
        return {};
    }
    const Conjunction filter = conjunction_of(query);
    const auto is_of_member = [](const Condition* test) {
        return check_index({.indexed = {test->field}}).ok();
    };
    // One index for the tests outside an `or` is cheaper to keep than one for each operand.
    if (std::ranges::none_of(filter.tests, is_of_member)) {
        for (std::size_t i = 0; i < std::min(filter.choices.size(), kChoicesMax); ++i) {
            std::vector<Index> added;
            for (const Conjunction& branch : filter.branches(filter.choices[i])) {
                added.push_back(index_for(query, branch.tests));
            }
            if (std::vector<Index> found = helpful_of(query, existing, added); !found.empty()) {
                return found;
            }
        }
    }
    return helpful_of(query, existing, {index_for(query, filter.tests)});
}

std::string quoted_fields(const Index& index) {
    std::string text;
    for (const Field& field : index.indexed) {
        text += text.empty() ? "" : ",";
        const std::string& first = field.members.front();
        // A member that is named like a built-in field follows `value.`.
        text += Field{.members = {first}}.text() == "value." + first ? "value." : "";
        for (const std::string& name : field.members) {
            append_quoted_name(text, name);
            text += '.';
        }
        text.pop_back();
    }
    return text;
}

}  // namespace kvstore::query

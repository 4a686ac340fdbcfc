#include "query/reading/traversal.h"

#include <algorithm>
#include <utility>

#include "query/values/ordered.h"

namespace kvstore::query {
namespace {

// For warnings, a lookup counts so many entries of other types, and then one of each range.
constexpr std::size_t kOtherTypeEntriesMax = 256;
constexpr std::size_t kOtherTypeRangesMax = 512;
constexpr std::size_t kSetNodeBytes = 64;

}  // namespace

Traversal::Traversal(const Query& query, std::span<const Range> keys, RowSource& source)
    : order_(key_order(query)), keys_(keys), source_(source), collector_(source.collector()) {
    Part& all = parts_.emplace_back(
        Part{.lookup = {.index = kByKey, .is_reversed = order_ == KeyOrder::kFalling},
             .is_by_key = true});
    for (const Range& range : keys) {
        all.lookup.ranges.push_back({.from = range.from, .to = range.to});
    }
    enter(0, 0);
    begin_slice();
}

Traversal::Traversal(const Query& query,
                     std::span<const Range> keys,
                     RowSource& source,
                     Plan plan,
                     std::span<const Bytes> extra_keys)
    : order_(key_order(query)),
      keys_(keys),
      source_(source),
      collector_(source.collector()),
      is_scan_(false),
      is_sorted_by_key_(order_ != KeyOrder::kNone && plan.is_sorted_by_key()),
      may_repeat_rows_(plan.may_repeat_rows()),
      has_one_lookup_(plan.lookups.size() == 1) {
    if (keys.empty()) {
        return;
    }
    const bool is_falling = order_ == KeyOrder::kFalling;
    parts_.reserve(plan.lookups.front().other_types.size() + plan.lookups.size() + 2);
    parts_.push_back({.lookup = {.index = kByKey, .is_reversed = is_falling}, .is_by_key = true});
    for (const Bytes& key : extra_keys) {
        parts_.back().lookup.ranges.push_back({.from = key, .to = key + '\0'});
    }
    add_other_types(plan);
    const std::vector<std::size_t> indexes = plan.indexes();
    // The lookup that fills the page comes first, so that the others can end at once.
    const auto start_of_lookup = [](const Lookup& lookup) {
        return lookup.ranges.empty() ? ByteView() : ByteView(lookup.ranges.front().from);
    };
    if (!has_one_lookup_) {
        std::ranges::sort(plan.lookups, {}, start_of_lookup);
    }
    if (plan.lookups.front().is_reversed) {
        std::ranges::reverse(plan.lookups);
    }
    for (Lookup& lookup : plan.lookups) {
        for (std::size_t i = 0; lookup.fixes_all_fields && i < lookup.ranges.size(); ++i) {
            limit_by_keys(lookup.ranges[i]);
        }
        parts_.push_back({.lookup = std::move(lookup)});
    }
    for (const std::size_t index : indexes) {
        const Bytes unindexed(1, kUnindexedVariant);
        EntryRange range{.from = unindexed, .to = prefix_end(unindexed), .key_offset = 1};
        limit_by_keys(range);
        parts_.push_back(
            {.lookup = {.index = index, .is_reversed = is_falling}, .is_by_key = true});
        parts_.back().lookup.ranges.push_back(std::move(range));
    }
    enter(0, 0);
}

void Traversal::add_other_types(Plan& plan) {
    for (Lookup& lookup : plan.lookups) {
        for (auto& [test, entries] : lookup.other_types) {
            const auto is_same = [&](const Part& other) {
                return other.failed != nullptr && other.lookup.index == lookup.index &&
                       other.lookup.ranges.front().from == entries.from;
            };
            if (has_one_lookup_ ||
                (parts_.size() < kOtherTypeRangesMax && std::ranges::none_of(parts_, is_same))) {
                parts_.push_back({.lookup = {.index = lookup.index}, .failed = test});
                parts_.back().lookup.ranges.push_back(
                    {.from = std::move(entries.from), .to = std::move(entries.to)});
            }
        }
    }
}

void Traversal::limit_by_keys(EntryRange& range) const {
    Bytes bound = range.from.substr(0, range.key_offset);
    put_string(bound, keys_.front().from);
    if (bound > range.from) {
        range.from = bound;
    }
    if (!keys_.back().to.empty()) {
        bound.resize(range.key_offset);
        put_string(bound, keys_.back().to);
        if (bound < range.to) {
            range.to = std::move(bound);
        }
    }
}

void Traversal::enter(std::size_t part_number, std::size_t range_count) {
    has_item_ = false;
    for (; part_number < parts_.size() && range_count == parts_[part_number].lookup.ranges.size();
         ++part_number) {
        range_count = 0;
    }
    place_.part = part_number;
    place_.range_count = range_count;
    if (!is_done()) {
        const auto& ranges = part().lookup.ranges;
        const bool is_reversed = part().lookup.is_reversed;
        range_ = &ranges[is_reversed ? ranges.size() - 1 - range_count : range_count];
        place_.bound = is_reversed ? range_->to : range_->from;
    }
}

bool Traversal::is_in_order() const {
    return is_sorted_by_key_ && part().failed == nullptr;
}

bool Traversal::is_beyond_page(ByteView key) {
    if (order_ == KeyOrder::kNone || !collector_.is_full()) {
        return false;
    }
    sort_key_.clear();
    put_string(sort_key_, key);
    invert(sort_key_, order_ == KeyOrder::kFalling ? 0 : sort_key_.size());
    return collector_.is_beyond(sort_key_);
}

bool Traversal::has_range_ended() {
    const Lookup& lookup = part().lookup;
    const ByteView at = item_.position;
    if (lookup.is_reversed ? at < range_->from : !range_->to.empty() && at >= range_->to) {
        return true;
    }
    return part().is_by_key ? is_beyond_page(item_.key)
                            : lookup.ordered_count > 0 && collector_.is_full() &&
                                  collector_.is_beyond(lookup.lowest_sort_key(*range_, at));
}

Status Traversal::run(std::uint64_t visited_max, const ShardSource& shard) {
    do {
        KVSTORE_TRY_OK(step());
    } while (has_item_ && progress_.visited < visited_max && !shard.is_slice_full());
    return {};
}

Status Traversal::step() {
    const Part& now = part();
    if (!has_item_) {
        has_item_ = source_.seek(now.lookup.index, place_.bound, now.lookup.is_reversed, &item_);
    } else if (now.failed != nullptr) {
        has_item_ = count_other_type() && source_.advance(&item_);
    } else {
        KVSTORE_TRY_OK(visit());
        has_item_ = source_.advance(&item_);
    }
    if (has_item_ && !has_range_ended()) {
        return {};
    }
    if (other_types_.count != 0) {
        collector_.skip_other_types(*now.failed, std::exchange(other_types_, {}));
    }
    enter(place_.part, place_.range_count + 1);
    return source_.status();
}

Status Traversal::visit() {
    ++progress_.visited;
    if (is_scan_ && order_ == KeyOrder::kNone) {
        return source_.add_row();
    }
    if (is_scan_) {
        const std::size_t bytes = collector_.bytes();
        Status added = source_.add_row();
        progress_.kept += collector_.bytes() > bytes ? 1U : 0U;
        return added;
    }
    const ByteView key = item_.key;
    if (!includes_key(keys_, key) || is_beyond_page(key) ||
        (!added_.empty() && added_.contains(Bytes(key)))) {
        ++progress_.skipped;
        return {};
    }
    progress_.distinct += order_ == KeyOrder::kNone || !collector_.is_full() ? 1U : 0U;
    progress_.in_order += is_in_order() ? 1U : 0U;
    const std::uint64_t read_count = collector_.counts().read;
    KVSTORE_TRY_OK(source_.add_row());
    // A row that is too new is not remembered, so is_ahead() can still ask for its older record.
    if (collector_.counts().read == read_count) {
        ++progress_.skipped;
    } else if (may_repeat_rows_ || part().lookup.index == kByKey) {
        added_.emplace(key);
        added_bytes_ += kSetNodeBytes + key.size();
    }
    return {};
}

bool Traversal::count_other_type() {
    ++progress_.visited;
    ++progress_.skipped;
    const bool is_last = ++other_type_count_ >= kOtherTypeEntriesMax ||
                         part().failed->test == Condition::Test::kIsNull;
    const bool is_wanted = includes_key(keys_, item_.key);
    progress_.distinct += is_wanted && has_one_lookup_ ? 1U : 0U;
    // The entries that are left may be of wanted keys, so the last one stands for them.
    if (is_wanted || (is_last && other_types_.count == 0)) {
        other_types_.add(item_.key);
    }
    return !is_last;
}

void Traversal::end_slice() {
    if (std::exchange(has_item_, false)) {
        place_.bound.assign(item_.position).append(part().lookup.is_reversed ? 1 : 0, '\0');
    }
}

bool Traversal::is_ahead(ByteView key, EntriesOfRow entries, bool from_start) const {
    const Place& place = from_start ? slice_began_ : place_;
    if (!includes_key(keys_, key) || added_.contains(Bytes(key))) {
        return false;
    }
    std::size_t index = kByKey;
    std::vector<Bytes> positions{Bytes(key)};
    for (std::size_t number = place.part; number < parts_.size(); ++number) {
        const Lookup& lookup = parts_[number].lookup;
        if (parts_[number].failed != nullptr) {
            continue;
        }
        if (lookup.index != index) {
            index = lookup.index;
            positions = entries(index);
        }
        for (const Bytes& at : positions) {
            const auto after = std::ranges::upper_bound(lookup.ranges, at, {}, &EntryRange::from);
            const auto count = static_cast<std::size_t>(after - lookup.ranges.begin());
            if (count == 0 || (!(after - 1)->to.empty() && at >= (after - 1)->to)) {
                continue;
            }
            const std::size_t before =
                lookup.is_reversed ? lookup.ranges.size() - count : count - 1;
            const bool is_left =
                lookup.is_reversed ? place.bound.empty() || at < place.bound : at >= place.bound;
            if (number > place.part || before > place.range_count ||
                (before == place.range_count && is_left)) {
                return true;
            }
        }
    }
    return false;
}

}  // namespace kvstore::query

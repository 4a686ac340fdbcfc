#include "query/reading/page_reader.h"

#include <algorithm>
#include <utility>

namespace kvstore::query {
namespace {

// An `or` over several indexes keeps the keys of its rows. A scan needs no such memory.
constexpr std::size_t kRememberedKeyBytesMax = 32U << 20U;

}  // namespace

PageReader::PageReader(const Query& query,
                       const PageRequest& page,
                       std::optional<Plan> plan,
                       const ReadOptions& options,
                       ShardSource& source)
    : query_(query),
      page_(page),
      is_in_key_order_(key_order(query) != KeyOrder::kNone),
      keys_(key_ranges(query, page.after, options.keys)),
      rows_max_(options.rows_max),
      source_(source),
      is_index_running_(plan.has_value()),
      is_scan_running_(!plan || !options.requires_index),
      can_scan_(is_scan_running_) {
    if (plan) {
        index_.emplace(
            query, keys_, source.rows(AccessPath::kIndex), *std::move(plan), options.extra_keys);
        is_scan_running_ = is_scan_running_ && !keys_.empty();
    } else {
        start(AccessPath::kScan);
    }
}

Traversal& PageReader::start(AccessPath path) {
    std::optional<Traversal>& own = path == AccessPath::kIndex ? index_ : scan_;
    return own ? *own : own.emplace(query_, keys_, source_.rows(path));
}

std::uint64_t PageReader::index_count() const {
    return index_ ? index_->collector().counts().read + index_->progress().skipped : 0;
}

std::uint64_t PageReader::scan_count() const {
    return scan_ ? scan_->collector().counts().read : 0;
}

// The keys that a scan would certainly read, to judge by the rows of the index alone.
std::uint64_t PageReader::proven_count() const {
    if (!index_) {
        return 0;
    }
    const Traversal::Progress& met = index_->progress();
    return is_in_key_order_ ? std::max(met.in_order, std::min(met.distinct, page_.rows_max + 1))
                            : met.distinct;
}

// How many entries the index may have visited by now.
std::uint64_t PageReader::index_allowance() const {
    const Traversal::Progress scanned = scan_ ? scan_->progress() : Traversal::Progress();
    if (!is_in_key_order_) {
        return std::max<std::uint64_t>(1, 2 * std::max(proven_count(), scanned.visited));
    }
    const std::uint64_t misses = scanned.visited - scanned.kept;
    std::uint64_t earned = 2 * misses;
    if (scan_ && scanned.kept > 0) {
        // An index with more entries than half the misses that the scan expects saves
        // little, and would be visited again for every page.
        const double filled = std::max(
            static_cast<double>(scanned.kept) / static_cast<double>(page_.rows_max + 1),
            static_cast<double>(scan_->collector().bytes()) / static_cast<double>(page_.bytes_max));
        earned = filled <= 0.25
                     ? earned
                     : static_cast<std::uint64_t>(static_cast<double>(misses) / filled / 2);
    }
    // A later page shows that many rows match, so there only a sorted index starts without a scan.
    const bool is_first = page_.after.empty();
    const std::uint64_t proven = is_first ? proven_count() : index_->progress().in_order;
    const bool may_prove_more = index_->is_in_order() || (is_first && proven <= page_.rows_max &&
                                                          !index_->collector().is_full());
    return std::max(earned, proven + (may_prove_more ? 1 : 0) + std::min(misses, earned));
}

std::uint64_t PageReader::visited_count() const {
    return (index_ ? index_->progress().visited : 0) + (scan_ ? scan_->progress().visited : 0);
}

std::pair<AccessPath, std::uint64_t> PageReader::next_path() const {
    // Near the limit, it is checked after every step.
    const std::uint64_t safe_max = visited_count() < rows_max_ / 2 ? rows_max_ / 2 : 0;
    if (!is_index_running_ || !is_scan_running_) {
        return {winner(), safe_max};
    }
    // A seek reads no key, and may show that the path has ended.
    if (index_->is_seeking()) {
        return {AccessPath::kIndex, 0};
    }
    if (scan_ && scan_->is_seeking()) {
        return {AccessPath::kScan, 0};
    }
    const std::uint64_t allowance = index_allowance();
    return index_->progress().visited < allowance
               ? std::pair(AccessPath::kIndex, std::min(allowance, safe_max))
               : std::pair(AccessPath::kScan, std::uint64_t{0});
}

Status PageReader::read_slice() {
    for (std::optional<Traversal>* const each : {&index_, &scan_}) {
        if (*each) {
            (*each)->begin_slice();
        }
    }
    while (!is_done() && !source_.is_slice_full()) {
        const auto [path, visited_max] = next_path();
        Traversal& next = start(path);
        if (const Status stepped = next.is_done() ? Status() : next.run(visited_max, source_);
            !stepped.ok()) {
            KVSTORE_TRY_OK(fail(path, stepped));
        } else if (next.is_done()) {
            (path == AccessPath::kIndex ? is_scan_running_ : is_index_running_) = false;
        } else if (is_scan_running_ && bytes() > kRememberedKeyBytesMax) {
            is_index_running_ = false;
            has_given_up_index_ = true;
        }
    }
    for (std::optional<Traversal>* const each : {&index_, &scan_}) {
        if (*each) {
            (*each)->end_slice();
        }
    }
    return {};
}

Status PageReader::fail(AccessPath path, const Status& error) {
    // A scan that cannot stop early would meet every row that the index has.
    if (error.code() != Code::kTooLarge || !is_index_running_ || !is_scan_running_ ||
        (path == AccessPath::kIndex && !is_in_key_order_)) {
        return error;
    }
    (path == AccessPath::kIndex ? is_index_running_ : is_scan_running_) = false;
    can_scan_ = is_scan_running_;
    has_given_up_index_ = !is_index_running_;
    return {};
}

bool PageReader::is_done() const {
    const std::optional<Traversal>& leading = is_index_running_ ? index_ : scan_;
    return (leading && leading->is_done()) || is_over_limit();
}

bool PageReader::is_over_limit() const {
    return visited_count() > rows_max_ && charged_count() > rows_max_;
}

std::uint64_t PageReader::extra_count() const {
    return winner() == AccessPath::kScan ? index_count()
                                         : scan_count() + index_->progress().skipped;
}

std::uint64_t PageReader::charged_count() const {
    if (!index_ || !can_scan_) {
        return index_ ? index_count() : scan_count();
    }
    const std::uint64_t by_scan = std::max(proven_count(), scan_count());
    const std::uint64_t by_index = std::max(index_count(), scan_ ? scan_->progress().kept : 0);
    return has_given_up_index_ ? by_scan : std::min(by_scan, by_index);
}

}  // namespace kvstore::query

#include "query/reading/shard_rounds.h"

#include <algorithm>
#include <cmath>
#include <optional>
#include <utility>

namespace kvstore::query {
namespace {

using QuestionKind = ShardRounds::Question::Kind;

constexpr std::size_t kRoundShardsMax = 16;
constexpr std::size_t kTrialShards = 6;  // those of the second and third round
constexpr std::uint64_t kTrialsOfAPage = 8;
constexpr std::uint64_t kTrialKeysMin = 8;
// A smaller page is not worth the risk of a second round.
constexpr std::uint64_t kSharedRowsMin = 64;

// The mean and three standard deviations, if the rows are spread at random.
std::uint64_t share_of(std::uint64_t rows, std::size_t shard_count) {
    const double mean = static_cast<double>(rows) / static_cast<double>(shard_count);
    return 1 + static_cast<std::uint64_t>(mean + (3 * std::sqrt(mean)));
}

}  // namespace

ShardRounds::ShardRounds(const Query& query,
                         const PageRequest& page,
                         const std::vector<Range>& shards,
                         const std::vector<Range>& keys,
                         PlanKind plan,
                         Collector& merger)
    : page_(page),
      merger_(merger),
      usual_{.rows_max = page.rows_max, .bytes_max = page.bytes_max},
      round_size_(key_order(query) == KeyOrder::kNone ? kRoundShardsMax : 1),
      is_by_key_(round_size_ == 1),
      may_try_(plan != PlanKind::kMayScan && is_by_key_ && page.after.empty()) {
    const KeyOrder order = key_order(query);
    for (std::size_t i = 0; i < shards.size(); ++i) {
        const Bytes& first = order == KeyOrder::kFalling ? shards[i].to : shards[i].from;
        if (overlaps(keys, shards[i])) {
            waiting_.push_back({.shard = i,
                                .lowest_sort_key = first.empty()
                                                       ? Bytes()
                                                       : lowest_sort_key_of_scan(query, first)});
        }
    }
    if (order == KeyOrder::kFalling) {
        std::ranges::reverse(waiting_);
    }
    if (order == KeyOrder::kNone && plan == PlanKind::kOrderedLookup && waiting_.size() > 1 &&
        page.rows_max >= kSharedRowsMin) {
        usual_ = {.kind = QuestionKind::kShare,
                  .rows_max = share_of(page.rows_max, waiting_.size()),
                  .bytes_max = page.bytes_max / waiting_.size() * 3 / 2};
    }
    ask_waiting();
}

void ShardRounds::ask_waiting() {
    const Question trial{.kind = QuestionKind::kTrial,
                         .rows_max = page_.rows_max,
                         .bytes_max = page_.bytes_max / kTrialsOfAPage,
                         .keys_max = kTrialKeysMin + (page_.rows_max / kTrialsOfAPage)};
    while (round_.empty() && next_ < waiting_.size()) {
        if (is_by_key_) {
            std::uint64_t found = 0;
            for (std::size_t i = 0; i < next_; ++i) {
                found += waiting_[i].row_count;
            }
            usual_.rows_max = found < page_.rows_max ? page_.rows_max - found : 1;
        }
        const std::size_t end = next_ + round_size_;
        const std::size_t trials_end = end + (std::exchange(may_try_, false) ? kTrialShards : 0);
        for (std::size_t i = next_; i < std::min(trials_end, waiting_.size()); ++i) {
            if (!waiting_[i].is_finished && !merger_.is_beyond(waiting_[i].lowest_sort_key)) {
                round_.emplace_back(i < end ? usual_ : trial).shard = waiting_[i].shard;
            }
        }
        next_ = end;
        round_size_ = std::min(2 * round_size_, kRoundShardsMax);
    }
}

Result<bool> ShardRounds::add(const Question& question, Partial partial, bool is_complete) {
    if (question.kind == QuestionKind::kTrial && (!is_complete || partial.end)) {
        discarded_count_ += partial.counts.read;
        return false;
    }
    if (is_by_key_) {
        Waiting& own = *std::ranges::find(waiting_, question.shard, &Waiting::shard);
        own.is_finished = true;
        own.row_count = partial.rows.size();
    }
    if (question.kind == QuestionKind::kShare && is_complete) {
        held_bytes_ += partial.bytes();
        shares_.push_back({.shard = question.shard, .partial = std::move(partial)});
    } else {
        KVSTORE_TRY_OK(merger_.merge(std::move(partial)));
    }
    return true;
}

Status ShardRounds::next_round() {
    round_.clear();
    ask_waiting();
    if (!round_.empty() || shares_.empty()) {
        return {};
    }
    if (again_count_ == 0) {
        KVSTORE_TRY_OK(merge_sufficient_shares());
    }
    return ask_again();
}

// The rows of all shares show where the page ends at the latest.
Status ShardRounds::merge_sufficient_shares() {
    std::vector<std::pair<ByteView, std::size_t>> rows;
    for (const Share& share : shares_) {
        for (const auto& [sort_key, json] : share.partial.rows) {
            rows.emplace_back(sort_key, sort_key.size() + json.size());
        }
    }
    std::ranges::sort(rows);
    std::optional<Bytes> end;
    for (std::size_t i = 0, bytes = 0; i < rows.size() && !end; ++i) {
        bytes += rows[i].second;
        if (i >= page_.rows_max || (i > 0 && bytes > page_.bytes_max)) {
            end = rows[i].first;
        }
    }
    for (Share& share : std::exchange(shares_, {})) {
        if (!share.partial.end || (end && *share.partial.end >= *end)) {
            KVSTORE_TRY_OK(merger_.merge(std::move(share.partial)));
        } else {
            shares_.push_back(std::move(share));
        }
    }
    std::ranges::sort(shares_, std::greater(), [](const Share& share) -> const auto& {
        return share.partial.end;
    });
    return {};
}

// The share that ends first comes first, since its shard may fill the page alone.
Status ShardRounds::ask_again() {
    again_count_ = std::clamp<std::size_t>(2 * again_count_, 1, kRoundShardsMax);
    for (; !shares_.empty() && round_.size() < again_count_; shares_.pop_back()) {
        Share& share = shares_.back();
        if (!share.partial.end || merger_.is_beyond(*share.partial.end)) {
            KVSTORE_TRY_OK(merger_.merge(std::move(share.partial)));
        } else {
            discarded_count_ += share.partial.counts.read;
            round_.push_back(
                {.shard = share.shard, .rows_max = page_.rows_max, .bytes_max = page_.bytes_max});
        }
    }
    return {};
}

}  // namespace kvstore::query

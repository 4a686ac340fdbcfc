// Which shards the asking node reads next for a page, and for how many rows.
//
// In the order of keys, the first shard may fill the page. So the rounds have 1, 2, 4, 8 and then 16
// shards, and ask only for the rows that the page still lacks. A selective lookup needs all shards,
// and would wait for every round. So its first round also tries the next shards, with limits that
// keep the cost of failed trials below one page.
//
// In the order of an index, each shard is asked for a little more than its share of a large page.
// A shard that has more rows for the page is read again, so its rows are still of one moment.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "query/collector.h"
#include "query/key_ranges.h"
#include "query/plan_kind.h"

namespace kvstore::query {

// Lifetime  Ends before its page and its merger.
class ShardRounds {
public:
    struct Question {
        enum class Kind : std::uint8_t {
            kPage,
            kShare,
            kTrial,  // only by the index, and at most `keys_max` keys
        };

        std::size_t shard = 0;
        Kind kind = Kind::kPage;
        std::uint64_t rows_max = 0;  // these two replace those of the PageRequest
        std::uint64_t bytes_max = 0;
        std::uint64_t keys_max = UINT64_MAX;
    };

    // `shards` are the rising ranges of all shards, and `keys` those of key_ranges().
    ShardRounds(const Query& query,
                const PageRequest& page,
                const std::vector<Range>& shards,
                const std::vector<Range>& keys,
                PlanKind plan,
                Collector& merger);

    // Empty: the merger has the page.
    [[nodiscard]] const std::vector<Question>& round() const { return round_; }
    // Takes the answer to a question of the round. `is_complete`: it did not stop at a limit of keys.
    // Returns: false: a trial has failed. Errors of both: those of Collector::merge().
    Result<bool> add(const Question& question, Partial partial, bool is_complete);
    // Requires: each question of the round has had its add().
    Status next_round();

    // Of the shards that may have rows.
    [[nodiscard]] std::size_t count() const { return waiting_.size(); }
    // Of the rows in answers that the merger did not get.
    [[nodiscard]] std::uint64_t discarded_count() const { return discarded_count_; }
    // The memory of the answers that it holds.
    [[nodiscard]] std::size_t bytes() const { return held_bytes_; }

private:
    struct Waiting {
        std::size_t shard = 0;
        Bytes lowest_sort_key{};
        bool is_finished = false;
        std::size_t row_count = 0;  // of its answer, in the order of keys
    };
    struct Share {
        std::size_t shard = 0;
        Partial partial{};
    };

    void ask_waiting();
    Status merge_sufficient_shares();
    Status ask_again();

    const PageRequest& page_;
    Collector& merger_;
    Question usual_;                // for a shard that is asked for the first time
    std::vector<Waiting> waiting_;  // in the order of reading
    std::size_t next_ = 0;
    std::size_t round_size_;
    const bool is_by_key_;
    bool may_try_;
    std::vector<Question> round_;

    std::vector<Share> shares_;    // not merged yet
    std::size_t again_count_ = 0;  // of shards in the last round that asked again
    std::size_t held_bytes_ = 0;
    std::uint64_t discarded_count_ = 0;
};

}  // namespace kvstore::query

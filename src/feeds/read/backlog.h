// Finds out how far a feed is behind.
#pragma once

#include <cstdint>
#include <memory>

#include "env/worker.h"
#include "feeds/base/records.h"
#include "feeds/read/reader.h"

namespace kvstore::feeds {

// Looks for the first change after a feed's stored position. While there is none, it costs nothing
// and moves along with the shards.
//
// Lifetime  Ends before its Kv and its signal.
class Backlog {
public:
    // `signal` is notified when look() may find more.
    Backlog(kv::Kv& kv, const FeedRecord& feed, env::Signal& signal)
        : kv_(kv), feed_(feed), signal_(signal) {}

    // Suspends: until it has found a change, or has seen all that were acknowledged before its first
    //           call and has nothing more at hand.
    // Errors:   those of Reader::next(), except that history on a silent replica counts as a change.
    async::Task<Status> look(const env::Worker* stop);

    // The date of that change; 0: there is none so far.
    [[nodiscard]] std::uint64_t oldest_ms() const { return oldest_ms_; }
    // Whether apply_to() would change the lag or the state. `looked` is the result of look().
    [[nodiscard]] bool has_news(const FeedRecord& feed, const Status& looked) const;
    // Stores what look() has found. A feed that has nothing to read moves forward if `advances`, so
    // that it holds no history. Returns: whether it has moved the feed.
    bool apply_to(FeedRecord& feed, const Status& looked, bool advances);

private:
    async::Task<Status> find_oldest(const env::Worker* stop);
    [[nodiscard]] std::uint64_t undated_change_ms() const;
    [[nodiscard]] Status find_loss(const FeedRecord& feed, const Status& looked) const;

    kv::Kv& kv_;
    FeedRecord feed_;
    std::string advanced_;  // the position that apply_to() gave last, which may not be stored
    env::Signal& signal_;
    std::unique_ptr<Reader> reader_;  // null before the first look, and once a change is found
    bool has_caught_up_ = false;
    bool is_reading_ = false;
    std::uint64_t oldest_ms_ = 0;
};

}  // namespace kvstore::feeds

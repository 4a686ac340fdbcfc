#include "feeds/deliver/feed_keeper.h"

#include <map>
#include <memory>
#include <utility>

#include "base/log.h"
#include "feeds/read/backlog.h"

namespace kvstore::feeds {
namespace {

constexpr Duration kKeeperInterval = std::chrono::seconds(2);
constexpr Duration kAdvanceInterval = std::chrono::minutes(1);
// A feed that does not move is looked at again, since its history may be gone by now.
constexpr Duration kRecheckInterval = std::chrono::seconds(20);

// Follows one feed from one position.
struct Follower {
    Follower(kv::Kv& kv, const FeedRecord& feed)
        : position(feed.position), signal(kv.env()), backlog(kv, feed, signal), stop(kv.env()) {}

    std::string position;  // at which the backlog is valid
    env::Signal signal;
    Backlog backlog;
    env::Worker stop;
    Status looked;
    bool has_looked = false;
    std::optional<MonotonicTime> ended_at;
};

async::Task<void> follow(env::Env* env, std::shared_ptr<Follower> follower) {
    const env::Worker::StopListener listener(follower->stop,
                                             [&follower] { follower->signal.notify(); });
    while (!follower->stop.is_stopping()) {
        follower->looked = co_await follower->backlog.look(&follower->stop);
        follower->has_looked = true;
        if (!follower->looked.ok() || follower->backlog.oldest_ms() != 0) {
            break;
        }
        co_await follower->signal.wait(kRecheckInterval);
        co_await async::next_turn(env->scheduler);
    }
    follower->ended_at = env->clock.now();
}

bool would_change(Follower& follower, FeedRecord feed, bool advances) {
    const Bytes before = encode_fields(feed);
    if (follower.has_looked && !feed.is_lost()) {
        follower.backlog.apply_to(feed, follower.looked, advances);
    }
    return encode_fields(feed) != before;
}

class FeedKeeper {
public:
    explicit FeedKeeper(Shared& shared) : shared_(shared), gate_(shared.env().scheduler) {}

    async::Task<void> run(env::Worker* stop) {
        env::Clock& clock = shared_.env().clock;
        MonotonicTime advance_at = clock.now() + kAdvanceInterval;
        for (bool goes_on = true; goes_on;) {
            follow_feeds();
            goes_on = co_await stop->sleep(kKeeperInterval / 4);
            const bool advances = clock.now() >= advance_at;
            advance_at = advances ? clock.now() + kAdvanceInterval : advance_at;
            if (goes_on && (advances || has_news())) {
                metadata::Edit edit = [this, advances](metadata::Transaction& rows) {
                    store(rows, advances);
                    return Status();
                };
                static_cast<void>(co_await shared_.rows.change(std::move(edit)));
            }
            goes_on = co_await stop->sleep(kKeeperInterval * 3 / 4);
        }
        for (const auto& [name, follower] : followers_) {
            follower->stop.request_stop();
        }
        co_await gate_.close();
    }

private:
    [[nodiscard]] bool is_outdated(const Follower& follower, const FeedRecord& feed) const {
        const Duration pause = follower.looked.ok() ? kRecheckInterval : Duration();
        return feed.is_lost() || follower.position != feed.position ||
               (follower.ended_at && shared_.env().clock.now() >= *follower.ended_at + pause);
    }

    void follow_feeds() {
        if (const auto version = shared_.kv.view()->rows.version; version != version_) {
            version_ = version;
            feeds_ = shared_.rows.known().load_all<FeedRecord>();
        }
        std::map<std::string, std::shared_ptr<Follower>> kept;
        for (const FeedRecord& feed : feeds_) {
            const auto old = followers_.find(feed.name);
            if (old != followers_.end() && !is_outdated(*old->second, feed)) {
                kept.insert(followers_.extract(old));
            } else if (!feed.is_lost()) {
                kept[feed.name] = std::make_shared<Follower>(shared_.kv, feed);
                gate_.spawn(follow(&shared_.env(), kept[feed.name]));
            }
        }
        for (const auto& [name, follower] : std::exchange(followers_, std::move(kept))) {
            follower->stop.request_stop();
        }
    }

    [[nodiscard]] bool has_news() const {
        return std::ranges::any_of(feeds_, [this](const FeedRecord& feed) {
            const auto follower = followers_.find(feed.name);
            return follower != followers_.end() && follower->second->has_looked &&
                   follower->second->backlog.has_news(feed, follower->second->looked);
        });
    }

    void store(metadata::Transaction& rows, bool advances) {
        // Feeds that stay as they are must not become conditions, or each reader would conflict.
        const metadata::Transaction trial(rows.rows());
        for (const auto& [name, follower] : followers_) {
            Result<FeedRecord> feed = trial.load<FeedRecord>(name);
            if (!feed.ok() || !would_change(*follower, *feed, advances)) {
                continue;
            }
            feed = rows.load<FeedRecord>(name);
            if (!feed.ok() || feed->is_lost()) {
                continue;
            }
            if (follower->backlog.apply_to(*feed, follower->looked, advances)) {
                follower->position = feed->position;
            }
            if (feed->is_lost() && !feed->is_of_link()) {
                log_warning("a feed is lost", {{"feed", name}, {"reason", feed->lost.message()}});
            }
            rows.store(*feed);
        }
    }

    Shared& shared_;
    async::Gate gate_;
    MapVersion version_;  // of `feeds_`
    std::vector<FeedRecord> feeds_;
    std::map<std::string, std::shared_ptr<Follower>> followers_;
};

}  // namespace

async::Task<void> keep_feeds(Shared* shared, env::Worker* stop) {
    FeedKeeper keeper(*shared);
    co_await keeper.run(stop);
}

}  // namespace kvstore::feeds

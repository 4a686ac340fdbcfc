#include "frontend/resp/internal/feed.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "base/log.h"

namespace kvstore::resp {
namespace {

// Of one attempt to open a watch. A server that stops waits for it.
constexpr Duration kAttemptTimeout = std::chrono::seconds(3);
// Between attempts, and between looks for a keyspace that does not exist.
constexpr Duration kAttemptPause = std::chrono::milliseconds(100);
// About a millisecond. Then sockets are served, so that a long transaction does not pile up there.
constexpr std::size_t kWorkPerTurn = 8192;
// A revision that changes no key does not wake the watch, so goals are also checked by a timer.
constexpr Duration kGoalCheckInterval = std::chrono::milliseconds(5);

kv::Position start_of(const kv::Keyspace& keyspace, const kv::Options& options) {
    kv::Position start = kv::Position::in(keyspace, options);
    for (const kv::ShardHandle& shard : keyspace.all_shards()) {
        if (shard->resharding().parents.empty()) {
            start.places.push_back({.shard = shard->id(), .revision = Revision()});
        }
    }
    return start;
}

bool has_passed(const kv::Position& position,
                const kv::Keyspace& keyspace,
                const kv::SessionToken& seen) {
    const auto is_behind = [&seen](const kv::Position::Place& place) {
        return place.revision < seen.seen(place.shard);
    };
    // After a split or merge, the watch may still be reading the shard's parent.
    const auto is_not_entered = [&](const kv::ShardHandle& shard) {
        return seen.seen(shard->id()) != Revision() &&
               std::ranges::count(position.places, shard->id(), &kv::Position::Place::shard) == 0;
    };
    return std::ranges::none_of(position.places, is_behind) &&
           std::ranges::none_of(keyspace.shards(), is_not_entered);
}

}  // namespace

Feed::Feed(access::Access& access, unsigned database, Listener& listener)
    : access_(access),
      database_(database),
      name_(access.database_name(database)),
      listener_(listener),
      wake_(access.env().scheduler),
      attempted_(access.env().scheduler),
      timer_(access.env().clock) {}

async::Task<void> Feed::run(std::shared_ptr<Feed> feed) {
    while (!feed->has_ended_) {
        feed->failure_ = co_await feed->open();
        feed->has_begun_ = feed->has_begun_ || feed->failure_.ok();
        feed->tell_waiters();
        if (feed->watch_ != nullptr) {
            feed->tell_following();
            feed->failure_ = co_await feed->take_changes();
            feed->position_ = feed->watch_->position();
            feed->watch_.reset();
            feed->tell_following();
            for (Goal* const goal : std::exchange(feed->goals_, {})) {
                goal->is_reached.set(/*value=*/true);
            }
        }
        if (!feed->has_ended_) {
            feed->wake_.reset();
            feed->timer_.start(feed->access_.env().clock.now() + kAttemptPause,
                               [wake = &feed->wake_] { wake->set(); });
            feed->note_failure();
            co_await feed->wake_;
        }
    }
    feed->timer_.cancel();
}

void Feed::follow_number() {
    if (std::string name = access_.database_name(database_); name != name_) {
        name_ = std::move(name);
        has_other_name_ = true;
        wake_.set();
    }
}

void Feed::end() {
    has_ended_ = true;
    wake_.set();
    tell_waiters();
}

async::Task<Status> Feed::wait_until_begun(std::shared_ptr<Feed> feed, MonotonicTime give_up_at) {
    while (!feed->has_begun_ && !feed->has_ended_) {
        co_await feed->attempted_;
        const bool is_final = feed->failure_.code() == Code::kUnimplemented ||
                              feed->access_.env().clock.now() >= give_up_at;
        if (!feed->has_begun_ && is_final) {
            co_return feed->failure_;
        }
    }
    co_return Status();
}

async::Task<bool> Feed::catch_up(std::shared_ptr<Feed> feed,
                                 const kv::SessionToken* seen,
                                 MonotonicTime deadline) {
    if (!feed->is_following()) {
        co_return true;
    }
    Goal goal{.seen = seen,
              .deadline = deadline,
              .is_reached = async::OneShot<bool>(feed->access_.env().scheduler)};
    feed->goals_.push_back(&goal);
    feed->wake_.set();
    co_return co_await goal.is_reached;
}

void Feed::check_goals() {
    if (goals_.empty()) {
        return;
    }
    const kv::Position position = watch_->position();
    const MonotonicTime now = access_.env().clock.now();
    for (Goal* const goal : std::exchange(goals_, {})) {
        const bool is_reached = has_passed(position, *keyspace_, *goal->seen);
        if (is_reached || now >= goal->deadline) {
            goal->is_reached.set(is_reached);
        } else {
            goals_.push_back(goal);
        }
    }
    if (goals_.empty()) {
        timer_.cancel();
    } else {
        timer_.start(now + kGoalCheckInterval, [this] { wake_.set(); });
    }
}

void Feed::tell_waiters() {
    attempted_.set();
    attempted_.reset();
}

void Feed::tell_following() {
    if (!has_ended_) {
        listener_.on_following(database_, is_following());
    }
}

async::Task<Status> Feed::open() {
    kv::CallContext context = access::relay_context();
    context.deadline.at = access_.env().clock.now() + kAttemptTimeout;
    // The earlier changes of that keyspace are not events of this database.
    if (std::exchange(has_other_name_, false)) {
        has_begun_ = false;
        position_.reset();
    }
    keyspace_ = access_.find_keyspace(name_);
    if (keyspace_ == nullptr && !has_begun_) {
        // A keyspace that appears later counts as new, so an old one must be known now.
        auto newest = co_await access_.find_newest_keyspace(context, name_);
        if (!newest.ok()) {
            co_return newest.status().code() == Code::kNotFound ? Status() : newest.status();
        }
        keyspace_ = *std::move(newest);
    }
    if (keyspace_ == nullptr) {
        co_return Status();
    }
    const ShardId id = keyspace_->info().shard;
    if (keyspace_->info().options.history == Duration::zero()) {
        if (std::exchange(without_history_, id) != id) {
            log_warning("a keyspace keeps no history, so Redis subscribers get no events from it",
                        {{"keyspace", name_}});
        }
        position_.reset();
        co_return Status();
    }
    const bool is_followed = position_ && position_->keyspace == id;
    if (!is_followed) {
        const bool is_new = has_begun_ && id != without_history_;
        position_ = is_new ? std::optional(start_of(*keyspace_, access_.options())) : std::nullopt;
    }
    kv::WatchRequest request;
    request.position = position_;
    request.needs_strings = false;
    Callback<void()> on_ready = [this] {
        wake_.set();
    };
    auto opened =
        co_await access_.open_watch(context, keyspace_, std::move(request), std::move(on_ready));
    KVSTORE_CO_TRY_OK(opened.status());
    watch_ = *std::move(opened);
    co_return Status();
}

async::Task<Status> Feed::take_changes() {
    kv::WatchBatch batch;
    std::span<const kv::WatchEvent> rest;
    std::size_t work = 0;
    bool is_check_due = false;  // a feed that is never idle checks its goals once in each turn
    while (!has_ended_ && !has_other_name_) {
        if (work >= kWorkPerTurn) {
            work = 0;
            is_check_due = true;
            co_await async::next_turn(access_.env().scheduler);
        } else if (!rest.empty()) {
            const Listener::Progress progress = listener_.on_events(database_, rest);
            rest = rest.subspan(progress.events);
            work += progress.work;
        } else if (std::exchange(is_check_due, false)) {
            check_goals();
        } else {
            wake_.reset();
            KVSTORE_CO_TRY(const bool has_batch, watch_->take(batch));
            if (has_batch) {
                rest = batch.events;
                ++work;
            } else {
                batch.clear();
                check_goals();
                co_await wake_;
                work = kWorkPerTurn;  // the watch is to be asked in a later turn
            }
        }
    }
    co_return Status();
}

void Feed::note_failure() {
    const bool is_lost =
        failure_.code() == Code::kCompacted || failure_.code() == Code::kFutureRevision;
    if (is_lost && position_ && !keyspace_->is_dropped()) {
        position_.reset();
        has_begun_ = false;
        listener_.on_gap(database_);
    }
}

}  // namespace kvstore::resp

#include "feeds/read/backlog.h"

#include <algorithm>

#include "base/parse.h"
#include "base/reason.h"
#include "feeds/base/shared.h"
#include "feeds/planted_bugs.h"

namespace kvstore::feeds {

async::Task<Status> Backlog::look(const env::Worker* stop) {
    Status found = co_await find_oldest(stop);
    if (found.reason() != Reason::kReplicaSilent || found.code() != Code::kUnavailable) {
        co_return found;
    }
    // The feed waits for that replica, but only until its hold is used up.
    oldest_ms_ = undated_change_ms();
    reader_.reset();
    co_return Status();
}

// For a change whose date cannot be read. It counts from the first look that found it.
std::uint64_t Backlog::undated_change_ms() const {
    return std::max<std::uint64_t>(feed_.oldest_ms != 0 ? feed_.oldest_ms : kv_.now_ms(), 1);
}

async::Task<Status> Backlog::find_oldest(const env::Worker* stop) {
    if (reader_ == nullptr && oldest_ms_ == 0) {
        KVSTORE_CO_TRY(const FeedPosition position, FeedPosition::parse(feed_.position));
        FeedDefinition plain = feed_.definition;
        plain.has_whole_collections = false;
        plain.hold = Duration::max();
        Callback<void()> on_ready = [this] {
            signal_.notify();
        };
        // Any name makes it read as a link does, which also gets tombstones.
        auto reader = std::make_unique<Reader>(
            kv_, std::move(plain), position, feed_.is_of_link() ? "-" : "", std::move(on_ready));
        KVSTORE_CO_TRY_OK(co_await reader->start());
        if (position.copy_from) {
            oldest_ms_ = std::max<std::uint64_t>(position.copy_began_ms, 1);
            co_return Status();
        }
        reader_ = std::move(reader);
    }
    while (reader_ != nullptr && !stop->is_stopping()) {
        Delivery delivery;
        is_reading_ = true;
        const DeliverySize one{.events = 1};
        KVSTORE_CO_TRY(const bool has_read, co_await reader_->next(&delivery, one));
        const FeedPosition position = reader_->position();
        const std::vector<Difference>& differences = position.differences;
        if (!delivery.events.empty() || !differences.empty()) {
            const bool is_known = differences.empty() || differences.front().version != 0;
            const std::uint64_t age_ms =
                differences.empty()
                    ? kv_.age_ms(*reader_->keyspace(),
                                 delivery.events.front().key,
                                 Version(delivery.events.front().record.version.raw() -
                                         position.version_shift))
                    : kv_.age_ms(*reader_->keyspace(),
                                 differences.front().from,
                                 Version(differences.front().version));
            // The history does not have the time of a very large command.
            oldest_ms_ =
                is_known ? std::max<std::uint64_t>(kv_.now_ms() - std::min(age_ms, kv_.now_ms()), 1)
                         : undated_change_ms();
            reader_.reset();
            break;
        }
        is_reading_ = false;
        has_caught_up_ = has_caught_up_ || delivery.has_caught_up;
        if (has_read) {
            co_await async::next_turn(kv_.env().scheduler);
        } else if (has_caught_up_) {
            break;
        } else {
            co_await signal_.wait(std::chrono::seconds(1));
            co_await async::next_turn(kv_.env().scheduler);
        }
    }
    co_return Status();
}

Status Backlog::find_loss(const FeedRecord& feed, const Status& looked) const {
    if (looked.code() == Code::kCompacted) {
        return looked;
    }
    const std::chrono::milliseconds age(std::max(kv_.now_ms(), oldest_ms_) - oldest_ms_);
    if (oldest_ms_ == 0 || age <= feed.definition.hold || planted_bug(bugs::kLinkSkipsRejoin)) {
        return {};
    }
    return {Code::kCompacted,
            "its oldest unread change is older than its hold of " +
                format_duration(feed.definition.hold)};
}

bool Backlog::has_news(const FeedRecord& feed, const Status& looked) const {
    // Each look finds a slightly different date for the same change.
    constexpr std::uint64_t kNoiseMs = 500;
    const bool is_certain = looked.ok() && (oldest_ms_ != 0 || has_caught_up_);
    const auto [earlier, later] = std::minmax(feed.oldest_ms, oldest_ms_);
    return !find_loss(feed, looked).ok() || (is_certain && later - earlier > kNoiseMs);
}

bool Backlog::apply_to(FeedRecord& feed, const Status& looked, bool advances) {
    if (feed.is_lost() || feed.generation != feed_.generation) {
        return false;
    }
    // A busy feed has always moved meanwhile. It is then no further behind than it was.
    const bool has_moved = feed.position != feed_.position && feed.position != advanced_;
    if (const Status loss = find_loss(feed, looked); !loss.ok()) {
        if (!has_moved) {
            feed.lose(loss);
        }
        return false;
    }
    if (has_news(feed, looked)) {
        feed.oldest_ms = oldest_ms_;
    }
    if (!advances || has_moved || !looked.ok() || reader_ == nullptr || is_reading_) {
        return false;
    }
    feed_.position = feed.position;
    feed.move_to(reader_->position());
    advanced_ = feed.position;
    return true;
}

}  // namespace kvstore::feeds

#include "frontend/resp/internal/messages/delivery.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "frontend/resp/internal/session.h"
#include "redis/channel_permissions.h"
#include "redis/text/glob.h"

namespace kvstore::resp {
namespace {

// About a millisecond.
constexpr std::size_t kDeliveryWorkMax = 8192;

// The worst case, since each byte of the channel may restart the pattern.
std::size_t work_of_match(ByteView pattern, ByteView channel) {
    constexpr std::size_t kStepsPerWork = 128;
    const std::size_t restarts = channel.size() * std::min(pattern.size(), channel.size());
    return 1 + ((pattern.size() + restarts) / kStepsPerWork);
}

std::size_t work_of_copy(std::size_t bytes) {
    constexpr std::size_t kCopiedBytesPerWork = 256;
    return 1 + (bytes / kCopiedBytesPerWork);
}

}  // namespace

Delivery::Delivery(access::Access& access,
                   const Notifications& subscriptions,
                   metrics::Registry& registry)
    : access_(access),
      subscriptions_(subscriptions),
      turn_(access.env().scheduler, 1),
      delivered_total_(
          registry.add_counter("kvstore_resp_messages_delivered_total",
                               "Published Redis messages sent to subscribers of this node.")) {}

async::Task<Bytes> Delivery::deliver(ByteView batch) {
    co_await turn_.acquire();
    const std::vector<Message> messages = decode_messages(batch).value_or(std::vector<Message>());
    std::vector<std::uint64_t> counts;
    counts.reserve(messages.size());
    for (const Message& message : messages) {
        Progress progress;
        for (bool is_done = false; !is_done;) {
            is_done = advance(message, progress);
            if (work_ >= kDeliveryWorkMax) {
                work_ = 0;
                co_await async::next_turn(access_.env().scheduler);
            }
        }
        counts.push_back(progress.receivers);
        delivered_total_.add(progress.receivers);
    }
    turn_.release();
    co_return encode_receiver_counts(counts);
}

bool Delivery::advance(const Message& message, Progress& progress) {
    if (!progress.pattern) {
        ++work_;
        const Notifications::Index& channels = subscriptions_.index(message.topic());
        const auto entry = channels.find(message.channel);
        if (entry != channels.end() && !send_to_all(*entry, message, progress)) {
            return false;
        }
        progress.pattern.emplace();
        progress.session_id = 0;
    }
    if (message.is_sharded) {
        return true;
    }
    const Notifications::Index& patterns = subscriptions_.index(Topic::kPattern);
    auto entry = patterns.lower_bound(*progress.pattern);
    if (entry != patterns.end() && entry->first != *progress.pattern) {
        progress.session_id = 0;
    }
    while (entry != patterns.end()) {
        work_ += work_of_match(entry->first, message.channel);
        const bool is_done = !redis::glob_matches(entry->first, message.channel) ||
                             send_to_all(*entry, message, progress);
        if (is_done && ++entry == patterns.end()) {
            break;
        }
        if (work_ >= kDeliveryWorkMax) {
            progress.pattern = entry->first;
            return false;
        }
    }
    return true;
}

// A session that a message disconnects leaves the index later, in on_closed().
bool Delivery::send_to_all(const Entry& entry, const Message& message, Progress& progress) {
    const auto& [name, sessions] = entry;
    const auto pattern = progress.pattern ? std::optional<ByteView>(name) : std::nullopt;
    auto next = sessions.lower_bound(std::exchange(progress.session_id, 0));
    while (next != sessions.end()) {
        progress.receivers += send(*next->second, message, pattern) ? 1U : 0U;
        if (++next != sessions.end() && work_ >= kDeliveryWorkMax) {
            progress.session_id = next->first;
            return false;
        }
    }
    return true;
}

bool Delivery::send(Session& session,
                    const Message& message,
                    const std::optional<ByteView>& pattern) {
    ++work_;
    if (session.is_closing()) {
        return false;
    }
    Subscriber& subscriber = session.subscriber();
    if (access_.is_guarded()) {
        const redis::ChannelPatterns permitted =
            redis::find_channel_patterns(access_, session.reads(), security::Verb::kSubscribe);
        for (const Bytes& each : permitted) {
            work_ += work_of_match(each, message.channel);
        }
        if (!redis::matches_channel(permitted, message.channel)) {
            subscriber.close_if_logged_out();
            return false;
        }
    }
    work_ +=
        work_of_copy(pattern.value_or("").size() + message.channel.size() + message.text.size());
    if (pattern) {
        subscriber.send({"pmessage", *pattern, message.channel, message.text});
    } else {
        const ByteView kind = message.is_sharded ? "smessage" : "message";
        subscriber.send({kind, message.channel, message.text});
    }
    return true;
}

std::size_t Delivery::count_receivers(bool is_sharded, ByteView channel) const {
    const Message message{.is_sharded = is_sharded, .channel = channel, .text = {}};
    if (!check_message(message).ok()) {
        return 0;
    }
    const Notifications::Index& channels = subscriptions_.index(message.topic());
    const auto entry = channels.find(channel);
    std::size_t count = entry != channels.end() ? entry->second.size() : 0;
    std::size_t work = 0;
    for (const auto& [pattern, sessions] : subscriptions_.index(Topic::kPattern)) {
        if (is_sharded || work >= kDeliveryWorkMax) {
            break;
        }
        work += work_of_match(pattern, channel);
        count += redis::glob_matches(pattern, channel) ? sessions.size() : 0;
    }
    return count;
}

Bytes Delivery::answer_query(ByteView request, Asker asker) const {
    using Kind = SubscriptionQuery::Kind;
    const std::optional<SubscriptionQuery> query = decode_subscription_query(request);
    Bytes response;
    if (!query) {
        return response;
    }
    const auto report = [&response, asker](const Entry& entry) {
        if (asker == Asker::kThisNode || !is_keyspace_channel(entry.first)) {
            append_subscriber_count(response, {.name = entry.first, .count = entry.second.size()});
        }
    };
    const Notifications::Index& index = subscriptions_.index(query->topic);
    if (query->kind == Kind::kNamed) {
        for (const ByteView name : query->words) {
            if (const auto entry = index.find(name); entry != index.end()) {
                report(*entry);
            }
        }
        return response;
    }
    for (const Entry& entry : index) {
        if (query->kind == Kind::kAll || redis::glob_matches(query->words.front(), entry.first)) {
            report(entry);
        }
    }
    return response;
}

}  // namespace kvstore::resp

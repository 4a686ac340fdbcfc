#include "frontend/resp/internal/subscriber.h"

#include <chrono>

#include "base/assert.h"
#include "base/log.h"
#include "frontend/resp/internal/authorization.h"
#include "frontend/resp/internal/hub.h"
#include "frontend/resp/internal/session.h"

namespace kvstore::resp {

void Subscriber::add(Topic topic, ByteView name) {
    const bool is_new = names_[static_cast<std::size_t>(topic)].emplace(name).second;
    KVSTORE_ASSERT(is_new);
    byte_count_ += bytes_of(name);
    session_.note_mode();
}

void Subscriber::remove(Topic topic, ByteView name) {
    Names& own = names_[static_cast<std::size_t>(topic)];
    const auto subscribed = own.find(name);
    KVSTORE_ASSERT(subscribed != own.end());
    byte_count_ -= bytes_of(name);
    own.erase(subscribed);  // last, since `name` may view it
    session_.note_mode();
}

void Subscriber::deliver(std::string_view keyspace,
                         ByteView key,
                         std::initializer_list<ByteView> words) {
    if (session_.is_closing()) {
        return;
    }
    access::Access& access = session_.hub().access();
    if (access.is_guarded() &&
        !access.authorizer().may(session_.reads(), security::Verb::kList, keyspace, key)) {
        close_if_logged_out();
        return;
    }
    send(words);
}

// While no handler runs, the output ends with a whole reply, so a message need not wait for slots.
void Subscriber::send(std::initializer_list<ByteView> words) {
    env::Connection& connection = session_.connection();
    const std::size_t before = connection.output_size();
    ReplyWriter message = session_.writer(connection.output());
    message.push(words.size());
    for (const ByteView word : words) {
        message.bulk(word);
    }
    note_sent(before);
}

void Subscriber::note_sent(std::size_t size_before) {
    env::Connection& connection = session_.connection();
    session_.hub().count_output(connection.output_size() - size_before);
    connection.flush_later();
    if (exceeds_output_limits()) {
        log_warning("a subscriber is not reading its messages; the connection is closed",
                    {{"client", session_.describe()}, {"waiting_bytes", connection.output_size()}});
        session_.close_now();
        return;
    }
    session_.note_growth(connection.output_size() - size_before);
}

void Subscriber::close_if_logged_out() {
    if (session_.is_closing()) {
        return;
    }
    constexpr std::array<std::string_view, kTopics.size()> kCommands{
        "subscribe", "psubscribe", "ssubscribe"};
    Status why = check_login(session_);
    for (std::size_t topic = 0; topic < kTopics.size() && why.ok(); ++topic) {
        why = names_[topic].empty() ? Status() : check_may_continue(session_, kCommands[topic]);
    }
    if (!why.ok()) {
        session_.send_error(redis::error_text(why));
        session_.close_after_replies();
    }
}

bool Subscriber::exceeds_output_limits() {
    const SubscriberLimits& limits = session_.hub().configuration().subscriber_limits();
    const std::size_t waiting = session_.connection().output_size();
    std::optional<MonotonicTime>& since = above_soft_limit_since_;
    if (limits.hard_bytes != 0 && waiting > limits.hard_bytes) {
        return true;
    }
    if (limits.soft_bytes == 0 || waiting <= limits.soft_bytes) {
        since.reset();
        return false;
    }
    const MonotonicTime now = session_.hub().env().clock.now();
    since = since.value_or(now);
    const auto seconds = std::chrono::floor<std::chrono::seconds>(now - *since).count();
    return static_cast<std::uint64_t>(seconds) > limits.soft_seconds;
}

}  // namespace kvstore::resp

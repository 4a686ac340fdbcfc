// One connection as a subscriber: its channels and patterns, and the delivery of its messages.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <initializer_list>
#include <optional>
#include <set>
#include <string_view>

#include "base/bytes.h"
#include "base/time.h"

namespace kvstore::resp {

class Session;

// The numbers are sent to other nodes.
enum class Topic : std::uint8_t { kChannel = 0, kPattern = 1, kShardChannel = 2 };
inline constexpr std::array kTopics{Topic::kChannel, Topic::kPattern, Topic::kShardChannel};

// Lifetime  Owned by a session.
// Runs on   One core.
class Subscriber {
public:
    using Names = std::set<Bytes, std::less<>>;

    // The memory of one subscription, here and in the index of the core.
    [[nodiscard]] static std::size_t bytes_of(ByteView name) {
        constexpr std::size_t kNodesBytes = 256;
        return (2 * name.size()) + kNodesBytes;
    }

    explicit Subscriber(Session& session) : session_(session) {}

    [[nodiscard]] const Names& names(Topic topic) const {
        return names_[static_cast<std::size_t>(topic)];
    }
    [[nodiscard]] std::size_t count() const {
        return shown_count(Topic::kChannel) + shown_count(Topic::kShardChannel);
    }
    // The number in a confirmation: channels and patterns together, or the shard channels.
    [[nodiscard]] std::size_t shown_count(Topic topic) const {
        return topic == Topic::kShardChannel
                   ? names(topic).size()
                   : names(Topic::kChannel).size() + names(Topic::kPattern).size();
    }
    [[nodiscard]] std::size_t byte_count() const { return byte_count_; }
    // For Notifications, which keeps its index in step. Requires: the name is new, or is present.
    void add(Topic topic, ByteView name);
    void remove(Topic topic, ByteView name);

    // Sends a message. May disconnect the client, or evict any connection.
    // Requires: no handler of this core is running, and the session is not closing.
    void send(std::initializer_list<ByteView> words);
    // Does the rest of send() for a message that the caller has written behind `size_before` bytes
    // of output.
    void note_sent(std::size_t size_before);
    // Calls send() for a message about `key`, if the client may list that key.
    void deliver(std::string_view keyspace, ByteView key, std::initializer_list<ByteView> words);
    // Sends the error and closes the connection if its login is no longer valid, or if its
    // command rules no longer allow one of its subscriptions.
    void close_if_logged_out();
    void on_output_drained() { above_soft_limit_since_.reset(); }

private:
    bool exceeds_output_limits();

    Session& session_;
    std::array<Names, kTopics.size()> names_;  // by topic
    std::size_t byte_count_ = 0;               // the sum of bytes_of() over all names
    std::optional<MonotonicTime> above_soft_limit_since_;
};

// How much output may wait for a subscriber before it is disconnected. 0: no limit.
struct SubscriberLimits {
    std::uint64_t hard_bytes = 32U << 20U;
    std::uint64_t soft_bytes = 8U << 20U;
    std::uint64_t soft_seconds = 60;
};

}  // namespace kvstore::resp

// Published messages and queries about subscriptions, as the cores of a cluster exchange them.
// docs/internals/wire.md has the layouts.
//
// A decoder returns views of its input, and nullopt if any part of it is malformed.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "base/bytes.h"
#include "base/status.h"
#include "frontend/resp/internal/subscriber.h"

namespace kvstore::resp {

// The largest value that a node can be set to store, since applications publish what they store.
inline constexpr std::size_t kMessageBytesMax = 24U << 20U;

struct Message {
    bool is_sharded = false;
    ByteView channel;
    ByteView text;

    [[nodiscard]] Topic topic() const {
        return is_sharded ? Topic::kShardChannel : Topic::kChannel;
    }
    friend bool operator==(const Message&, const Message&) = default;
};

// Whether a channel or pattern is one of keyspace notifications. Such a name may contain a key.
[[nodiscard]] bool is_keyspace_channel(ByteView name);

// Whether any client may publish it.
// Errors: kTooLarge. kInvalidArgument: it would look like a keyspace notification.
Status check_message(const Message& message);

// A batch is its messages, one after the other. Each must pass check_message().
void append_message(Bytes& batch, const Message& message);
[[nodiscard]] std::optional<std::vector<Message>> decode_messages(ByteView batch);

// One core's number of receivers for each message of a batch. Empty if all are 0.
[[nodiscard]] Bytes encode_receiver_counts(std::span<const std::uint64_t> counts);
// Returns: `size` counts.
[[nodiscard]] std::optional<std::vector<std::uint64_t>> decode_receiver_counts(ByteView response,
                                                                               std::size_t size);

struct SubscriptionQuery {
    enum class Kind : std::uint8_t {
        kAll = 0,       // has no words
        kMatching = 1,  // its one word is a pattern
        kNamed = 2,     // its words are names
    };

    Topic topic = Topic::kChannel;
    Kind kind = Kind::kAll;
    std::vector<ByteView> words{};

    friend bool operator==(const SubscriptionQuery&, const SubscriptionQuery&) = default;
};

[[nodiscard]] Bytes encode_subscription_query(const SubscriptionQuery& query);
[[nodiscard]] std::optional<SubscriptionQuery> decode_subscription_query(ByteView request);

// The response to a query is a sequence of these.
struct SubscriberCount {
    ByteView name;
    std::uint64_t count = 0;

    friend bool operator==(const SubscriberCount&, const SubscriberCount&) = default;
};

void append_subscriber_count(Bytes& response, const SubscriberCount& entry);
[[nodiscard]] std::optional<std::vector<SubscriberCount>> decode_subscriber_counts(
    ByteView response);

}  // namespace kvstore::resp

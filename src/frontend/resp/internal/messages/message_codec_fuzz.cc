// Any bytes are refused, or decode to something that is the same after it is encoded again.
#include <cstddef>
#include <cstdint>
#include <string_view>
#include <vector>

#include "base/assert.h"
#include "frontend/resp/internal/messages/message_codec.h"
#include "redis/all_cores.h"
#include "redis/channel_permissions.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    namespace redis = kvstore::redis;
    namespace resp = kvstore::resp;
    using kvstore::Bytes;
    const std::string_view input(reinterpret_cast<const char*>(data), size);
    if (const auto messages = resp::decode_messages(input)) {
        Bytes batch;
        for (const resp::Message& message : *messages) {
            KVSTORE_ASSERT(!resp::is_keyspace_channel(message.channel));
            resp::append_message(batch, message);
        }
        KVSTORE_ASSERT(resp::decode_messages(batch) == messages);
    }
    if (const auto counts = resp::decode_receiver_counts(input, 3)) {
        const Bytes response = resp::encode_receiver_counts(*counts);
        KVSTORE_ASSERT(resp::decode_receiver_counts(response, 3) == counts);
    }
    if (const auto query = resp::decode_subscription_query(input)) {
        const Bytes request = resp::encode_subscription_query(*query);
        KVSTORE_ASSERT(resp::decode_subscription_query(request) == query);
    }
    if (const auto entries = resp::decode_subscriber_counts(input)) {
        Bytes response;
        for (const resp::SubscriberCount& entry : *entries) {
            resp::append_subscriber_count(response, entry);
        }
        KVSTORE_ASSERT(resp::decode_subscriber_counts(response) == entries);
    }
    if (const auto responses = redis::decode_core_responses(input)) {
        const std::vector<Bytes> copies(responses->begin(), responses->end());
        const Bytes joined = redis::encode_core_responses(copies);
        KVSTORE_ASSERT(redis::decode_core_responses(joined) == responses);
    }
    // Permissions that end in the middle of a pattern permit nothing.
    if (redis::may_publish(input, "news.1") && !input.empty()) {
        KVSTORE_ASSERT(!redis::may_publish(Bytes(input) + '\x01', "news.1"));
    }
    return 0;
}

#include "frontend/resp/internal/messages/message_codec.h"

#include <algorithm>
#include <string>
#include <string_view>
#include <utility>

#include "base/coding.h"
#include "redis/channel_permissions.h"

namespace kvstore::resp {
namespace {

Status check_message_part(std::string_view what, ByteView part, std::size_t bytes_max) {
    if (part.size() <= bytes_max) {
        return {};
    }
    return {Code::kTooLarge,
            "the " + std::string(what) + " has " + std::to_string(part.size()) +
                " bytes, but at most " + std::to_string(bytes_max) + " can be published"};
}

std::optional<std::vector<ByteView>> decode_texts_to_end(Decoder decoder) {
    std::vector<ByteView> texts;
    while (decoder.ok() && !decoder.at_end()) {
        texts.push_back(decoder.length_prefixed());
    }
    return decoder.ok() ? std::optional(std::move(texts)) : std::nullopt;
}

}  // namespace

bool is_keyspace_channel(ByteView name) {
    return name.starts_with("__keyspace@") || name.starts_with("__keyevent@");
}

Status check_message(const Message& message) {
    if (is_keyspace_channel(message.channel)) {
        return {Code::kInvalidArgument,
                "channels that begin with __keyspace@ or __keyevent@ are reserved for keyspace "
                "notifications; publish to another channel"};
    }
    KVSTORE_TRY_OK(check_message_part("channel name", message.channel, redis::kChannelBytesMax));
    return check_message_part("message", message.text, kMessageBytesMax);
}

void append_message(Bytes& batch, const Message& message) {
    put_varint(batch, message.is_sharded ? 1U : 0U);
    put_length_prefixed(batch, message.channel);
    put_length_prefixed(batch, message.text);
}

std::optional<std::vector<Message>> decode_messages(ByteView batch) {
    std::vector<Message> messages;
    for (Decoder decoder(batch); !decoder.at_end();) {
        const std::uint64_t kind = decoder.varint();
        Message& message = messages.emplace_back();
        message.is_sharded = kind == 1;
        message.channel = decoder.length_prefixed();
        message.text = decoder.length_prefixed();
        if (!decoder.ok() || kind > 1 || !check_message(message).ok()) {
            return std::nullopt;
        }
    }
    return messages;
}

Bytes encode_receiver_counts(std::span<const std::uint64_t> counts) {
    Bytes response;
    if (std::ranges::any_of(counts, [](std::uint64_t count) { return count != 0; })) {
        for (const std::uint64_t count : counts) {
            put_varint(response, count);
        }
    }
    return response;
}

std::optional<std::vector<std::uint64_t>> decode_receiver_counts(ByteView response,
                                                                 std::size_t size) {
    std::vector<std::uint64_t> counts(size);
    Decoder decoder(response);
    if (!response.empty()) {
        std::ranges::generate(counts, [&decoder] { return decoder.varint(); });
    }
    return decoder.at_end() ? std::optional(std::move(counts)) : std::nullopt;
}

Bytes encode_subscription_query(const SubscriptionQuery& query) {
    Bytes request;
    put_fixed(request, query.topic);
    put_fixed(request, query.kind);
    for (const ByteView word : query.words) {
        put_length_prefixed(request, word);
    }
    return request;
}

std::optional<SubscriptionQuery> decode_subscription_query(ByteView request) {
    using Kind = SubscriptionQuery::Kind;
    Decoder decoder(request);
    const auto topic = decoder.fixed<Topic>();
    const auto kind = decoder.fixed<Kind>();
    std::optional<std::vector<ByteView>> words = decode_texts_to_end(decoder);
    if (!words || topic > Topic::kShardChannel || kind > Kind::kNamed ||
        (kind == Kind::kAll && !words->empty()) ||
        (kind == Kind::kMatching && words->size() != 1)) {
        return std::nullopt;
    }
    return SubscriptionQuery{.topic = topic, .kind = kind, .words = *std::move(words)};
}

void append_subscriber_count(Bytes& response, const SubscriberCount& entry) {
    put_length_prefixed(response, entry.name);
    put_varint(response, entry.count);
}

std::optional<std::vector<SubscriberCount>> decode_subscriber_counts(ByteView response) {
    std::vector<SubscriberCount> entries;
    Decoder decoder(response);
    while (decoder.ok() && !decoder.at_end()) {
        SubscriberCount& entry = entries.emplace_back();
        entry.name = decoder.length_prefixed();
        entry.count = decoder.varint();
    }
    return decoder.ok() ? std::optional(std::move(entries)) : std::nullopt;
}

}  // namespace kvstore::resp

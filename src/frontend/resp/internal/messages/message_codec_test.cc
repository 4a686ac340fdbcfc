#include "frontend/resp/internal/messages/message_codec.h"

#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "redis/channel_permissions.h"

namespace kvstore::resp {
namespace {

TEST(RespMessageCodec, ABatchLooksAsItIsDocumented) {
    const std::vector<Message> messages{{.channel = "news", .text = "hi"},
                                        {.is_sharded = true, .channel = "s", .text = ""}};
    Bytes batch;
    for (const Message& message : messages) {
        append_message(batch, message);
    }

    EXPECT_EQ(batch, Bytes("\x00\x04news\x02hi\x01\x01s\x00", 13));
    EXPECT_EQ(decode_messages(batch), messages);
    EXPECT_FALSE(decode_messages(ByteView(batch).substr(0, 12)));
}

TEST(RespMessageCodec, AnotherNodeCannotSendAKeyspaceNotification) {
    Bytes batch;
    append_message(batch, {.channel = "__keyevent@0__:del", .text = "k"});

    EXPECT_FALSE(decode_messages(batch));
}

TEST(RespMessageCodec, CountsMustFitTheirBatch) {
    const std::vector<std::uint64_t> counts{0, 300};
    const std::vector<std::uint64_t> zeros{0, 0};

    EXPECT_EQ(decode_receiver_counts(encode_receiver_counts(counts), 2), counts);
    EXPECT_FALSE(decode_receiver_counts(encode_receiver_counts(counts), 1));
    EXPECT_FALSE(decode_receiver_counts(encode_receiver_counts(counts), 3));
    EXPECT_EQ(encode_receiver_counts(zeros), "");
    EXPECT_EQ(decode_receiver_counts("", 2), zeros);
}

TEST(RespMessageCodec, AQueryHasTheWordsOfItsKind) {
    SubscriptionQuery query{
        .topic = Topic::kShardChannel, .kind = SubscriptionQuery::Kind::kMatching, .words = {"n*"}};
    const Bytes request = encode_subscription_query(query);
    EXPECT_EQ(request, "\x02\x01\x02n*");
    EXPECT_EQ(decode_subscription_query(request), query);

    query.words.clear();
    EXPECT_FALSE(decode_subscription_query(encode_subscription_query(query)));
    EXPECT_FALSE(decode_subscription_query("\x03\x02"));
    EXPECT_FALSE(decode_subscription_query(""));
}

TEST(RespPublishPermissions, AreEmptyOnlyForEveryChannel) {
    const std::vector<Bytes> some{"news.*", "a?"};
    const std::vector<Bytes> every{"*"};

    EXPECT_EQ(redis::encode_publish_permissions(every), "");
    EXPECT_TRUE(redis::may_publish("", "any"));
    EXPECT_TRUE(redis::may_publish(redis::encode_publish_permissions(some), "news.1"));
    EXPECT_TRUE(redis::may_publish(redis::encode_publish_permissions(some), "ab"));
    EXPECT_FALSE(redis::may_publish(redis::encode_publish_permissions(some), "abc"));
    EXPECT_FALSE(redis::may_publish(redis::encode_publish_permissions({}), ""));
}

TEST(RespPublishPermissions, PermitNothingIfTheyAreMalformed) {
    EXPECT_TRUE(redis::may_publish("\x01\x01*", "x"));

    EXPECT_FALSE(redis::may_publish("\x02\x01*", "x"));
    EXPECT_FALSE(redis::may_publish("\x01\x01*\x05x", "x"));
}

}  // namespace
}  // namespace kvstore::resp

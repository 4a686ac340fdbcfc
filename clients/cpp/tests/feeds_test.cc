#include <ranges>

#include <gtest/gtest.h>

#include "fake_node.h"
#include "json.h"

namespace kvstore::test {

static_assert(std::ranges::input_range<FeedReader>);

TEST(Feeds, DropAPartialBatchAndLeaveASilentNode) {
    FakeNode node;
    const std::string half = "events {kind: KIND_COPY record {key: 'a'} more: true}";
    node.on("ReadFeed",
            {streamed({"epoch: 1", "position: 'idle'", half}),
             streamed({"epoch: 1",
                       half,
                       "events {version: 7 site: 'eu' items_json: '[1]'} position: '2'"})});
    FeedReader feed =
        node.client({.feed_silence = Milliseconds(300)}).read_feed("f", {.expand_clear = true});

    const FeedBatch batch = feed.next()->value();
    feed.acknowledge(batch).value();

    ASSERT_EQ(batch.events.size(), 2U);
    EXPECT_EQ(batch.events[0].kind, FeedEvent::Kind::kCopy);
    EXPECT_EQ(batch.events[1].version, 7U);
    EXPECT_EQ(batch.events[1].site + batch.events[1].items_json, "eu[1]");
    EXPECT_EQ(node.seen("ReadFeed").at(1).text,
              "name: 'f' position: 'idle' expand_clear: true epoch: 1");
    EXPECT_EQ(node.seen("AcknowledgeFeed").at(0).text, "name: 'f' epoch: 1 position: '2'");
}

TEST(Feeds, AreCreatedWithAllTheirFields) {
    FakeNode node;

    node.client()
        .create_feed("f",
                     {.prefix = "\xff",
                      .start_now = true,
                      .hold = Milliseconds(1000),
                      .hold_bytes = 5,
                      .reader = "ada",
                      .expand_clear = true,
                      .whole_collections = true})
        .value();

    std::string text = node.seen("Invoke").at(0).text;
    std::erase_if(text, [](char each) { return each == '\\' || each == '\''; });
    EXPECT_EQ(text,
              "operation: createFeed fields_json: {name:f,prefix_base64:/w==,start:now,hold:1000ms,"
              "hold_bytes:5,reader:ada,expand_clear:true,collections:whole}");
}

TEST(Feeds, DeliverElementChanges) {
    FakeNode node;
    node.on("ReadFeed",
            {streamed({"epoch: 1",
                       "events {changes_json: '[]' part: 2 incomplete: true} position: '1'"})});
    const Client client = node.client();

    client.create_feed("f", {.element_changes = true}).value();
    const FeedEvent event = client.read_feed("f").next()->value().events.at(0);

    EXPECT_TRUE(node.seen("Invoke").at(0).text.contains("changes"));
    EXPECT_EQ(event.changes_json, "[]");
    EXPECT_EQ(event.part, 2U);
    EXPECT_TRUE(event.incomplete);
    EXPECT_EQ(
        client.create_feed("f", {.whole_collections = true, .element_changes = true}).error().code,
        Code::kInvalidArgument);
}

TEST(Feeds, AreListedDespiteFieldsOfANewerServer) {
    FakeNode node;
    node.on("Invoke",
            {reply(R"(result_json: '{"new": {"feeds": 1}, "feeds": [{"name": "a", "more": ["]"], )"
                   R"("lag_seconds": 1.5, "held_bytes": 9, "last_error": "x\\", y"}, )"
                   R"({"name": "b", "prefix_base64": "/w=="}]}')"),
             reply("result_json: '{\"feeds\": ['")});
    const Client client = node.client();

    const std::vector<FeedInfo> feeds = *client.list_feeds();

    ASSERT_EQ(feeds.size(), 2U);
    EXPECT_EQ(feeds[0].lag, Milliseconds(1500));
    EXPECT_EQ(feeds[0].held_bytes, 9U);
    EXPECT_EQ(feeds[0].last_error + feeds[1].prefix, "x\", y\xff");
    EXPECT_EQ(verdict(client.list_feeds()), "Internal");
}

TEST(Json, EscapesBecomeUtf8) {
    EXPECT_EQ(detail::json_unquoted(R"("\n\u0041\u00fc\u20ac\ud83d\ude00")"), "\nAü€😀");
    EXPECT_EQ(detail::json_unquoted(R"("\ud83d")"), std::nullopt);
}

TEST(ReadOnlyCopies, RefuseAWriteWithoutARetry) {
    FakeNode node;
    node.on("Put", {refusal("READ_ONLY", "message: 'write it at eu'")});

    EXPECT_EQ(node.client().put("k", "v").error().text(),
              "ReadOnly (KVSTORE-1017): write it at eu");
    EXPECT_EQ(node.seen("Put").size(), 1U);
}

}  // namespace kvstore::test

// The parts of this module that need no node. tests/sim/sites and tests/integration have the rest.
#include <gtest/gtest.h>

#include "feeds/base/outbound.h"
#include "feeds/deliver/webhook.h"
#include "feeds/link/compare.h"
#include "feeds/link/link_rows.h"
#include "feeds/link/protocol.h"
#include "feeds/read/subscription.h"
#include "mvcc/page_key.h"

namespace kvstore::feeds {
namespace {

FeedPosition position_at(std::uint64_t first, std::uint64_t second) {
    return {.generation = 7,
            .changes = {.keyspace = ShardId(2),
                        .places = {{.shard = ShardId(2), .revision = Revision(first)},
                                   {.shard = ShardId(3), .revision = Revision(second)}},
                        .cluster = 99}};
}

FeedRecord feed_at(const FeedPosition& position) {
    FeedRecord feed{.name = "orders", .epoch = 3};
    feed.move_to(position);
    return feed;
}

TEST(FeedPosition, ItsTextGivesItBackAndAnyOtherIsRefused) {
    FeedPosition position = position_at(10, 20);
    position.copy_from = Bytes("a\0b", 3);
    position.differences = {{.shard = ShardId(3), .revision = Revision(20), .from = "k"}};
    position.copy_version = 77;
    std::string changed = position.text();
    changed[5] = changed[5] == 'A' ? 'B' : 'A';

    EXPECT_EQ(*FeedPosition::parse(position.text()), position);
    EXPECT_EQ(FeedPosition::parse(changed).status().code(), Code::kInvalidArgument);
    EXPECT_EQ(FeedPosition::parse(position.changes.text()).status().code(), Code::kInvalidArgument);
}

TEST(FeedPosition, ADifferenceNeedsTheRevisionBeforeIt) {
    FeedPosition position = position_at(10, 20);
    position.differences = {{.shard = ShardId(3), .revision = Revision(20)}};

    EXPECT_EQ(position.needed().back(), std::pair(ShardId(3), Revision(19)));
}

TEST(FeedPosition, HasReachedAnEndOnlyInAllItsShardsAndAfterTheCopy) {
    FeedPosition copying = position_at(10, 20);
    copying.copy_from = "m";
    FeedPosition after_split = position_at(10, 0);
    after_split.changes.places.back() = {.shard = ShardId(8), .revision = Revision(21)};

    EXPECT_TRUE(position_at(10, 20).has_reached(position_at(10, 20)));
    EXPECT_FALSE(position_at(99, 19).has_reached(position_at(10, 20)));
    EXPECT_FALSE(copying.has_reached(position_at(10, 20)));
    EXPECT_TRUE(position_at(10, 20).has_reached(copying));
    EXPECT_TRUE(after_split.has_reached(position_at(10, 20)));
    EXPECT_FALSE(position_at(10, 20).has_reached(after_split));
}

TEST(Acknowledge, MovesThePinForward) {
    FeedRecord feed = feed_at(position_at(10, 20));

    ASSERT_TRUE(acknowledge(feed, 3, position_at(11, 20).text()).ok());

    EXPECT_EQ(feed.pin.places.front().second, Revision(11));
}

TEST(Acknowledge, ALateOneDoesNotMoveTheFeedBack) {
    FeedRecord feed = feed_at(position_at(10, 20));
    ASSERT_TRUE(acknowledge(feed, 3, position_at(12, 22).text()).ok());

    ASSERT_TRUE(acknowledge(feed, 3, position_at(11, 22).text()).ok());

    EXPECT_EQ(feed.position, position_at(12, 22).text());
}

TEST(Acknowledge, IsRefusedForAnEarlierEpochOrGeneration) {
    FeedRecord feed = feed_at(position_at(10, 20));
    FeedPosition before_reset = position_at(11, 20);
    before_reset.generation = 5;

    EXPECT_EQ(acknowledge(feed, 2, position_at(11, 20).text()).code(), Code::kConflict);
    EXPECT_EQ(acknowledge(feed, 3, before_reset.text()).code(), Code::kCompacted);
    EXPECT_EQ(feed.position, position_at(10, 20).text());
}

TEST(AllowedHosts, NameAHostAPortOrASubdomain) {
    constexpr std::string_view kAllowed = "Shop.example, 10.0.0.1:8443,*.hooks.example,[::1]";
    const auto allows = [&](const char* host, std::uint16_t port) {
        return is_allowed_host(kAllowed, {.host = host, .port = port});
    };

    EXPECT_TRUE(allows("shop.example", 443) && allows("10.0.0.1", 8443) && allows("::1", 80));
    EXPECT_TRUE(allows("a.hooks.example", 443));
    EXPECT_FALSE(allows("10.0.0.1", 443) || allows("myshop.example", 443));
    EXPECT_FALSE(allows("otherhooks.example", 443) || allows("a.hooks.example.org", 443));
    EXPECT_FALSE(is_allowed_host("", {.host = "shop.example", .port = 443}));
}

TEST(Destination, ASecretNeedsTlsExceptOnLoopback) {
    EXPECT_FALSE(check_destination({.url = "http://shop.example/", .secret = "s"}, "to").ok());
    EXPECT_TRUE(check_destination({.url = "https://shop.example/", .secret = "s"}, "to").ok());
    EXPECT_TRUE(check_destination({.url = "http://127.0.0.1:1/", .secret = "s"}, "to").ok());
}

TEST(WebhookSecret, IsBase64AfterItsPrefixAndNotShort) {
    EXPECT_EQ(*parse_webhook_secret("whsec_MDEyMzQ1Njc4OWFiY2RlZg=="), "0123456789abcdef");
    EXPECT_EQ(*parse_webhook_secret("MDEyMzQ1Njc4OWFiY2RlZg=="), "0123456789abcdef");
    EXPECT_FALSE(parse_webhook_secret("\"whsec_MDEyMzQ1Njc4OWFiY2RlZg==\"").ok());
    EXPECT_FALSE(parse_webhook_secret("SECRET=whsec_MDEyMzQ1Njc4OWFiY2RlZg==").ok());
    EXPECT_FALSE(parse_webhook_secret("short").ok());
    EXPECT_FALSE(parse_webhook_secret("whsec_!!!!!!!!!!!!!!!!!!!!!!!!").ok());
}

Code code_of_chunk(const Chunk& chunk) {
    return decode_chunk(pack_message(encode_fields(chunk))).status().code();
}

TEST(LinkProtocol, RefusesRowsThatNoSiteSends) {
    const LinkRow good{.key = "b", .stamp = {.id = {.time = 1, .site = "eu"}}, .value = "v"};
    LinkRow page = good;
    page.key = mvcc::kPagePrefix;
    LinkRow broken_hash = good;
    broken_hash.kind = mvcc::ValueKind::kHash;
    LinkRow last_stamp = good;
    last_stamp.stamp.id.time = UINT64_MAX;

    EXPECT_EQ(code_of_chunk({.rows = {good}}), Code::kOk);
    for (const LinkRow& row : {page, broken_hash, last_stamp}) {
        EXPECT_EQ(code_of_chunk({.rows = {row}}), Code::kInvalidArgument);
    }
    EXPECT_EQ(code_of_chunk({.rows = {good}, .is_copy = true, .from = "c"}),
              Code::kInvalidArgument);
    EXPECT_EQ(code_of_chunk({.rows = {good, good}, .is_copy = true}), Code::kInvalidArgument);
    EXPECT_EQ(code_of_chunk({.rows = std::vector(kChunkRowsMax + 1, good)}), Code::kTooLarge);
}

TEST(Comparison, NamesEachKindOfDifference) {
    using enum KeyDifference::Kind;

    const auto found =
        differences_of({{.key = "a", .hash = 1}, {.key = "b", .hash = 2}, {.key = "d", .hash = 4}},
                       {.hashes = {{"b", 3}, {"c", 3}, {"d", 4}}});

    ASSERT_EQ(found.size(), 3U);
    EXPECT_TRUE(found[0].key == "a" && found[0].kind == kOnlyHere);
    EXPECT_TRUE(found[1].key == "b" && found[1].kind == kOtherValue);
    EXPECT_TRUE(found[2].key == "c" && found[2].kind == kOnlyRemote);
}

LinkRecord link_to(const std::string& peer, const std::string& prefix, Direction direction) {
    return {.name = peer + "-" + prefix,
            .definition = {.keyspace = "default", .prefix = prefix, .direction = direction},
            .peer = peer,
            .peer_id = 1};
}

TEST(NewLink, MustFitBesideTheOthers) {
    using enum Direction;
    metadata::Transaction rows(std::make_shared<const metadata::SystemRows>());
    store_site(rows, {.name = "eu"});
    rows.store(link_to("hub", "config", kPull));
    LinkRecord namesake = link_to("hub", "other", kPush);
    namesake.peer_id = 2;

    EXPECT_TRUE(check_new_link(rows, link_to("edge", "config", kPush)).ok());
    EXPECT_TRUE(check_new_link(rows, link_to("hub", "sales", kPush)).ok());
    EXPECT_FALSE(check_new_link(rows, link_to("us", "config.a", kBoth)).ok());
    EXPECT_FALSE(check_new_link(rows, link_to("hub", "con", kPush)).ok());
    EXPECT_FALSE(check_new_link(rows, link_to("eu", "x", kBoth)).ok());
    EXPECT_FALSE(check_new_link(rows, namesake).ok());
}

}  // namespace
}  // namespace kvstore::feeds

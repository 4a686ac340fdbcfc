// How the keys of a snapshot are checked, written and compared.
#include <string>
#include <utility>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "cli/redis/key_summary.h"
#include "cli/redis/key_writer.h"
#include "cli/redis/paged_reader.h"
#include "cli/redis/snapshot_check.h"
#include "rdb/file_writer.h"
#include "rdb/testing/items.h"

namespace kvstore::cli::redis {
namespace {

using ItemList = std::vector<rdb::Item>;
using rdb::Element;
using rdb::Type;

ItemList stream_items() {
    return {rdb::StreamEntry{.id = {1, 1}, .field_count = 1},
            Element{.name = "f", .value = "1"},
            rdb::StreamEntry{.id = {2, 0}, .field_count = 1},
            Element{.name = "f", .value = "2"},
            rdb::StreamInfo{.last_id = {3, 0}, .max_deleted_id = {3, 0}, .entries_added = 3},
            rdb::Group{.name = "g", .last_delivered_id = {2, 0}},
            rdb::Consumer{.name = "c"},
            rdb::PendingEntry{
                .id = {2, 0}, .consumer = "c", .delivered_at_ms = 8, .delivery_count = 4}};
}

// Each command as a line. A payload is shown as its items.
std::vector<std::string> written(const ItemList& items, const KeyWriter::Options& options) {
    KeyWriter writer("k", options);
    Requests requests;
    for (const rdb::Item& item : items) {
        writer.add(item, requests);
    }
    writer.finish(requests);
    std::vector<std::string> lines;
    std::vector<ByteView> words;
    for (ByteView rest = requests.bytes; !rest.empty();) {
        rest.remove_prefix(*redis_protocol::parse_command(rest, words));
        std::string& line = lines.emplace_back(words.front());
        for (std::size_t i = 1; i < words.size(); ++i) {
            const bool is_payload = words.front() == "RESTORE" && i == 3;
            line += " ";
            line += is_payload ? std::to_string(rdb::testing::describe_payload(words[i])->size()) +
                                     "-items"
                               : Bytes(words[i]);
        }
    }
    return lines;
}

KeySummary summary_of(Type type, const ItemList& items, std::optional<std::int64_t> time_ms = {}) {
    KeySummary summary(type);
    for (const rdb::Item& item : items) {
        summary.add(item);
    }
    summary.expires_at_ms = time_ms;
    return summary;
}

std::string_view difference(const KeySummary& source, const KeySummary& target) {
    return source.compare(target, {.gone_by_ms = 100});
}

TEST(KeyWriter, WritesASmallKeyWithOneCommand) {
    EXPECT_THAT(written({Element{.value = "v"}}, {.expires_at_ms = 5, .times = Times::kShifted}),
                ::testing::ElementsAre("SET k v PXAT 35184372088837"));
    EXPECT_THAT(written(stream_items(), {.type = Type::kStream, .expires_at_ms = 5}),
                ::testing::ElementsAre("RESTORE k 5 8-items REPLACE ABSTTL"));
    EXPECT_THAT(written({}, {.type = Type::kSet}), ::testing::IsEmpty());
}

TEST(KeyWriter, ReplacesALargeKeyFirstAndSetsItsExpiryLast) {
    const ItemList hash{Element{.name = "a", .value = "1"},
                        Element{.name = "b", .value = "2", .expires_at_ms = 7},
                        Element{.name = "c", .value = "3"}};
    const ItemList scores{Element{.name = "a"}, Element{.name = "b", .score = 0.1}};

    EXPECT_THAT(written(hash, {.type = Type::kHash, .expires_at_ms = 5, .piece_bytes = 1}),
                ::testing::ElementsAre("RESTORE k 0 1-items REPLACE ABSTTL",
                                       "HSETEX k PXAT 7 FIELDS 1 b 2",
                                       "HSET k c 3",
                                       "PEXPIREAT k 5"));
    EXPECT_EQ(written(scores, {.type = Type::kSortedSet, .piece_bytes = 1}).back(), "ZADD k 0.1 b");
    EXPECT_THAT(written(stream_items(), {.type = Type::kStream, .piece_bytes = 1}),
                ::testing::ElementsAre("RESTORE k 0 3-items REPLACE ABSTTL",
                                       "XADD k 2-0 f 2",
                                       "XSETID k 3-0 ENTRIESADDED 3 MAXDELETEDID 3-0",
                                       "XGROUP CREATE k g 2-0 ENTRIESREAD -1",
                                       "XGROUP CREATECONSUMER k g c",
                                       "XCLAIM k g c 0 2-0 TIME 8 RETRYCOUNT 4 FORCE JUSTID"));
}

TEST(KeySummary, DependsOnTheOrderOnlyOfLists) {
    const ItemList one{Element{.name = "a", .value = "1"}, Element{.name = "b", .value = "2"}};
    const ItemList reversed{one[1], one[0]};
    const ItemList swapped{Element{.name = "a", .value = "2"}, Element{.name = "b", .value = "1"}};

    EXPECT_EQ(difference(summary_of(Type::kHash, one), summary_of(Type::kHash, reversed)), "");
    EXPECT_EQ(difference(summary_of(Type::kHash, one), summary_of(Type::kHash, swapped)),
              "has other content");
    EXPECT_EQ(difference(summary_of(Type::kList, one), summary_of(Type::kList, reversed)),
              "has other content");
    EXPECT_EQ(difference(summary_of(Type::kList, one), summary_of(Type::kHash, one)),
              "has another type");
}

TEST(KeySummary, IgnoresOnlyWhatExpiresSoon) {
    const auto hash = [](std::int64_t field_ms, std::optional<std::int64_t> key_ms = {}) {
        return summary_of(Type::kHash, {Element{.name = "f", .expires_at_ms = field_ms}}, key_ms);
    };

    EXPECT_EQ(difference(hash(100), {}), "");
    EXPECT_EQ(difference({}, hash(500, 100)), "");
    EXPECT_EQ(difference(hash(101), {}), "is missing on the target");
    EXPECT_EQ(difference({}, hash(500, 101)), "is only on the target");
    EXPECT_EQ(difference(hash(500), hash(501)), "has other content");
    EXPECT_EQ(difference(hash(500, 100), hash(500)), KeySummary::kOtherExpiry);
    EXPECT_EQ(difference(hash(500, 200), hash(500, 201)), KeySummary::kOtherExpiry);
}

TEST(KeySummary, NoticesEveryPartOfAStreamThatIsReplicated) {
    const KeySummary whole = summary_of(Type::kStream, stream_items());
    for (const auto& [at, item] : std::vector<std::pair<std::size_t, rdb::Item>>{
             {0, rdb::StreamEntry{.id = {1, 2}}},
             {3, Element{.name = "f", .value = "3"}},
             {4, rdb::StreamInfo{.last_id = {4, 0}}},
             {5, rdb::Group{.name = "g", .last_delivered_id = {1, 1}}},
             {7, rdb::PendingEntry{.id = {2, 0}, .consumer = "d"}}}) {
        ItemList items = stream_items();
        items[at] = item;
        EXPECT_EQ(difference(whole, summary_of(Type::kStream, items)), "has other content") << at;
    }
    ItemList items = stream_items();
    items.emplace_back(rdb::PendingEntry{.id = {3, 0}, .consumer = "of a deleted entry"});
    EXPECT_EQ(difference(whole, summary_of(Type::kStream, items)), "");
}

TEST(KeySummary, ComparesTheRegistersOfHyperLogLogs) {
    // Register 1 is 3: one zero, the value, and 16,382 zeros.
    const Bytes sparse = Bytes("HYLL\1\0\0\0cached..\0\x88\x7f\xfd", 20);
    Bytes dense = "HYLL" + Bytes(12 + 12288, '\0');
    const auto compare = [&] {
        return difference(summary_of(Type::kString, {Element{.value = sparse}}),
                          summary_of(Type::kString, {Element{.value = dense}}));
    };

    EXPECT_EQ(compare(), "has other content");
    dense[16] = '\xc0';
    EXPECT_EQ(compare(), "");
}

TEST(PagedReader, GivesTheSummaryOfAPayload) {
    const auto read = [](const std::vector<ByteView>& replies) {
        PagedReader reader("k");
        for (const ByteView text : replies) {
            EXPECT_EQ(reader.request(1).count, 1);
            Reply reply;
            EXPECT_EQ(*redis_protocol::parse_reply(text, &reply), text.size());
            reader.take(std::move(reply));
        }
        EXPECT_TRUE(reader.is_done());
        return reader.summary();
    };
    const ItemList hash{Element{.name = "a", .value = "1", .expires_at_ms = 500},
                        Element{.name = "b", .value = "2"}};

    EXPECT_EQ(difference(summary_of(Type::kHash, hash),
                         read({"+hash\r\n",
                               "*2\r\n+7\r\n*2\r\n+b\r\n+2\r\n",
                               "*1\r\n:-1\r\n",
                               "*2\r\n+0\r\n*2\r\n+a\r\n+1\r\n",
                               "*1\r\n:500\r\n"})),
              "");
    EXPECT_EQ(difference(summary_of(Type::kSortedSet, {Element{.name = "a", .score = -0.0}}),
                         read({"+zset\r\n", "*2\r\n+a\r\n+0\r\n", "*0\r\n"})),
              "");
    EXPECT_EQ(difference(summary_of(Type::kStream, stream_items()),
                         read({"+stream\r\n",
                               "*1\r\n*2\r\n+1-1\r\n*2\r\n+f\r\n+1\r\n",
                               "*1\r\n*2\r\n+2-0\r\n*2\r\n+f\r\n+2\r\n",
                               "*0\r\n",
                               "*2\r\n+last-generated-id\r\n+3-0\r\n",
                               "*1\r\n*4\r\n+name\r\n+g\r\n+last-delivered-id\r\n+2-0\r\n",
                               "*1\r\n*2\r\n+2-0\r\n+c\r\n",
                               "*0\r\n"})),
              "");
}

TEST(SnapshotCheck, NamesEveryKeyThatTheTargetWouldRefuse) {
    rdb::CollectionWriter hash(Type::kHash);
    hash.add({.name = "f", .value = "four", .expires_at_ms = 1});
    rdb::FileWriter writer;
    const Bytes module_value("\x07\x81\x45\xe2\x52\x38\xdf\x91\x2c\x03\x00", 11);
    for (const auto& [key, payload] : {std::pair("hash", std::move(hash).finish()),
                                       std::pair("doc", rdb::testing::with_footer(module_value)),
                                       std::pair("fits", rdb::dump_string("two")),
                                       std::pair("long key", rdb::dump_string("")),
                                       std::pair("text", rdb::dump_string("four"))}) {
        ASSERT_TRUE(writer.add_key(2, key, std::nullopt, payload).ok());
    }
    writer.finish();
    rdb::testing::MemoryFile file(writer.take_output());
    Result<rdb::FileReader> reader = rdb::FileReader::open(file);
    SnapshotReport report;

    for (auto record = reader->next_record(); record->kind != rdb::Record::Kind::kEnd;
         record = reader->next_record()) {
        ASSERT_TRUE(
            check_record(*reader, *record, {.key_bytes_max = 4, .value_bytes_max = 3}, report)
                .ok());
    }

    using ::testing::ContainsRegex;
    EXPECT_THAT(
        report.refused_keys.first,
        ::testing::ElementsAre(ContainsRegex("offset 9, key \"hash\" in database 2: the element"),
                               ContainsRegex("\"doc\".*ReJSON-RL"),
                               ContainsRegex("the key has 8 bytes"),
                               ContainsRegex("\"text\".*the value has 4 bytes")));
    EXPECT_EQ(report.footprint, (Footprint{.databases = {2}, .has_field_expiry = true}));
}

}  // namespace
}  // namespace kvstore::cli::redis

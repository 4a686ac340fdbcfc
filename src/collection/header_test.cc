#include "collection/header.h"

#include <array>
#include <fstream>
#include <limits>
#include <string>

#include <gtest/gtest.h>

#include "collection/consumer_group.h"
#include "collection/internal/header_codec.h"
#include "collection/list.h"
#include "collection/sorted_set.h"
#include "collection/table.h"
#include "collection/testing/memory_pages.h"

namespace kvstore::collection {
namespace {

Bytes with_event(ByteView header, Event event, bool keeps_events = true) {
    testing::MemoryPages pages;
    return Table(header, pages).finish(event, keeps_events);
}

std::string describe_events(ByteView header) {
    std::string text;
    for (const EventRun run : events_of(header)) {
        text += std::string(event_name(run.event)) + "*" + std::to_string(run.count) + " ";
    }
    return text;
}

std::string spaced_hex(ByteView bytes) {
    constexpr std::string_view kDigits = "0123456789abcdef";
    std::string text;
    for (const char byte : bytes) {
        const auto value = static_cast<unsigned char>(byte);
        text += {kDigits[value / 16U], kDigits[value % 16U], ' '};
    }
    return text;
}

// The first column of the page's code blocks, as one line.
std::string documented_hex() {
    std::ifstream file(std::string(KVSTORE_MODULE_DIR) + "/../../docs/internals/collections.md");
    std::string text;
    bool is_code = false;
    for (std::string line; std::getline(file, line);) {
        if (line.starts_with("```")) {
            is_code = !is_code;
            text += "|";
        } else if (is_code) {
            text += line.substr(0, line.find("  ")) + " ";
        }
    }
    return text;
}

TEST(CollectionHeader, HasTheDocumentedBytes) {
    testing::MemoryPages pages;
    Table small({}, pages);
    small.put("name", "Ada");
    small.put("born", "1815");
    const Bytes small_header = small.finish(Event::kHset, /*keeps_events=*/false);
    Table paged(small_header, pages, {.page_max = 24, .root_leaf_max = 24});
    paged.put("city", "London");
    const Bytes paged_header = paged.finish(Event::kHset, /*keeps_events=*/true);

    const std::string documented = documented_hex();
    const auto expect_documented = [&](ByteView bytes) {
        EXPECT_NE(documented.find("|" + spaced_hex(bytes) + "|"), std::string::npos)
            << spaced_hex(bytes);
    };
    expect_documented(small_header);
    expect_documented(paged_header);
    List list({}, pages);
    list.insert(0, "a");
    list.insert(1, "bc");
    expect_documented(list.finish(Event::kRpush, /*keeps_events=*/false));
    SortedSet scores({}, pages);
    scores.put({.member = "Ada", .score = 1.5});
    expect_documented(scores.finish(Event::kZadd, /*keeps_events=*/false));
    Stream stream({}, pages);
    stream.put({.ms = 300, .sequence = 1}, std::vector<ByteView>{"a", "b"});
    ConsumerGroup group = ConsumerGroup::create(stream, "g", {});
    group.put_consumer({.name = "c", .seen_at_ms = 9, .active_at_ms = 9});
    group.deliver({.consumer = "c", .now_ms = 9}, [](StreamId, StreamFields) { return true; });
    expect_documented(stream.finish(Event::kNone, /*keeps_events=*/false));
    ASSERT_EQ(pages.nodes.size(), 2U);
    for (const auto& [key, node] : pages.nodes) {
        expect_documented(node);
    }
}

TEST(CollectionHeader, KeepsEventsAsRuns) {
    Bytes header;
    for (const Event event : {Event::kHset, Event::kHset, Event::kNone, Event::kHdel}) {
        header = with_event(header, event);
    }

    EXPECT_EQ(describe_events(header), "hset*2 hdel*1 ");
    EXPECT_EQ(describe_events(with_event(header, Event::kSpop, /*keeps_events=*/false)), "spop*1 ");
    EXPECT_EQ(describe_events(with_event(header, Event::kNone, /*keeps_events=*/false)), "");
}

TEST(CollectionHeader, HasRoomOnlyForItsLastEventAfterEightRuns) {
    Bytes header;
    for (int run = 0; run < 8; ++run) {
        ASSERT_TRUE(has_room_for_event(header));
        header = with_event(header, run % 2 == 0 ? Event::kSadd : Event::kSrem);
    }

    EXPECT_FALSE(has_room_for_event(header));
    EXPECT_FALSE(has_room_for_event(header, Event::kSadd));
    EXPECT_TRUE(has_room_for_event(header, Event::kNone));
    ASSERT_TRUE(has_room_for_event(header, Event::kSrem));
    EXPECT_EQ(events_of(with_event(header, Event::kSrem)).back().count, 2U);
}

TEST(CollectionHeader, EventCountDoesNotOverflow) {
    constexpr std::uint32_t kCountMax = std::numeric_limits<std::uint32_t>::max();
    Header header;
    header.events = {.earlier = {}, .last = {.event = Event::kHset, .count = kCountMax}, .size = 1};

    EXPECT_EQ(events_of(with_event(encode_header(header), Event::kHset)).at(0).count, kCountMax);
}

TEST(CollectionHeader, UnknownEventHasNoName) {
    EXPECT_EQ(event_name(Event::kNone), "");
    EXPECT_EQ(event_name(static_cast<Event>(200)), "");
}

TEST(CollectionHeader, IdNeedsItsFlagAndEightBytes) {
    const Bytes header = encode_header({.paging = {.id = 7, .seed = 0, .next_page = 1}});

    EXPECT_EQ(id_of(header), 7U);
    EXPECT_EQ(id_of(header.substr(0, 8)), 0U);
    EXPECT_EQ(id_of("\x01" + header.substr(1)), 0U);
    EXPECT_EQ(id_of({}), 0U);
}

TEST(CollectionHeader, MalformedHeaderGivesNothingAndFailsATable) {
    const Bytes inner("\x01\x00\x02\x01\x01", 5);
    Bytes too_high = inner;
    too_high[0] = kHeightMax + 1;
    const Paging paging{.id = 7, .seed = 0, .next_page = 2};
    const auto encode = [](Paging with, std::uint64_t length, ByteView root) {
        return encode_header({.paging = with, .roots = {Root{.node = root, .size = length}}});
    };
    ASSERT_EQ(length_of(encode(paging, 1, inner)), 1U);

    const std::array headers{
        Bytes("\x3f\x00\x00\x01", 4),                      // an unknown type
        Bytes("\x42\x00\x00\x00\x01\x00\x01\x00\x05", 9),  // a tree that the type lacks
        Bytes("\x41\x00\x00\x00\x09\x03", 6),              // fields that are too long
        Bytes("\x01\x00\x00\x03", 4),                      // a trailer that is too long
        Bytes("\x01\x00\x01", 3),                          // no root
        Bytes("\x01\x00\x00\x01\x00\x03", 6),              // a run of no events
        Bytes("\x81short"),
        encode({}, 1, inner),
        encode({}, 1, kEmptyLeaf),
        encode({}, 9, ByteView("\0\0\0", 3)),
        encode(paging, 1, too_high),
        encode({.id = 7, .seed = 0, .next_page = 0}, 1, inner),
    };
    for (const Bytes& header : headers) {
        SCOPED_TRACE(spaced_hex(header));
        testing::MemoryPages pages;
        EXPECT_EQ(length_of(header), 0U);
        EXPECT_TRUE(events_of(header).empty());
        EXPECT_FALSE(has_room_for_event(header));
        EXPECT_TRUE(Table(header, pages).has_failed());
        EXPECT_FALSE(verify(header, pages));
        EXPECT_FALSE(copy_pages(header, pages, pages));
    }
}

}  // namespace
}  // namespace kvstore::collection

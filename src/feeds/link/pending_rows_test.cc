// How an ordered link gathers changes into rows, and rows into chunks.
#include "feeds/link/pending_rows.h"

#include <gtest/gtest.h>

namespace kvstore::feeds {
namespace {

// The start of the headers of two lists with pages.
constexpr ByteView kOneList =
    "\x82"
    "11111111"
    "seedseed";
constexpr ByteView kOtherList =
    "\x82"
    "22222222"
    "seedseed";

Event string_event(ByteView value) {
    Event event{.key = "k", .stamp = mvcc::LinkStamp()};
    event.record.value = value;
    return event;
}

Event list_event(ByteView header, std::optional<std::vector<PageChange>> pages) {
    Event event = string_event(header);
    event.record.kind = mvcc::ValueKind::kList;
    event.pages = std::move(pages);
    return event;
}

Event delete_event() {
    return {.type = Event::Type::kDelete, .key = "k", .stamp = mvcc::LinkStamp{.is_deleted = true}};
}

using PageChanges = std::vector<PageChange>;
using PageMap = std::map<std::uint64_t, Bytes>;

TEST(PendingRows, KeepEachWriteOfAString) {
    PendingRows pending;

    pending.add(string_event("a"), Revision(1));
    pending.add(delete_event(), Revision(2));
    pending.add(string_event("b"), Revision(3));

    EXPECT_EQ(pending.rows().size(), 3U);
}

TEST(PendingRows, JoinTheChangesOfACollectionAlsoAcrossAnExpiry) {
    PendingRows pending;

    pending.add(list_event(kOneList, PageChanges{{1, "a"}, {2, "b"}}), Revision(1));
    pending.add(delete_event(), Revision(2));
    pending.add(list_event(kOneList, PageChanges{{2, ""}, {3, "c"}}), Revision(2));

    ASSERT_EQ(pending.rows().size(), 1U);
    EXPECT_EQ(pending.rows()[0].pages, (PageMap{{1, "a"}, {2, ""}, {3, "c"}}));
    EXPECT_EQ(pending.cost(), pending.rows()[0].cost());
}

TEST(PendingRows, ForgetThePagesOfAReplacedCollection) {
    PendingRows pending;

    pending.add(list_event(kOneList, std::nullopt), Revision(1));
    pending.add(list_event(kOtherList, PageChanges{{2, "b"}}), Revision(2));

    EXPECT_EQ(pending.rows()[0].pages, (PageMap{{2, "b"}}));
    EXPECT_FALSE(pending.rows()[0].needs_all_pages());
}

TEST(PendingRows, ReadACollectionWholeAtItsLastChangeIfOneLacksPagesOrIsTooLarge) {
    const Bytes large(PendingRows::kCollectionCostMax, 'x');
    for (const auto& first :
         {std::optional<PageChanges>(), std::optional(PageChanges{{1, large}})}) {
        PendingRows pending;

        pending.add(list_event(kOneList, first), Revision(1));
        pending.add(list_event(kOneList, PageChanges{{2, "b"}}), Revision(2));

        EXPECT_TRUE(pending.rows()[0].needs_all_pages());
        EXPECT_EQ(pending.rows()[0].whole_at, Revision(2));
    }
}

TEST(OrderedChunks, AreJoinedUnlessOneStagesPages) {
    Chunk first{.rows = {{.key = "a"}}, .position = "p", .order = ChunkOrder{.after = 1}};
    Chunk idle{.order = ChunkOrder{.after = 2}};
    Chunk staging{.order = ChunkOrder{.after = 3, .staged_pages = "pages"}};

    EXPECT_TRUE(join_chunks(first, idle));
    EXPECT_FALSE(join_chunks(idle, staging));

    EXPECT_EQ(idle.order.value_or(ChunkOrder()).after, 1U);
    EXPECT_EQ(idle.position, "p");
    EXPECT_EQ(idle.rows.size(), 1U);
}

TEST(OrderedChunks, AddNothingToTheMessagesOfOtherLinks) {
    const Chunk released{.rows = {{.key = "a"}}};
    Bytes expected;
    Chunk::released_fields(released)(expected);
    Chunk ordered = released;
    ordered.order = ChunkOrder{.after = 7};

    EXPECT_EQ(encode_fields(released), expected);
    EXPECT_FALSE(decode_fields<Chunk>(expected, "a chunk")->order.has_value());
    EXPECT_TRUE(decode_fields<Chunk>(encode_fields(ordered), "a chunk")->order.has_value());
}

}  // namespace
}  // namespace kvstore::feeds

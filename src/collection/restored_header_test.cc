#include "collection/restored_header.h"

#include <string>

#include <gtest/gtest.h>

#include "collection/table.h"
#include "collection/testing/memory_pages.h"

namespace kvstore::collection {
namespace {

Bytes header_with_fields(Pages& pages, int count) {
    Table table({}, pages);
    for (int i = 0; i < count; ++i) {
        table.put("field" + std::to_string(i), "old");
    }
    return table.finish(Event::kHset, /*keeps_events=*/false);
}

TEST(RestoredHeader, FitsTheSamePagesUnderItsNewId) {
    testing::MemoryPages pages;
    const Bytes header = header_with_fields(pages, 1'000);
    testing::MemoryPages copies;
    for (const auto& [address, node] : pages.nodes) {
        copies.nodes[{77, address.second}] = node;
    }

    const Bytes restored = restored_header(header, 77).value_or(Bytes());

    EXPECT_EQ(verify(restored, copies), pages.nodes.size());
    ASSERT_EQ(events_of(restored).size(), 1U);
    EXPECT_EQ(events_of(restored).front().event, Event::kRestore);
}

TEST(RestoredHeader, GivesNoIdToACollectionWithoutPages) {
    testing::MemoryPages pages;

    const Bytes restored = restored_header(header_with_fields(pages, 2), 77).value_or(Bytes());

    EXPECT_EQ(length_of(restored), 2U);
    EXPECT_EQ(id_of(restored), 0U);
    EXPECT_FALSE(restored_header("no header", 77).has_value());
}

TEST(RestoredHeader, StandsForTheSameStateUntilAPageChanges) {
    testing::MemoryPages pages;
    const Bytes header = header_with_fields(pages, 1'000);
    Table table(header, pages);
    table.put("field7", "new");

    const Bytes changed = table.finish(Event::kHset, /*keeps_events=*/false);

    EXPECT_TRUE(is_same_state(header, restored_header(header, 77).value_or(Bytes())));
    EXPECT_FALSE(is_same_state(header, changed));
    EXPECT_FALSE(is_same_state("no header", "no header"));
}

}  // namespace
}  // namespace kvstore::collection

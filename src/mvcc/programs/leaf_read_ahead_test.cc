#include "mvcc/programs/leaf_read_ahead.h"

#include <gtest/gtest.h>

#include "mvcc/page_key.h"

namespace kvstore::mvcc {
namespace {

Bytes key_of_page(std::uint64_t number) {
    Bytes key;
    make_page_key("k", {.id = 7, .number = number}, key);
    return key;
}

// Height 1, with the pages 3, 9 and 4.
constexpr ByteView kParentOfThree{"\x01\x00\x02\x03\x01\x00\x02\x09\x01\x00\x02\x04\x01", 13};

TEST(LeafReadAhead, NamesAllLeavesAtTheSecondMissBelowOneParent) {
    LeafReadAhead ahead;
    EXPECT_TRUE(ahead.on_miss(key_of_page(1)).empty());
    ahead.on_page(key_of_page(1), kParentOfThree);

    EXPECT_TRUE(ahead.on_miss(key_of_page(3)).empty());
    EXPECT_TRUE(ahead.on_miss(key_of_page(50)).empty());
    EXPECT_EQ(ahead.on_miss(key_of_page(9)),
              (std::vector{key_of_page(3), key_of_page(9), key_of_page(4)}));
    EXPECT_TRUE(ahead.on_miss(key_of_page(4)).empty());
}

TEST(LeafReadAhead, LeavesLookupsAlone) {
    LeafReadAhead ahead;
    for (std::uint64_t parent = 10; parent < 20; ++parent) {
        ahead.on_page(key_of_page(parent), kParentOfThree);
        EXPECT_TRUE(ahead.on_miss(key_of_page(9)).empty());
    }
}

}  // namespace
}  // namespace kvstore::mvcc

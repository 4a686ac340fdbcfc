#include "storage/history/patch.h"

#include <array>
#include <vector>

#include <gtest/gtest.h>

namespace kvstore::storage::history {
namespace {

Bytes patch_of(std::size_t body_size, ByteView head, std::vector<Splice> splices) {
    Bytes encoded;
    put_patch(encoded, /*base_age=*/3, body_size, head, splices);
    return encoded;
}

TEST(HistoryPatch, HasTheDocumentedBytes) {
    const Bytes encoded = patch_of(300, "H", {{.offset = 7, .size = 1, .bytes = "ab"}});

    EXPECT_EQ(encoded,
              "\x03\xac\x02\x01H\x07\x01\x02"
              "ab");
}

TEST(HistoryPatch, AChainGivesTheNewestHeadAndEveryChangeOfTheBody) {
    const std::array newest_first{
        patch_of(7, "third:", {}),
        patch_of(6, "2:", {{.offset = 0, .size = 1, .bytes = "A"}, {.offset = 6, .bytes = "!"}}),
        patch_of(5, "one:", {{.offset = 2, .size = 1, .bytes = "CC"}}),
    };

    EXPECT_EQ(apply_patches("old head:abcde", newest_first), "third:AbCCde!");
}

TEST(HistoryPatch, IsRefusedForABodyOfAnotherSize) {
    const std::array chain{patch_of(4, "h", {}), patch_of(5, "h", {})};

    EXPECT_EQ(apply_patches("abcd", std::span(chain).last(1)), std::nullopt);
    EXPECT_EQ(apply_patches("abcde", chain), std::nullopt);
}

TEST(HistoryPatch, ASpliceBeyondItsBodyIsUnreadable) {
    Bytes encoded = patch_of(9, "h", {{.offset = 7, .size = 2, .bytes = "ab"}});
    Patch patch;
    ASSERT_TRUE(decode_patch(encoded, patch));

    encoded[1] = 8;

    EXPECT_FALSE(decode_patch(encoded, patch));
}

}  // namespace
}  // namespace kvstore::storage::history

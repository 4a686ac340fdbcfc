#include "mvcc/page_key.h"

#include <cstdint>
#include <vector>

#include <gtest/gtest.h>

#include "mvcc/command.h"

namespace kvstore::mvcc {
namespace {

// In rising order, with the bytes that escaping treats specially.
std::vector<Bytes> page_owners() {
    return {"",
            Bytes(1, '\0'),
            Bytes(2, '\0'),
            "a",
            Bytes("a\0", 2),
            Bytes("a\0\xff", 3),
            "a\1",
            "ab",
            "\xff\xff"};
}

Bytes key_of_page(ByteView owner, std::uint64_t id, std::uint64_t number) {
    Bytes key;
    make_page_key(owner, {.id = id, .number = number}, key);
    return key;
}

TEST(PageKey, TellsItsOwnerAndAddress) {
    for (const Bytes& owner : page_owners()) {
        const Bytes key = key_of_page(owner, UINT64_MAX - 1, 256);

        const auto page = parse_page_key(key);

        ASSERT_TRUE(page.has_value());
        EXPECT_EQ(page->owner, owner);
        EXPECT_EQ(owner_of(key), owner);
        EXPECT_EQ(page->address.id, UINT64_MAX - 1);
        EXPECT_EQ(page->address.number, 256U);
    }
}

TEST(PageKey, AnyOtherKeyOwnsItself) {
    const Bytes whole = key_of_page("a", 1, 1);
    for (std::size_t size = 0; size < whole.size(); ++size) {
        const Bytes key = whole.substr(0, size);

        EXPECT_FALSE(parse_page_key(key).has_value()) << size;
        EXPECT_EQ(owner_of(key), key);
    }
}

TEST(PageKey, ADropMarkerComesRightBeforeItsPages) {
    EXPECT_LT(key_of_page("a", 255, UINT64_MAX), key_of_page("a", 256, 0));
    EXPECT_LT(key_of_page("a", 256, 0), key_of_page("a", 256, 1));
}

TEST(PageKey, ARangeHasThePagesOfExactlyItsKeys) {
    for (const Bytes& from : page_owners()) {
        for (const Bytes& to : page_owners()) {
            const PageRange range = pages_of(from, to);
            for (const Bytes& owner : page_owners()) {
                for (const Bytes& key :
                     {key_of_page(owner, 1, 0), key_of_page(owner, UINT64_MAX, UINT64_MAX)}) {
                    EXPECT_EQ(key >= range.from && key < range.to,
                              owner >= from && (to.empty() || owner < to));
                }
            }
        }
    }
}

TEST(PageCopies, AViewLastsWhileOtherSlotsAreUsed) {
    PageCopies copies;
    copies.keep(0, "replaced");
    const ByteView first = copies.keep(0, "first");

    for (unsigned slot = 1; slot < 100; ++slot) {
        EXPECT_EQ(copies.keep(slot, "other"), "other");
    }

    EXPECT_EQ(first, "first");
}

TEST(PageKey, TheLongestOwnerFitsIntoAKey) {
    EXPECT_LE(key_of_page(Bytes(kCollectionKeyBytesMax, '\0'), 1, 1).size(), kKeyBytesMax);
}

}  // namespace
}  // namespace kvstore::mvcc

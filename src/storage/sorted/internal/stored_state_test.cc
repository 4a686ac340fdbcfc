#include "storage/sorted/internal/stored_state.h"

#include <gtest/gtest.h>

namespace kvstore::storage::sorted {
namespace {

TEST(StoredState, ReadsBackWhatItWrote) {
    StoredState state;
    state.applied = Index(0x0123456789abcdefULL);
    state.prefixes = {9, 2, 200, 255, 5, 77};
    state.has_lookups = true;
    state.dead = {1, 3};

    const Result<StoredState> read = StoredState::decode(state.encode());

    ASSERT_TRUE(read.ok());
    EXPECT_EQ(read->applied, state.applied);
    EXPECT_EQ(read->prefixes, state.prefixes);
    EXPECT_EQ(read->dead, state.dead);
}

// The format of version 1, byte by byte: engines of today must read it for ever.
TEST(StoredState, KeepsItsFormat) {
    StoredState state;
    state.applied = Index(258);
    state.dead = {7};

    EXPECT_EQ(state.encode(), Bytes("\x01\x02\x01\0\0\0\0\0\0\x01\x02\x03\x04\x05\x07", 15));
}

TEST(StoredState, GivesLookupsAFreePrefixInTheFirstFormat) {
    const Bytes released("\x01\x02\x01\0\0\0\0\0\0\x01\x06\x03\x04\x05\x02\x07", 16);

    const Result<StoredState> read = StoredState::decode(released);

    ASSERT_TRUE(read.ok());
    EXPECT_EQ(read->prefix(Table::kLookup), 8);
    EXPECT_EQ(read->encode(), released);
}

TEST(StoredState, FindsAPrefixThatIsNeitherUsedNorDead) {
    StoredState state;
    state.dead = {7, 9};
    EXPECT_EQ(state.find_free_prefix(), 8);

    state.dead.clear();
    for (int prefix = 7; prefix < 256; ++prefix) {
        state.dead.push_back(static_cast<std::uint8_t>(prefix));
    }
    EXPECT_EQ(state.find_free_prefix(), std::nullopt);
}

TEST(StoredState, RefusesWhatItCannotHaveWritten) {
    const Bytes good = StoredState().encode();
    for (std::size_t size = 0; size < good.size(); ++size) {
        EXPECT_FALSE(StoredState::decode(ByteView(good).substr(0, size)).ok()) << size;
    }
    Bytes newer = good;
    newer.front() = 3;
    EXPECT_EQ(StoredState::decode(newer).status().code(), Code::kCorruption);
    Bytes twice = good + '\x03';
    EXPECT_EQ(StoredState::decode(twice).status().code(), Code::kCorruption);
    Bytes reserved = good + '\0';
    EXPECT_EQ(StoredState::decode(reserved).status().code(), Code::kCorruption);
}

}  // namespace
}  // namespace kvstore::storage::sorted

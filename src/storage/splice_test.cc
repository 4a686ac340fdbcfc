#include "storage/splice.h"

#include <cstdint>
#include <vector>

#include <gtest/gtest.h>

#include "base/random.h"

namespace kvstore::storage {
namespace {

Bytes random_text(Random& random, std::size_t size) {
    Bytes text(size, '\0');
    for (char& each : text) {
        each = static_cast<char>(random.below(256));
    }
    return text;
}

TEST(Splices, FoundBetweenSimilarValuesLeadFromOneToTheOther) {
    for (std::uint64_t seed = 1; seed <= 300; ++seed) {
        SCOPED_TRACE(seed);
        Random random(seed);
        const Bytes before = random_text(random, random.between(2'000, 5'000));
        Bytes after = before;
        for (std::uint64_t left = random.below(10); left > 0; --left) {
            ++after[random.below(after.size())];
        }
        after.resize(after.size() + random.below(3) * 50 - 50, 'x');

        std::vector<Splice> splices;
        ASSERT_TRUE(find_splices(before, after, splices));

        Bytes in_place = "head" + before;
        apply_splices(splices, in_place, 4);
        Bytes copied = "something else";
        copy_spliced(before, splices, copied);
        ASSERT_TRUE(in_place == "head" + after && copied == after);
        ASSERT_EQ(size_after(before.size(), splices), after.size());
        ASSERT_TRUE(keeps_offsets(splices, before.size()));
    }
}

TEST(Splices, AreNotFoundBetweenUnrelatedValues) {
    Random random(1);
    std::vector<Splice> splices;

    EXPECT_FALSE(find_splices(random_text(random, 9'000), random_text(random, 9'000), splices));
    EXPECT_LT(splices.at(0).size, 1'000U) << "it gave up early";
    EXPECT_FALSE(find_splices(Bytes(100, 'a'), Bytes(9'000, 'a'), splices));
}

TEST(Splices, AnInsertionMovesTheBytesBehindIt) {
    const Splice inserted{.offset = 2, .bytes = "x"};

    EXPECT_FALSE(keeps_offsets({&inserted, 1}, 3));
    EXPECT_TRUE(keeps_offsets({&inserted, 1}, 2));
}

TEST(Splices, AnOverwriteFillsAGapWithZeros) {
    const auto overwritten = [](std::size_t offset) {
        Bytes value = "abcd";
        Bytes padded;
        const Splice splice = overwrite_at(value.size(), offset, "XY", padded);
        apply_splices({&splice, 1}, value);
        return value;
    };

    EXPECT_EQ(overwritten(1), "aXYd");
    EXPECT_EQ(overwritten(3), "abcXY");
    EXPECT_EQ(overwritten(4), "abcdXY");
    EXPECT_EQ(overwritten(6), Bytes("abcd\0\0XY", 8));
}

}  // namespace
}  // namespace kvstore::storage

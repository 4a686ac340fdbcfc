#include "quorum/row.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>

#include <gtest/gtest.h>

#include "base/random.h"
#include "quorum/planted_bugs.h"

namespace kvstore::quorum {
namespace {

// All numbers are small, so that stamps and shares often meet. Times lie below 20 ms.
Row random_row(Random& random) {
    const auto end = [&random] {
        return random.chance(1, 2)
                   ? End()
                   : End{.stamp = Version(random.below(9), 0), .at_ms = random.below(12)};
    };
    Row row{.stamp = {.time = Version(random.between(1, 3), 0),
                      .node = NodeId(random.between(1, 2)),
                      .tie = random.below(2)}};
    if (random.chance(2, 3)) {
        row.has_value = true;
        row.end = end();
        row.value = ByteView("7\xff").substr(random.below(3));
    } else if (random.chance(1, 3)) {
        row = Row();
    }
    for (std::uint64_t born = row.stamp.time.milliseconds() + 1; born <= 5; ++born) {
        for (std::uint64_t life = 1; life <= 2 && random.chance(1, 3); ++life) {
            row.shares.push_back({.born = Version(born, 0),
                                  .life = life,
                                  .last = Version(born + random.below(3), 0),
                                  .sum = static_cast<std::int64_t>(random.below(9)) - 4,
                                  .end = end()});
        }
    }
    return row;
}

Row merged_row(Row row, const Row& other) {
    merge(row, other);
    return row;
}

// These three laws make every order, grouping and repetition give one row.
testing::AssertionResult does_merge_keep_its_laws() {
    for (std::uint64_t seed = 1; seed <= 5000; ++seed) {
        Random random(seed);
        const Row first = random_row(random);
        const Row second = random_row(random);
        const Row third = random_row(random);
        const Row row = merged_row(first, second);
        if (row != merged_row(second, first) || row != merged_row(row, row) ||
            merged_row(row, third) != merged_row(first, merged_row(second, third))) {
            return testing::AssertionFailure() << "seed " << seed;
        }
    }
    return testing::AssertionSuccess();
}

testing::AssertionResult do_deleted_rows_stay_gone() {
    for (std::uint64_t seed = 1; seed <= 500; ++seed) {
        Random random(seed);
        Row late = random_row(random);
        Row stored = merged_row(late, {.stamp = {.time = Version(20, 0)}});
        trim(stored, {.gc_watermark_ms = 20});
        const bool was_trimmed = stored.is_absent();
        drop_late_pieces(late, stored, 20);
        if (!was_trimmed || is_live(merged_row(stored, late), 0)) {
            return testing::AssertionFailure() << "seed " << seed;
        }
    }
    return testing::AssertionSuccess();
}

TEST(QuorumRow, MergingInAnyOrderGivesOneRow) {
    EXPECT_TRUE(does_merge_keep_its_laws());
}

TEST(QuorumRow, MergingKeepsTheHigherStampAndTellsOfAChange) {
    for (std::uint64_t seed = 1; seed <= 3000; ++seed) {
        Random random(seed);
        const Row before = random_row(random);
        const Row other = random_row(random);
        Row row = before;
        const bool has_changed = merge(row, other);
        ASSERT_EQ(has_changed, row != before) << "seed " << seed;
        ASSERT_EQ(row.stamp, std::max(before.stamp, other.stamp)) << "seed " << seed;
    }
}

TEST(QuorumRow, IsReadAsWrittenAndRefusedWithACutHeadOrANewFlag) {
    for (std::uint64_t seed = 1; seed <= 200; ++seed) {
        Random random(seed);
        const Row row = random_row(random);
        Bytes stored = encode_row(row);
        ASSERT_EQ(decode_row(stored), row) << "seed " << seed;
        for (std::size_t size = 0; size < stored.size() - row.value.size(); ++size) {
            ASSERT_FALSE(decode_row(ByteView(stored).substr(0, size))) << "seed " << seed;
        }
        stored[0] |= 8;
        ASSERT_FALSE(decode_row(stored)) << "seed " << seed;
    }
}

TEST(QuorumRow, AMarkTrimsFromTheDueTimeOnAndTakesNothingThatLives) {
    for (std::uint64_t seed = 1; seed <= 5000; ++seed) {
        Random random(seed);
        const Row row = random_row(random);
        const std::uint64_t gc_watermark_ms = random.below(14);
        Row trimmed = row;
        trim(trimmed, {.gc_watermark_ms = gc_watermark_ms});
        ASSERT_EQ(trimmed != row, due_ms(row) != 0 && due_ms(row) <= gc_watermark_ms)
            << "seed " << seed;
        ASSERT_EQ(is_live(trimmed, gc_watermark_ms), is_live(row, gc_watermark_ms))
            << "seed " << seed;
        ASSERT_TRUE(due_ms(trimmed) == 0 || due_ms(trimmed) > gc_watermark_ms) << "seed " << seed;
    }
}

TEST(QuorumRow, AFlushTakesOnlyThePiecesFromBeforeIt) {
    const Share older{.born = Version(2, 0), .last = Version(2, 0)};
    const Share newer{.born = Version(2, 1), .last = Version(2, 1)};
    Row row{.stamp = {.time = Version(1, 0)}, .has_value = true, .shares = {older, newer}};

    trim(row, {.flush = Version(2, 0)});

    EXPECT_EQ(row, Row{.shares = {newer}});
}

TEST(QuorumRow, ALateCopyDoesNotBringBackADeletedRow) {
    EXPECT_TRUE(do_deleted_rows_stay_gone());
}

TEST(QuorumRow, ACopyKeepsThePiecesThatAreStoredOrAboveTheMark) {
    for (std::uint64_t seed = 1; seed <= 500; ++seed) {
        Random random(seed);
        const Row row = random_row(random);
        Row copy = row;
        drop_late_pieces(copy, row, 20);
        drop_late_pieces(copy, Row(), 0);
        ASSERT_EQ(copy, row) << "seed " << seed;
    }
}

#ifdef KVSTORE_PLANTED_BUGS
TEST(QuorumRow, EachPlantedBugOfMergingIsCaught) {
    for (const PlantedBug bug : {bugs::kQuorumKeepsLowerStamp,
                                 bugs::kQuorumKeepsFirstOfEqual,
                                 bugs::kQuorumExpiryMovesOn,
                                 bugs::kQuorumCounterSendsSteps}) {
        const ScopedPlantedBug planted(bug);
        EXPECT_FALSE(does_merge_keep_its_laws()) << bug.name();
    }
}

TEST(QuorumRow, TakingLateCopiesIsCaught) {
    const ScopedPlantedBug planted(bugs::kQuorumTakesLateCopies);
    EXPECT_FALSE(do_deleted_rows_stay_gone());
}
#endif

}  // namespace
}  // namespace kvstore::quorum

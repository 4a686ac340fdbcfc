#include "server/node/thread_sharing.h"

#include <gtest/gtest.h>

namespace kvstore::server {
namespace {

using config::Placement;
using Usage = ThreadSharing::Usage;

constexpr Usage kCalm{.busy = 0.1};
constexpr Usage kBusy{.busy = 0.9};
constexpr Usage kCrowded{.busy = 1.2, .waited = 0.6, .idle = 0};
constexpr int kNever = 10'000;

// Returns: the number of updates that change the state, or kNever.
int count_until_change(ThreadSharing& sharing, const Usage& usage) {
    const bool was_shared = sharing.is_shared();
    int count = 0;
    for (; count < kNever && sharing.is_shared() == was_shared; ++count) {
        sharing.update(usage);
    }
    return count;
}

TEST(ThreadSharing, BeginsAfterASecondOfLowLoadAndEndsAtOnceWithLoad) {
    for (const Placement placement : {Placement::kLoad, Placement::kEager}) {
        ThreadSharing sharing(placement);
        ASSERT_FALSE(sharing.is_shared());

        EXPECT_EQ(count_until_change(sharing, kCalm), 10);
        EXPECT_EQ(count_until_change(sharing, {.busy = 0.45}), kNever);
        EXPECT_EQ(count_until_change(sharing, kBusy), 1);
        EXPECT_EQ(count_until_change(sharing, {.busy = 0.35}), kNever);
    }
}

TEST(ThreadSharing, TriesSeparateThreadsLessOftenWhileCpusStayShort) {
    ThreadSharing sharing(Placement::kLoad);

    for (const int hold : {100, 200, 400, 600, 600}) {
        EXPECT_EQ(count_until_change(sharing, kCrowded), 3);
        EXPECT_EQ(count_until_change(sharing, kBusy), hold);
    }

    EXPECT_EQ(count_until_change(sharing, kBusy), kNever);
    EXPECT_EQ(count_until_change(sharing, kCrowded), 3);
    EXPECT_EQ(count_until_change(sharing, kBusy), 100);
}

TEST(ThreadSharing, NoticesAShortageOfCpusOverSeveralShortBursts) {
    ThreadSharing sharing(Placement::kLoad);
    sharing.update(kCrowded);
    sharing.update(kCrowded);
    ASSERT_EQ(count_until_change(sharing, kCalm), 10);
    ASSERT_EQ(count_until_change(sharing, kBusy), 1);

    EXPECT_EQ(count_until_change(sharing, kCrowded), 1);
}

TEST(ThreadSharing, EndsSoonWhenACpuBecomesIdle) {
    ThreadSharing sharing(Placement::kLoad);
    ASSERT_EQ(count_until_change(sharing, kCrowded), 3);

    EXPECT_EQ(count_until_change(sharing, {.busy = 0.9, .idle = 1}), 2);
    EXPECT_EQ(count_until_change(sharing, kBusy), kNever);
}

TEST(ThreadSharing, KeepsThreadsThatDoMoreThanOneCould) {
    for (const Usage usage : {Usage{.busy = 1.8, .waited = 0.6, .idle = 0},
                              Usage{.busy = 8, .waited = 7.5, .idle = 0},
                              Usage{.busy = 0.8, .waited = 0.1, .idle = 0},
                              Usage{.busy = 1.2, .waited = 0.6},
                              Usage{.busy = 1.2, .waited = 0.6, .idle = 1}}) {
        ThreadSharing sharing(Placement::kLoad);

        EXPECT_EQ(count_until_change(sharing, usage), kNever) << usage.busy;
    }
}

TEST(ThreadSharing, FollowsThePlacement) {
    ThreadSharing eager(Placement::kEager);
    ThreadSharing spread(Placement::kSpread);
    ThreadSharing shuffle(Placement::kShuffle);

    EXPECT_EQ(count_until_change(eager, kCrowded), kNever);
    EXPECT_EQ(count_until_change(spread, kCalm), kNever);
    EXPECT_EQ(count_until_change(shuffle, kBusy), 1);
    EXPECT_EQ(count_until_change(shuffle, kCalm), 1);
}

}  // namespace
}  // namespace kvstore::server

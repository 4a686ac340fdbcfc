#include "replication/node_clock.h"

#include <gtest/gtest.h>

#include "sim/world.h"

namespace kvstore::replication {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

class KnownClocks : public ::testing::Test {
protected:
    // That of another node, `ahead` of the truth, known to `error`.
    void hear(std::uint64_t node, Duration ahead, Duration error = {}) {
        const auto wall = truth_ms() + ahead / milliseconds(1);
        clock_.note_peer(NodeId(node), static_cast<std::uint64_t>(wall), clock_.counted(), error);
    }
    // What a right clock shows.
    [[nodiscard]] std::int64_t truth_ms() const {
        return static_cast<std::int64_t>(to_unix_ms(machine_.env().clock.wall_now())) -
               own_ahead_ / milliseconds(1);
    }
    void jump(Duration span) {
        machine_.jump_wall_clock(span);
        own_ahead_ += span;
    }
    // How wrong this node is about the date.
    [[nodiscard]] std::int64_t error_ms() const {
        return static_cast<std::int64_t>(clock_.wall_ms()) - truth_ms();
    }

    sim::World world_{1};
    sim::Host& machine_ = world_.add_host("n1");
    Duration own_ahead_{};
    NodeClock clock_{machine_.env().clock};
};

TEST_F(KnownClocks, AloneItsOwnIsRight) {
    jump(seconds(3'600));

    EXPECT_EQ(clock_.distance_ms(), 0);
    EXPECT_EQ(error_ms(), 3'600'000);
}

TEST_F(KnownClocks, TheDateNeverLagsBehindARightWallClock) {
    machine_.set_wall_clock_skew(std::chrono::microseconds(500));
    for (int i = 0; i < 20; ++i) {
        clock_.look();
        world_.run_for(std::chrono::microseconds(100));

        EXPECT_EQ(error_ms(), 0) << i;
    }
}

TEST_F(KnownClocks, OfTwoNobodyCanSayWhichIsWrong) {
    hear(2, seconds(3'600));

    EXPECT_FALSE(clock_.is_far());
    EXPECT_FALSE(clock_.is_far(NodeId(2)));
    EXPECT_EQ(error_ms(), 0);
}

TEST_F(KnownClocks, OneThatJumpsIsFoundAtTheNextLook) {
    hear(2, milliseconds(3));
    hear(3, milliseconds(-4));
    for (const Duration wrong : {Duration(seconds(3'600)), Duration(-seconds(86'400))}) {
        jump(wrong);
        EXPECT_TRUE(clock_.is_far());
        EXPECT_LE(std::abs(error_ms()), 4);
        jump(-wrong);
        EXPECT_FALSE(clock_.is_far());
        EXPECT_EQ(error_ms(), 0);
    }
}

TEST_F(KnownClocks, OfALittleSkewTheMiddleCountsToo) {
    hear(2, milliseconds(0));
    hear(3, milliseconds(0));
    jump(milliseconds(20));
    EXPECT_EQ(error_ms(), 20);
    jump(milliseconds(480));

    EXPECT_FALSE(clock_.is_far());
    EXPECT_EQ(error_ms(), 0);
}

// Answers that took long tell little, and nothing against the own clock.
TEST_F(KnownClocks, WhatIsKnownMoreExactlyStays) {
    hear(2, milliseconds(80), milliseconds(100));
    hear(3, milliseconds(80), milliseconds(100));
    EXPECT_EQ(error_ms(), 0) << "as good as the others";

    hear(2, milliseconds(40), milliseconds(1));
    hear(3, milliseconds(40), milliseconds(1));
    hear(2, milliseconds(90), milliseconds(100));
    EXPECT_EQ(error_ms(), 40) << "the others agree";

    hear(2, milliseconds(400), milliseconds(100));
    hear(3, milliseconds(400), milliseconds(100));
    EXPECT_EQ(error_ms(), 400) << "they were set";
}

TEST_F(KnownClocks, AnothersThatIsWrongIsNamed) {
    hear(2, seconds(60));
    hear(3, milliseconds(1));

    EXPECT_TRUE(clock_.is_far(NodeId(2)));
    EXPECT_FALSE(clock_.is_far(NodeId(3)));
    EXPECT_FALSE(clock_.is_far(NodeId(4))) << "it was never heard";
    EXPECT_FALSE(clock_.is_far());
}

TEST_F(KnownClocks, ThoseOfNodesThatLeftAndThoseOfLongAgoDoNotCount) {
    hear(2, seconds(60));
    hear(3, seconds(60));
    ASSERT_TRUE(clock_.is_far());
    clock_.keep_peers({NodeId(2), NodeId(3)});
    EXPECT_TRUE(clock_.is_far());

    clock_.keep_peers({NodeId(2)});
    EXPECT_FALSE(clock_.is_far());
    hear(3, seconds(60));
    world_.run_for(NodeClock::kMemory + seconds(1));
    clock_.keep_peers({NodeId(2), NodeId(3)});
    EXPECT_FALSE(clock_.is_far());
}

TEST_F(KnownClocks, ItIsUnsureUntilAnotherWasHeardOrLongSilent) {
    EXPECT_FALSE(clock_.is_unsure()) << "alone";
    clock_.keep_peers({NodeId(2), NodeId(3)});
    EXPECT_TRUE(clock_.is_unsure());
    EXPECT_EQ(clock_.earliest_ms(), 0U);
    hear(2, milliseconds(0));
    EXPECT_FALSE(clock_.is_unsure());

    clock_.keep_peers({NodeId(3)});
    EXPECT_TRUE(clock_.is_unsure());
    world_.run_for(NodeClock::kFirstWords);
    EXPECT_FALSE(clock_.is_unsure());
}

TEST_F(KnownClocks, AJumpAheadOfMostClocksIsDoubtedForAWhile) {
    hear(2, milliseconds(0));
    hear(3, milliseconds(0));
    clock_.look();
    const std::uint64_t before = clock_.wall_ms();
    hear(2, seconds(3'600));
    hear(3, seconds(3'600));
    clock_.look();
    EXPECT_EQ(clock_.wall_ms(), before);
    EXPECT_EQ(clock_.earliest_ms(), before);

    world_.run_for(NodeClock::kDoubt);
    clock_.look();
    EXPECT_EQ(clock_.wall_ms(), before + 3'610'000);
    EXPECT_EQ(clock_.earliest_ms(), clock_.wall_ms());
    hear(2, milliseconds(0));
    hear(3, milliseconds(0));
    EXPECT_EQ(clock_.earliest_ms(), before + 10'000) << "back at once";
}

TEST_F(KnownClocks, AloneItsOwnIsBelievedAtOnceWhereItGoesBackAndLaterWhereItGoesAhead) {
    clock_.look();
    for (int round = 0; round < 2; ++round) {
        jump(seconds(3'600));
        clock_.look();
        EXPECT_EQ(error_ms(), 0);
        world_.run_for(NodeClock::kDoubt - seconds(1));
        clock_.look();
        EXPECT_EQ(error_ms(), 0);
        jump(-seconds(3'600));
        clock_.look();
        EXPECT_EQ(error_ms(), 0);
        world_.run_for(seconds(2));
    }
    jump(-seconds(60));
    EXPECT_EQ(error_ms(), -60'000);
    clock_.look();
    jump(seconds(3'600));
    clock_.look();
    world_.run_for(NodeClock::kDoubt - seconds(1));
    jump(seconds(3'600));
    clock_.look();
    world_.run_for(seconds(2));
    clock_.look();
    EXPECT_EQ(error_ms(), -60'000) << "one that jumps on is doubted anew";
    world_.run_for(NodeClock::kDoubt);
    clock_.look();
    EXPECT_EQ(error_ms(), 7'140'000);
}

// It was behind, and nobody had said so.
TEST_F(KnownClocks, TheMiddleOfAllIsBelievedAsSoonAsItIsKnown) {
    jump(-seconds(3'600));
    clock_.look();
    hear(2, milliseconds(0));
    hear(3, milliseconds(0));
    clock_.look();
    EXPECT_EQ(error_ms(), 0);
}

// Of nodes that all know one another's clocks, at least one is never far, so that somebody may
// lead.
TEST_F(KnownClocks, SomebodyIsAlwaysRight) {
    for (const std::vector<int>& ahead : std::vector<std::vector<int>>{
             {0, 3'600, -3'600}, {0, 0, 3'600}, {0, 10, 20, 30}, {0, 0, 60, 60}, {1, 2, 3, 4, 5}}) {
        std::size_t right = 0;
        for (std::size_t own = 0; own < ahead.size(); ++own) {
            NodeClock clock(machine_.env().clock);
            for (std::size_t other = 0; other < ahead.size(); ++other) {
                if (other != own) {
                    const auto wall =
                        truth_ms() + std::int64_t{1'000} * (ahead[other] - ahead[own]);
                    clock.note_peer(
                        NodeId(other + 1), static_cast<std::uint64_t>(wall), clock.counted());
                }
            }
            right += clock.is_far() ? 0U : 1U;
        }
        EXPECT_GE(right, 1U);
    }
}

TEST_F(KnownClocks, ACopyKnowsTheDateAsSoonAsTheHomeCoreDoes) {
    SharedClock shared;
    clock_.publish_to(&shared);
    clock_.expect_peers();
    clock_.look();
    NodeClock copy(machine_.env().clock);
    copy.follow(clock_);
    ASSERT_EQ(copy.earliest_ms(), 0U);

    hear(2, -seconds(5));
    clock_.publish_date();

    EXPECT_EQ(copy.earliest_ms(), static_cast<std::uint64_t>(truth_ms() - 5'000));
}

}  // namespace
}  // namespace kvstore::replication

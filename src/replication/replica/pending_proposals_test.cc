// Who is told what, when an entry of whatever term is committed.
#include "replication/replica/pending_proposals.h"

#include <deque>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "replication/testing/told.h"

namespace kvstore::replication {
namespace {

using testing::Told;

class Pending : public ::testing::Test {
protected:
    // Takes `count` commands, and gives them places from `index` of `term` on.
    void place(std::size_t count, std::uint64_t index, std::uint64_t term) {
        gather(count);
        place_gathered(count, index, term);
    }
    void place_gathered(std::size_t count, std::uint64_t index, std::uint64_t term) {
        std::vector<raft::Payload> entries;
        entries.reserve(count);
        for (std::size_t i = 0; i < count; ++i) {
            entries.push_back(raft::Payload::copy_of(std::to_string(index + i)));
        }
        pending_.place_gathered({.term = Term(term), .first = Index(index)}, entries);
    }
    void gather(std::size_t count) {
        for (std::size_t i = 0; i < count; ++i) {
            pending_.gather(&told_.emplace_back(), 10);
        }
    }
    Proposal* take(std::uint64_t index, std::uint64_t term) {
        return pending_.take(Index(index), Term(term), lost_);
    }

    std::vector<PendingProposals::Lost> lost_;
    NodeCount bytes_;
    std::deque<Told> told_;
    PendingProposals pending_{bytes_};
};

TEST_F(Pending, EachWaitsForTheEntryAtItsPlace) {
    place(2, 5, 1);
    EXPECT_EQ(take(4, 1), nullptr);
    EXPECT_EQ(take(5, 1), &told_[0]);
    EXPECT_EQ(take(6, 1), &told_[1]);
    EXPECT_TRUE(pending_.empty());
    EXPECT_EQ(bytes_.value(), 0U);
}

TEST_F(Pending, AnEntryOfALaterTermEndsAllThatWereProposedBeforeIt) {
    place(3, 5, 1);
    place(1, 6, 3);
    EXPECT_EQ(take(5, 2), nullptr);
    ASSERT_EQ(lost_.size(), 3U);
    for (std::size_t i = 0; i < 3; ++i) {
        EXPECT_EQ(lost_[i].proposal, &told_[i]);
        EXPECT_EQ(lost_[i].entry.view(), std::to_string(5 + i));
    }
    EXPECT_EQ(take(6, 3), &told_[3]);
    EXPECT_EQ(bytes_.value(), 0U);
}

TEST_F(Pending, WhatAReceivedStateMayHoldIsNotKnown) {
    place(2, 5, 1);
    pending_.pass_over(Index(5), Term(1));
    EXPECT_EQ(told_[0].failure.effect(), Effect::kUnknown);
    EXPECT_FALSE(told_[1].is_over());
    EXPECT_EQ(take(6, 1), &told_[1]);
}

TEST_F(Pending, GivingUpLeavesWhatIsBeingApplied) {
    place(3, 5, 1);
    gather(1);
    pending_.give_up(Index(6), Status(Code::kUnavailable, "lost").with_unknown_effect());
    EXPECT_FALSE(told_[0].is_over());
    EXPECT_FALSE(told_[1].is_over());
    EXPECT_EQ(told_[2].failure.effect(), Effect::kUnknown);
    EXPECT_TRUE(told_[3].is_over());
    EXPECT_EQ(take(5, 1), &told_[0]);
    EXPECT_EQ(take(6, 1), &told_[1]);
}

TEST_F(Pending, ARefusalReachesOnlyWhatHasNoPlace) {
    place(1, 5, 1);
    gather(2);
    EXPECT_EQ(pending_.take_gathered(), (std::vector<Proposal*>{&told_[1], &told_[2]}));
    place(1, 6, 1);
    EXPECT_EQ(take(5, 1), &told_[0]);
    EXPECT_EQ(take(6, 1), &told_[3]);
}

}  // namespace
}  // namespace kvstore::replication

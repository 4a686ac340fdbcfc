// Values that run out, by hand.
#include "history/checks/expiry.h"

#include <string>
#include <string_view>

#include <gtest/gtest.h>

#include "history/checks/verify.h"
#include "history/testing/script.h"

namespace kvstore::history {
namespace {

using testing::parse_script;

Verdict judged(std::string_view script, Clocks clocks = Clocks::kAgree) {
    return verify(with_expiries(parse_script(script), clocks)).verdict();
}

const std::string kWrite = "1 0 10 write a expires=100..110\n";

TEST(Expiry, AValueIsSeenUntilItsTimeIsUp) {
    EXPECT_EQ(judged(kWrite + "2 20 30 read -> a\n 2 120 130 read -> -"), Verdict::kHolds);
    EXPECT_EQ(judged(kWrite + "2 20 30 read -> -"), Verdict::kViolated) << "gone before";
    EXPECT_EQ(judged(kWrite + "2 111 120 read -> a"), Verdict::kViolated) << "seen afterwards";
}

TEST(Expiry, WithinTheSpanItMayBeSeenOrNot) {
    EXPECT_EQ(judged(kWrite + "2 101 109 read -> a"), Verdict::kHolds);
    EXPECT_EQ(judged(kWrite + "2 101 109 read -> -"), Verdict::kHolds);
    EXPECT_EQ(judged(kWrite + "2 90 100 read -> -"), Verdict::kHolds) << "at its first moment";
    EXPECT_EQ(judged(kWrite + "2 110 120 read -> a"), Verdict::kHolds) << "at its last moment";
}

TEST(Expiry, WhatIsGoneDoesNotComeBack) {
    const std::string reads = "2 101 103 read -> -\n 3 105 107 read -> a";

    EXPECT_EQ(judged(kWrite + reads), Verdict::kViolated);
    EXPECT_EQ(judged(kWrite + reads, Clocks::kDiffer), Verdict::kHolds) << "another node's clock";
}

TEST(Expiry, AValueThatNobodyAcknowledgedMayBeSeenAtAnyTime) {
    const std::string write = "1 0 ? write a expires=100..\n";

    EXPECT_EQ(judged(write + "2 500 510 read -> a"), Verdict::kHolds);
    EXPECT_EQ(judged(write + "2 20 30 read -> a\n 2 40 50 read -> -"), Verdict::kViolated);
}

TEST(Expiry, ALaterWriteStays) {
    const std::string again = kWrite + "1 20 30 write b\n";

    EXPECT_EQ(judged(again + "2 120 130 read -> b"), Verdict::kHolds);
    EXPECT_EQ(judged(again + "2 120 130 read -> -"), Verdict::kViolated)
        << "the end of the value before it";
    EXPECT_EQ(judged(again + "2 120 130 read -> a"), Verdict::kViolated);
}

TEST(Expiry, WhereClocksDifferOnlyReadsWithinASpanAreLeftOut) {
    EXPECT_EQ(judged(kWrite + "2 20 30 read -> -", Clocks::kDiffer), Verdict::kViolated);
    EXPECT_EQ(judged(kWrite + "2 111 120 read -> a", Clocks::kDiffer), Verdict::kViolated);
    EXPECT_EQ(judged(kWrite + "2 90 104 read -> -", Clocks::kDiffer), Verdict::kHolds);
}

// A write without an answer may run out at any time: its value and absence say nothing any more,
// but whatever else is seen does.
TEST(Expiry, WhereClocksDifferAnUnansweredWriteExcusesNoOtherValue) {
    const std::string writes = "3 0 ? write x expires=50..\n1 100 110 write a\n";

    EXPECT_EQ(judged(writes + "2 200 210 read -> GARBAGE", Clocks::kDiffer), Verdict::kViolated);
    EXPECT_EQ(judged(writes + "2 200 210 read -> x", Clocks::kDiffer), Verdict::kHolds);
    EXPECT_EQ(judged(writes + "2 200 210 read -> -", Clocks::kDiffer), Verdict::kHolds)
        << "it came late, and ran out";
    EXPECT_EQ(judged("1 0 10 write b\n" + writes + "2 200 210 read -> b", Clocks::kDiffer),
              Verdict::kViolated);
}

TEST(Expiry, WeakReadsMissNothingThatHasTimeLeft) {
    const std::string write = "1 0 10 write a expires=60000..60010\n";

    for (const Clocks clocks : {Clocks::kAgree, Clocks::kDiffer}) {
        EXPECT_EQ(judged(write + "1 20 30 read -> - level=causal", clocks), Verdict::kViolated);
        EXPECT_EQ(judged(write + "1 20 30 read -> - level=bounded behind=5", clocks),
                  Verdict::kViolated);
        EXPECT_EQ(judged(write + "1 60005 60006 read -> - level=causal", clocks), Verdict::kHolds);
    }
}

TEST(Expiry, WhoeverAsksNobodyMaySeeItLongerWhereTheTimeIsUnknown) {
    const auto verdict = [](std::string_view level) {
        History history = parse_script(kWrite + "2 120 130 read -> a level=" + std::string(level));
        history.back().is_time_unknown = true;
        return verify(with_expiries(history, Clocks::kAgree)).verdict();
    };

    EXPECT_EQ(verdict("causal"), Verdict::kHolds);
    EXPECT_EQ(verdict("eventual"), Verdict::kHolds);
    EXPECT_EQ(verdict("bounded"), Verdict::kViolated);
    EXPECT_EQ(verdict("linearizable"), Verdict::kViolated);
    EXPECT_EQ(judged(kWrite + "2 120 130 read -> a level=causal"), Verdict::kViolated);
}

TEST(Expiry, OnlyAWriteRunsOutAndNotBeforeItMay) {
    Operation write = parse_script(kWrite).front();
    write.expiry->latest = write.expiry->earliest - Duration(1);
    EXPECT_EQ(check_operation(write).code(), Code::kInvalidArgument);

    Operation read = parse_script("1 0 10 read -> a").front();
    read.expiry.emplace();
    EXPECT_EQ(check_operation(read).code(), Code::kInvalidArgument);
}

}  // namespace
}  // namespace kvstore::history

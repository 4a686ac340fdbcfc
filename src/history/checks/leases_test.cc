#include "history/checks/leases.h"

#include <string>

#include <gtest/gtest.h>

#include "history/testing/calls.h"

namespace kvstore::history {
namespace {

using testing::at_ms;
using testing::failed_call;
using testing::ok_call;
using testing::unknown_call;

// A lease of two seconds that is granted from 0 to 100 ms, with one key.
class LeaseEnds : public ::testing::Test {
protected:
    std::string seen_at(int ms) { return judged({ok_call(ms, ms), true}); }
    std::string missed_at(int ms) { return judged({ok_call(ms, ms), false}); }

    std::string judged(const Sighting& sighting) {
        lease_.keys = {{"k", put_, {sighting}}};
        return testing::finding(check_leases({lease_}, options_));
    }

    LeaseLife lease_{.name = "l", .ttl = std::chrono::seconds(2), .grant = ok_call(0, 100)};
    Call put_ = ok_call(200, 300);
    LeaseOptions options_;
};

TEST_F(LeaseEnds, AKeyStaysUntilItsTimeAndAtMostASecondLonger) {
    EXPECT_EQ(missed_at(250), "holds") << "its put is under way";
    EXPECT_EQ(missed_at(1'999), "k is gone before 2000000 us");
    EXPECT_EQ(missed_at(2'000), "holds");
    EXPECT_EQ(seen_at(3'100), "holds");
    EXPECT_EQ(seen_at(4'100), "k still exists 2s after its expiry");
    EXPECT_EQ(judged({failed_call(1'000), false}), "holds");
}

TEST_F(LeaseEnds, TheLeaseItselfIsJudgedAsItsKeys) {
    lease_.sightings = {{ok_call(500, 600), false}};

    EXPECT_EQ(seen_at(400), "the lease is gone before 2000000 us");
}

TEST_F(LeaseEnds, AnAcknowledgedKeepBeginsTheTimeAgain) {
    lease_.keeps = {ok_call(1'000, 1'500), failed_call(1'600)};

    EXPECT_EQ(missed_at(2'999), "k is gone before 3000000 us");
    EXPECT_EQ(missed_at(3'000), "holds");
    EXPECT_EQ(seen_at(4'500), "holds");
    EXPECT_NE(seen_at(4'501), "holds");
}

TEST_F(LeaseEnds, AKeepOfUnknownOutcomeMayCountOrNot) {
    lease_.keeps = {unknown_call(1'000)};

    EXPECT_EQ(missed_at(2'000), "holds");
    EXPECT_EQ(seen_at(5'100), "holds");
    EXPECT_NE(seen_at(5'101), "holds");
}

TEST_F(LeaseEnds, AnAcknowledgedRevocationHasDeletedTheKeys) {
    lease_.revokes = {ok_call(500, 600)};

    EXPECT_EQ(missed_at(499), "k is gone before 2000000 us");
    EXPECT_EQ(missed_at(500), "holds");
    EXPECT_EQ(seen_at(600), "holds");
    EXPECT_EQ(seen_at(601), "k exists after the revocation");
    put_ = ok_call(550, 700);
    EXPECT_EQ(seen_at(800), "holds") << "the put overlaps it";
    put_ = ok_call(650, 700);
    EXPECT_EQ(seen_at(800), "k was attached to a lease that was revoked");
}

TEST_F(LeaseEnds, OnlyARevocationThatMayHaveHappenedExcusesAnEarlyEnd) {
    lease_.revokes = {unknown_call(500)};
    EXPECT_EQ(missed_at(700), "holds");
    EXPECT_EQ(seen_at(700), "holds");
    lease_.revokes = {failed_call(500)};
    EXPECT_NE(missed_at(700), "holds");
}

TEST_F(LeaseEnds, APutThatWasNotAcknowledgedPromisesNoKey) {
    put_ = unknown_call(200);
    EXPECT_EQ(missed_at(1'000), "holds");
    EXPECT_EQ(seen_at(1'000), "holds");
    put_ = failed_call(200);
    EXPECT_EQ(seen_at(1'000), "k exists though its put failed");
}

TEST_F(LeaseEnds, AFaultExcusesALateEndForAWhileAndNeverAnEarlyOne) {
    options_.faults = {{at_ms(1'000), at_ms(5'000), "cut"}};

    EXPECT_EQ(seen_at(17'000), "holds");
    EXPECT_NE(seen_at(17'001), "holds");
    EXPECT_NE(missed_at(1'999), "holds");
}

TEST_F(LeaseEnds, ClocksThatAreApartExcuseAnEarlyEnd) {
    options_.doubt = std::chrono::milliseconds(500);
    EXPECT_EQ(missed_at(1'500), "holds");
    EXPECT_NE(missed_at(1'499), "holds");
    options_.doubt.reset();
    EXPECT_EQ(missed_at(400), "holds");
}

}  // namespace
}  // namespace kvstore::history

// What goes over several keys, by hand: revisions, operations that belong together, and whether
// anybody is answered at all.
#include <string>
#include <string_view>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "history/checks/answers.h"
#include "history/checks/expiry.h"
#include "history/checks/linearizability.h"
#include "history/checks/revisions.h"
#include "history/checks/transactions.h"
#include "history/checks/verify.h"
#include "history/testing/script.h"

namespace kvstore::history {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using testing::parse_script;

Verdict revisions(const std::string& script) {
    return check_revisions(parse_script(script)).verdict();
}
Verdict transactions(const std::string& script) {
    return check_transactions(parse_script(script)).verdict();
}

// ---- revisions ----

TEST(Revisions, AreGivenOnce) {
    EXPECT_EQ(revisions("1 0 10 write a revision=7\n 2 20 30 write b revision=7"),
              Verdict::kViolated);
    EXPECT_EQ(revisions("1 0 10 write a revision=7\n 2 5 30 write b revision=7"),
              Verdict::kViolated)
        << "also at the same time";
    EXPECT_EQ(revisions("1 0 10 write a revision=7\n 1 0 10 write b revision=7 key=other"),
              Verdict::kHolds)
        << "two operations of one command";
    EXPECT_EQ(revisions("1 0 10 write a revision=7\n 2 20 30 read -> a revision=7"),
              Verdict::kHolds);
    EXPECT_EQ(revisions("1 0 10 write a revision=7 shard=1\n"
                        "2 20 30 write b revision=7 shard=2 key=other"),
              Verdict::kHolds);
    EXPECT_EQ(revisions("1 0 10 write a revision=7 shard=1\n"
                        "2 20 30 write b revision=7 shard=1 key=other"),
              Verdict::kViolated);
}

TEST(Revisions, RiseOverAllClients) {
    EXPECT_EQ(revisions("1 0 10 write a revision=100\n 2 20 30 write b revision=3"),
              Verdict::kViolated);
    EXPECT_EQ(revisions("1 0 10 write a revision=100\n 2 10 30 write b revision=3"),
              Verdict::kHolds)
        << "they overlap";
    EXPECT_EQ(revisions("1 0 10 read -> a revision=100\n 2 20 30 inc 1 revision=3"),
              Verdict::kViolated)
        << "it was seen before";
    EXPECT_EQ(revisions("1 0 10 write a revision=100 shard=1\n"
                        "2 20 30 write b revision=3 shard=1 key=other"),
              Verdict::kViolated);
    EXPECT_EQ(revisions("1 0 10 write a revision=100\n 2 20 30 write b revision=3 key=other"),
              Verdict::kHolds)
        << "of keys that name no shard, these must be of two";
}

TEST(Revisions, OfARecordTellItsValue) {
    EXPECT_EQ(revisions("1 0 10 read -> a revision=4\n 2 0 10 read -> b revision=4"),
              Verdict::kViolated);
    EXPECT_EQ(revisions("1 0 10 read -> a revision=4\n 2 0 10 read -> a revision=4"),
              Verdict::kHolds);
}

TEST(Revisions, BindASessionOverAllKeys) {
    const std::string writes =
        "1 10 20 write 1 key=x revision=1\n 1 30 40 write 1 key=y revision=2\n";
    const std::string seen = writes + "2 50 60 read -> 1 key=y revision=2 level=causal\n";

    EXPECT_EQ(revisions(seen + "2 70 80 read -> - key=x level=causal"), Verdict::kViolated);
    EXPECT_EQ(revisions(seen + "2 70 80 read -> - key=x level=eventual"), Verdict::kHolds);
    EXPECT_EQ(revisions(seen + "3 70 80 read -> - key=x level=causal"), Verdict::kHolds)
        << "another session";
    EXPECT_EQ(revisions(seen + "4 25 ? delete key=x\n 2 70 80 read -> - key=x level=causal"),
              Verdict::kHolds)
        << "somebody may have taken it away";
    EXPECT_EQ(revisions("4 5 8 delete key=x\n" + seen + "2 70 80 read -> - key=x level=causal"),
              Verdict::kViolated)
        << "that was before";
    const CheckReport report =
        check_revisions(parse_script(seen + "2 70 80 read -> - key=x level=causal"));
    ASSERT_EQ(report.violations.size(), 1);
    EXPECT_THAT(report.violations.front().window, ElementsAre(0, 2, 3));
    EXPECT_THAT(report.violations.front().reason, HasSubstr("client 2 had seen revision 2"));
}

// ---- transactions ----

TEST(Transactions, ThatExcludeOneAnotherCannotBothSucceed) {
    const std::string skew = R"(
        1 10 100 cas - - -> yes key=a together=1
        1 10 100 write 1 key=b together=1
        2 10 100 cas - - -> yes key=b together=1
        2 10 100 write 2 key=a together=1)";

    EXPECT_EQ(check_linearizability(parse_script(skew)).verdict(), Verdict::kHolds);
    const CheckReport report = check_transactions(parse_script(skew));
    EXPECT_EQ(report.verdict(), Verdict::kViolated);
    ASSERT_EQ(report.violations.size(), 1);
    EXPECT_THAT(report.violations.front().window, ElementsAre(0, 1, 2, 3));
}

TEST(Transactions, AreKnownByACondition) {
    EXPECT_EQ(transactions(R"(
        1 10 100 cas - - -> yes key=a
        1 10 100 write 1 key=b
        2 10 100 cas - - -> yes key=b
        2 10 100 write 2 key=a)"),
              Verdict::kViolated);
    EXPECT_EQ(transactions(R"(
        1 10 100 cas - - -> yes key=a
        1 11 100 write 1 key=b
        2 10 100 cas - - -> yes key=b
        2 11 100 write 2 key=a)"),
              Verdict::kHolds)
        << "another span, another operation";
}

TEST(Transactions, MayFollowOneAnother) {
    EXPECT_EQ(transactions(R"(
        1 10 100 cas - - -> yes key=a together=1
        1 10 100 write 1 key=b together=1
        2 10 100 cas 1 1 -> yes key=b together=1
        2 10 100 write 2 key=a together=1)"),
              Verdict::kHolds);
    EXPECT_EQ(transactions(R"(
        1 10 20 write 1 key=a together=1
        1 10 20 write 1 key=b together=1
        2 30 40 read -> 1 key=a
        3 12 18 read -> - key=b
        3 35 45 read -> 1 key=b)"),
              Verdict::kHolds);
}

TEST(Transactions, AreNotSeenByHalves) {
    EXPECT_EQ(transactions(R"(
        1 10 90 write 1 key=a together=1
        1 10 90 write 1 key=b together=1
        2 20 30 read -> 1 key=a
        2 40 50 read -> - key=b)"),
              Verdict::kViolated);
}

// ---- answers ----

TEST(Answers, AreNotDueToTheEndOfAValue) {
    const History history = with_expiries(
        parse_script("1 0 10 write a expires=300..310\n 1 20 30 write b"), Clocks::kAgree);

    EXPECT_EQ(
        check_answers(
            history,
            {.faults = std::vector<Fault>(), .answer_max = Duration(20), .outage_max = Duration(0)})
            .verdict(),
        Verdict::kHolds);
}

Verdict answers(const std::string& script, const AnswerOptions& options) {
    return check_answers(parse_script(script), options).verdict();
}

AnswerOptions with_fault(std::int64_t from, std::int64_t until) {
    AnswerOptions options{.answer_max = Duration(20), .calm_after = Duration(50)};
    options.faults.emplace();
    options.faults->push_back({.from = MonotonicTime(Duration(from)),
                               .until = MonotonicTime(Duration(until)),
                               .what = "a test"});
    return options;
}

TEST(Answers, ComeInTimeWhereNoFaultExcusesThem) {
    const AnswerOptions options = with_fault(100, 200);

    EXPECT_EQ(answers("1 10 30 write a", options), Verdict::kHolds);
    EXPECT_EQ(answers("1 10 31 write a", options), Verdict::kViolated);
    EXPECT_EQ(answers("1 10 ? write a", options), Verdict::kViolated);
    EXPECT_EQ(answers("1 10 x write a", options), Verdict::kHolds) << "a refusal is an answer";
    EXPECT_EQ(answers("1 10 ? write a patience=19", options), Verdict::kHolds)
        << "who does not wait is not answered";
    EXPECT_EQ(answers("1 85 ? write a", options), Verdict::kHolds) << "the fault began meanwhile";
    EXPECT_EQ(answers("1 250 ? write a", options), Verdict::kHolds) << "not calm yet";
    EXPECT_EQ(answers("1 251 ? write a", options), Verdict::kViolated);
    EXPECT_EQ(answers("1 251 ? write a", {}), Verdict::kHolds) << "nobody told of faults";
}

TEST(Answers, ComeToSomeWriteNowAndThen) {
    const AnswerOptions options{.outage_max = Duration(100)};

    EXPECT_EQ(answers("1 0 ? write a\n 2 60 x write b\n 1 101 ? write c", options),
              Verdict::kViolated);
    EXPECT_EQ(answers("1 0 ? write a\n 2 60 70 write b\n 1 101 ? write c", options),
              Verdict::kHolds);
    EXPECT_EQ(answers("1 0 ? write a\n 2 -10 70 write b\n 1 101 ? write c", options),
              Verdict::kHolds)
        << "asked for before";
    EXPECT_EQ(answers("1 0 ? write a\n 2 60 70 read -> -\n 1 101 ? write c", options),
              Verdict::kViolated)
        << "reads are no writes";
    EXPECT_EQ(answers("1 0 ? write a\n 1 70000000000 ? write b", options), Verdict::kHolds)
        << "nobody asked in between";

    AnswerOptions told = with_fault(40, 45);
    told.answer_max.reset();
    told.outage_max = Duration(100);
    EXPECT_EQ(answers("1 0 ? write a\n 2 60 x write b\n 1 101 ? write c", told), Verdict::kHolds);
    EXPECT_EQ(answers("1 96 ? write a\n 2 160 x write b\n 1 197 ? write c", told),
              Verdict::kViolated);
}

}  // namespace
}  // namespace kvstore::history

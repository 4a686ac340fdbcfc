#include "rpc/link_control.h"

#include <algorithm>
#include <chrono>
#include <deque>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "rpc/testing/test_node.h"

namespace kvstore::rpc {
namespace {

class RenewedLink : public ::testing::Test {
protected:
    void SetUp() override {
        cluster_.add_all(2);
        ASSERT_TRUE(cluster_.connect(1, 2));
    }
    LinkControl& control(std::uint64_t number) { return link_control(cluster_.transport(number)); }
    void ask(ByteView request) {
        ASSERT_TRUE(cluster_.transport(1)
                        .start_call(NodeId(2),
                                    testing::kTopic,
                                    request,
                                    cluster_.in(std::chrono::seconds(20)),
                                    &outcomes_.emplace_back())
                        .ok());
    }
    void run(Duration span = std::chrono::milliseconds(500)) { cluster_.world.run_for(span); }

    std::deque<testing::Outcome> outcomes_;
    testing::TestCluster cluster_{3};
};

// Long requests keep the old connection busy while the new one could overtake it.
TEST_F(RenewedLink, LosesNoCallAndKeepsTheirOrder) {
    const MonotonicTime before = cluster_.world.now();
    std::vector<Bytes> sent;
    for (int i = 0; i < 200; ++i) {
        sent.push_back(std::to_string(i) + Bytes(i % 10 == 0 ? 1'000'000 : 0, '.'));
        ask(sent.back());
        control(1).renew_link(NodeId(2));
        run(std::chrono::microseconds(300));
    }
    run(std::chrono::seconds(3));

    EXPECT_TRUE(cluster_.node(2).service.calls == sent);
    EXPECT_TRUE(std::ranges::all_of(
        outcomes_, [](const auto& outcome) { return outcome.told == 1 && outcome.failure.ok(); }));
    EXPECT_EQ(cluster_.node(1).service.peer_states, std::vector<std::string>{"2 up"});
    ASSERT_EQ(control(1).links().size(), 1U);
    EXPECT_GT(control(1).links()[0].opened_at, before);
}

TEST_F(RenewedLink, StaysUntilItsSlowCallIsAnswered) {
    ask("hold");
    control(1).renew_link(NodeId(2));
    run(std::chrono::seconds(10));
    EXPECT_EQ(control(1).links().size(), 2U);
    EXPECT_TRUE(cluster_.call(1, 2, "meanwhile").ok());

    cluster_.node(2).service.held.at(0).answer("late");
    run();

    EXPECT_EQ(outcomes_[0].answer, "late");
    EXPECT_EQ(control(1).links().size(), 1U);
}

TEST_F(RenewedLink, FailsItsCallsWithUnknownEffectWhenItBreaks) {
    ask("hold");
    control(1).renew_link(NodeId(2));
    run();

    control(1).end_links([](const LinkFacts& link) { return !link.is_current; },
                         Status(Code::kUnavailable, "as asked"));
    run();

    EXPECT_EQ(outcomes_[0].failure.effect(), Effect::kUnknown);
    EXPECT_TRUE(cluster_.call(1, 2, "afterwards").ok());
}

TEST_F(RenewedLink, CarriesNoCallThatNeedsTlsWhileItIsPlain) {
    control(2).serve_only_with_tls(testing::kTopic);

    EXPECT_EQ(cluster_.call(1, 2, "the keys").status().code(), Code::kUnauthenticated);
    EXPECT_TRUE(cluster_.node(2).service.calls.empty());
}

}  // namespace
}  // namespace kvstore::rpc

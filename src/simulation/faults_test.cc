// What faults leave behind: nothing that another fault, or the healing, has to know of.
#include <memory>
#include <set>
#include <utility>

#include <gtest/gtest.h>

#include "base/log.h"
#include "simulation/internal/chain.h"
#include "simulation/internal/faults/disturbances.h"
#include "simulation/internal/faults/links.h"
#include "simulation/internal/fleet.h"

namespace kvstore::simulation::internal {
namespace {

class SimulatedLinks : public testing::Test {
protected:
    sim::World world_{1};
    sim::Host& a_ = world_.add_host("a");
    sim::Host& b_ = world_.add_host("b");
    sim::Host& c_ = world_.add_host("c");
    Links links_{world_};
};

TEST_F(SimulatedLinks, APartitionThatEndsTakesBackItsOwnLinksOnly) {
    const Links::Owner one = links_.add_owner();
    const Links::Owner other = links_.add_owner();
    links_.cut_both_ways(one, a_, b_);
    links_.cut_both_ways(other, a_, b_);
    links_.cut(other, c_, a_);

    links_.mend(one);
    EXPECT_TRUE(world_.is_blocked(a_, b_));
    EXPECT_TRUE(world_.is_blocked(b_, a_));
    EXPECT_TRUE(world_.is_blocked(c_, a_));

    links_.mend(other);
    EXPECT_FALSE(world_.is_blocked(a_, b_));
    EXPECT_FALSE(world_.is_blocked(b_, a_));
    EXPECT_FALSE(world_.is_blocked(c_, a_));
}

TEST_F(SimulatedLinks, ALinkThatTwoFaultsSpoilStaysBadUntilBothHaveEnded) {
    const Links::Owner lossy = links_.add_owner();
    const Links::Owner breaking = links_.add_owner();
    links_.spoil(lossy, a_, b_, {.loss = 7});
    links_.spoil(breaking, a_, b_, {.reset = 5});
    EXPECT_EQ(world_.link(a_, b_).reset, 5U);

    links_.mend(breaking);
    EXPECT_EQ(world_.link(a_, b_).loss, 7U);
    EXPECT_EQ(world_.link(a_, b_).reset, 0U);

    links_.mend_all();
    EXPECT_EQ(world_.link(a_, b_).loss, 0U);
}

TEST(FaultChain, EndsWhatItBegan) {
    std::size_t chain_count = 0;
    for (std::size_t i = 0; i < kFaultKinds; ++i) {
        std::multiset<Blow> begun;
        for (const Step& step : chain_of(static_cast<FaultKind>(i))) {
            EXPECT_LE(step.least_ms, step.most_ms);
            switch (step.blow) {
                case Blow::kJoin: begun.erase(Blow::kCut); break;
                case Blow::kMakeRoom: begun.erase(Blow::kFill); break;
                case Blow::kStart: begun.erase(Blow::kKill); break;
                case Blow::kMoveLeader:
                case Blow::kMoveShard:
                case Blow::kLead:
                case Blow::kKillLeader: break;
                default: begun.insert(step.blow);
            }
        }
        chain_count += chain_of(static_cast<FaultKind>(i)).empty() ? 0 : 1;
        EXPECT_TRUE(begun.empty()) << fault_name(static_cast<FaultKind>(i));
    }
    EXPECT_GE(chain_count, 3U);
}

struct Watched {
    sim::World world{1};
    Random random{1};
    Fleet fleet{world, random, 1, 0};
    Disturbances disturbances{world, fleet};
};

// What is under way then is excused like anything else that a fault interrupts.
TEST(SimulatedNode, ThatStopsBeforeItWasFirstLookedAtIsADisturbance) {
    set_log_level(LogLevel::kOff);
    auto watched = std::make_shared<Watched>();
    Member& node = watched->fleet.at(0);
    watched->disturbances.look();
    watched->fleet.start(node);
    ASSERT_TRUE(watched->world.run_until([&] { return node.is_up(); }, std::chrono::seconds(10)));
    EXPECT_TRUE(watched->disturbances.all().empty()) << "one that starts disturbs nobody";

    watched->fleet.stop(node);
    watched->disturbances.look();

    EXPECT_EQ(watched->disturbances.all().size(), 1U);
    sim::internal::bury(std::move(watched));  // the node runs in it
    set_log_level(LogLevel::kInfo);
}

TEST(SimulatedNode, ThatIsStartedAgainBetweenTwoLooksIsADisturbance) {
    set_log_level(LogLevel::kOff);
    auto watched = std::make_shared<Watched>();
    Member& node = watched->fleet.at(0);
    const auto start = [&] {
        watched->fleet.start(node);
        return watched->world.run_until([&] { return node.is_up(); }, std::chrono::seconds(10));
    };
    ASSERT_TRUE(start());
    watched->disturbances.look();
    ASSERT_TRUE(watched->disturbances.all().empty());

    watched->fleet.crash(node, sim::CrashKind::kKill);
    ASSERT_TRUE(start());
    watched->disturbances.look();
    watched->disturbances.look();

    EXPECT_EQ(watched->disturbances.all().size(), 1U);
    sim::internal::bury(std::move(watched));  // the node runs in it
    set_log_level(LogLevel::kInfo);
}

}  // namespace
}  // namespace kvstore::simulation::internal

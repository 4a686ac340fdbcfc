#include "server/node/balance.h"

#include <set>

#include <gtest/gtest.h>

#include "base/random.h"

namespace kvstore::server {
namespace {

using env::CoreId;

TEST(CoreBalance, KeepsEverythingAtHomeWhileThereIsLittleToDo) {
    Balance balance(4, config::Placement::kLoad);

    EXPECT_EQ(balance.look({0.45, 0, 0, 0}), std::nullopt);

    for (int i = 0; i < 10'000; ++i) {
        ASSERT_EQ(balance.place(), env::kHomeCore);
    }
}

TEST(CoreBalance, GathersConnectionsOnTheMainCoreWhileTheCoresShareAThread) {
    Balance balance(4, config::Placement::kLoad);
    balance.note_one_thread(/*has_one=*/true);

    for (const std::uint32_t from : {1U, 3U, 1U}) {
        EXPECT_EQ(balance.look({0.6, 0.2, 0, 0.1}),
                  (Balance::Move{.from = CoreId(from), .to = env::kHomeCore, .share = 1}));
        EXPECT_EQ(balance.place(), env::kHomeCore);
    }
}

TEST(CoreBalance, EndsARestWhileTheCoresShareAThread) {
    Balance balance(2, config::Placement::kLoad);
    for (int i = 0; i < 3; ++i) {
        balance.look({0.9, 0.9}, /*waited=*/0.5);
    }
    ASSERT_EQ(balance.look({0.9, 0}), std::nullopt);

    balance.note_one_thread(/*has_one=*/true);
    for (int i = 0; i < 100; ++i) {
        balance.look({0, 0});
    }
    balance.note_one_thread(/*has_one=*/false);

    EXPECT_EQ(balance.look({0.9, 0}),
              (Balance::Move{.from = env::kHomeCore, .to = CoreId(1), .share = 0.5}));
}

TEST(CoreBalance, MovesHalfOfTheDifferenceToTheIdlestCore) {
    Balance balance(3, config::Placement::kLoad);

    EXPECT_EQ(balance.look({1, 0.5, 0}), (Balance::Move{CoreId(0), CoreId(2), 0.5}));
    EXPECT_EQ(balance.look({0.5, 1, 0.75}), (Balance::Move{CoreId(1), CoreId(0), 0.25}));
    EXPECT_EQ(balance.look({0.95, 1, 0.92}), std::nullopt);
}

TEST(CoreBalance, PutsAnotherCoreToWorkOnlyWhileACpuIsIdle) {
    Balance balance(3, config::Placement::kLoad);

    balance.note_idle_cpus(0.5);
    EXPECT_EQ(balance.look({1, 0, 0}), std::nullopt);
    EXPECT_EQ(balance.place(), env::kHomeCore);
    EXPECT_EQ(balance.look({1, 0, 0.5}), (Balance::Move{CoreId(0), CoreId(2), 0.25}));

    balance.note_idle_cpus(1);
    EXPECT_EQ(balance.look({1, 0, 0.5}), (Balance::Move{CoreId(0), CoreId(1), 0.5}));
}

TEST(CoreBalance, EagerPlacementNeedsNoIdleCpu) {
    Balance balance(2, config::Placement::kEager);

    balance.note_idle_cpus(0);

    EXPECT_EQ(balance.look({1, 0}), (Balance::Move{CoreId(0), CoreId(1), 0.5}));
}

TEST(CoreBalance, DealsABurstOfNewConnectionsToAllCoresButABusyOne) {
    Balance balance(4, config::Placement::kLoad);
    static_cast<void>(balance.look({0.1, 1, 0.1, 0.1}));

    std::set<CoreId> chosen;
    for (int i = 0; i < 30; ++i) {
        chosen.insert(balance.place());
    }

    EXPECT_EQ(chosen, (std::set{CoreId(0), CoreId(2), CoreId(3)}));
}

// Returns: how many looks it takes until connections move from the main core again.
int looks_of_rest(Balance& balance) {
    int looks = 0;
    while (looks < 10'000 && !balance.look({1, 0}).has_value()) {
        EXPECT_EQ(balance.place(), env::kHomeCore);
        ++looks;
    }
    return looks;
}

TEST(CoreBalance, ACoreRestsLongerEachTimeThatCoresWaitForCpus) {
    Balance balance(2, config::Placement::kLoad);

    for (const int length : {100, 200, 400, 600, 600}) {
        EXPECT_EQ(balance.look({0.8, 0.8}, 0.4), std::nullopt);
        EXPECT_EQ(balance.look({0.8, 0.8}, 0.4), std::nullopt);
        EXPECT_EQ(balance.look({0.8, 0.8}, 0.4), (Balance::Move{CoreId(1), CoreId(0), 1}));
        EXPECT_NEAR(looks_of_rest(balance), length, 1);
    }
}

TEST(CoreBalance, NoCoreRestsForAShortWaitOrWhenToldSo) {
    Balance usual(2, config::Placement::kLoad);
    Balance eager(2, config::Placement::kEager);

    for (int look = 0; look < 100; ++look) {
        ASSERT_EQ(usual.look({0.8, 0.8}, look % 3 == 0 ? 0.05 : 0.4), std::nullopt);
        ASSERT_EQ(eager.look({0.8, 0.8}, 0.4), std::nullopt);
    }
}

TEST(CoreBalance, ACoreThatItsShardsKeepBusyDoesNotRest) {
    Balance balance(2, config::Placement::kLoad);
    for (int look = 0; look < 10; ++look) {
        static_cast<void>(balance.look({0.8, 0.8}, 0.4));
    }

    for (int look = 0; look < 50; ++look) {
        ASSERT_EQ(balance.look({1, 0.5}, 0.4), (Balance::Move{CoreId(0), CoreId(1), 0.25}));
    }
}

TEST(CoreBalance, BringsConnectionsHomeAfterASecondOfCalm) {
    Balance balance(3, config::Placement::kLoad);
    for (int i = 0; i < 9; ++i) {
        ASSERT_EQ(balance.look({0.05, 0, 0.1}), std::nullopt);
    }

    EXPECT_EQ(balance.look({0.05, 0, 0.1}), (Balance::Move{CoreId(2), CoreId(0), 1}));
    EXPECT_EQ(balance.look({0.15, 0, 0}), std::nullopt) << "a core that sleeps is not woken";
}

TEST(CoreBalance, ComesToRestFromAnyLoad) {
    Random random(1);
    for (int round = 0; round < 200; ++round) {
        std::vector<double> loads(random.between(2, 16));
        for (double& load : loads) {
            load = static_cast<double>(random.below(101)) / 100;
        }
        loads.front() = 1;
        Balance balance(static_cast<std::uint32_t>(loads.size()), config::Placement::kLoad);

        std::size_t moves = 0;
        while (const auto move = balance.look(loads)) {
            const double moved = loads[move->from.value()] * move->share;
            loads[move->from.value()] -= moved;
            loads[move->to.value()] += moved;
            ASSERT_LE(++moves, 4 * loads.size()) << "round " << round;
        }
    }
}

}  // namespace
}  // namespace kvstore::server

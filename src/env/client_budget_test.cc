#include "env/client_budget.h"

#include <string>

#include <gtest/gtest.h>

namespace kvstore::env {
namespace {

constexpr std::size_t kMiB = 1U << 20U;

struct Holder final : MemoryHolder {
    Holder(ClientBudget& budget, Holding first) : holding(first), account(budget, *this) {
        account.update();
    }
    virtual ~Holder() = default;

    Holding measure() override { return holding; }
    [[nodiscard]] std::string describe() const override { return "test"; }
    void evict(const Status& /*why*/) override { is_evicted = true; }

    Holding holding;
    bool is_evicted = false;
    ClientAccount account;
};

TEST(ClientBudget, EvictsTheLargestHolderAndNoOther) {
    ClientBudget budget(10 * kMiB);
    Holder small(budget, {.bytes = 2 * kMiB});
    Holder large(budget, {.bytes = 6 * kMiB});

    Holder last(budget, {.bytes = 3 * kMiB});

    EXPECT_TRUE(large.is_evicted);
    EXPECT_EQ(budget.statistics().evictions, 1);
    EXPECT_EQ(budget.measure(), 5 * kMiB);
}

TEST(ClientBudget, MeasuresAgainBeforeItEvicts) {
    ClientBudget budget(10 * kMiB);
    Holder first(budget, {.bytes = 9 * kMiB});
    first.holding = {};

    Holder second(budget, {.bytes = 8 * kMiB});

    EXPECT_EQ(budget.statistics().evictions, 0);
}

TEST(ClientBudget, MakesRoomOnlyAtTheCostOfAClearlyLargerHolder) {
    ClientBudget budget(10 * kMiB);
    Holder large(budget, {.bytes = 8 * kMiB});
    Holder asking(budget, {});

    EXPECT_EQ(asking.account.make_room(11 * kMiB).code(), Code::kTooLarge);
    EXPECT_EQ(asking.account.make_room(7 * kMiB).code(), Code::kOverloaded);
    EXPECT_FALSE(large.is_evicted);
    EXPECT_TRUE(asking.account.make_room(3 * kMiB).ok());
    EXPECT_TRUE(large.is_evicted);
}

TEST(ClientBudget, ServesSmallRequestsWhileEverythingIsPinned) {
    ClientBudget budget(10 * kMiB);
    Holder busy(budget, {.pinned_bytes = 10 * kMiB});
    Holder asking(budget, {});

    EXPECT_TRUE(asking.account.make_room(ClientBudget::kExemptBytes).ok());
    EXPECT_EQ(asking.account.make_room(kMiB).code(), Code::kOverloaded);
    EXPECT_FALSE(busy.is_evicted);
}

TEST(ClientBudget, BoundsLoansTogetherAndEndsThemWithTheirAccount) {
    ClientBudget budget(10 * kMiB);
    Holder first(budget, {});
    Holder second(budget, {});
    {
        ReadLoan loan(&first.account);
        EXPECT_TRUE(loan.grow(10 * kMiB).ok());
        EXPECT_EQ(ReadLoan(&second.account).grow(kMiB).code(), Code::kOverloaded);
        EXPECT_TRUE(ReadLoan(&second.account).grow(50'000).ok());
    }
    EXPECT_TRUE(ReadLoan(&second.account).grow(kMiB).ok());
    second.account.close();
    EXPECT_EQ(ReadLoan(&second.account).grow(kMiB).code(), Code::kUnavailable);
}

TEST(ClientBudget, LetsTheFirstOfTwoCompetingLoansFinish) {
    ClientBudget budget(10 * kMiB);
    Holder holder(budget, {});
    ReadLoan first(&holder.account);
    ReadLoan second(&holder.account);

    EXPECT_TRUE(first.grow(5 * kMiB).ok());
    EXPECT_FALSE(second.grow(6 * kMiB).ok());
    EXPECT_TRUE(first.grow(5 * kMiB).ok());
    EXPECT_EQ(first.grow(kMiB).code(), Code::kTooLarge);
}

TEST(ClientBudget, FollowsTheMemoryOfTheProcessByDefault) {
    EXPECT_EQ(ClientBudget::default_bytes(100 * kMiB), 50 * kMiB);
    EXPECT_EQ(ClientBudget::default_bytes(200 * kMiB), 64 * kMiB);
    EXPECT_EQ(ClientBudget::default_bytes(400 * kMiB), 100 * kMiB);
    EXPECT_EQ(ClientBudget::default_bytes(4096 * kMiB), 1024 * kMiB);
    EXPECT_EQ(ClientBudget::default_bytes(65'536 * kMiB), 2048 * kMiB);
}

}  // namespace
}  // namespace kvstore::env

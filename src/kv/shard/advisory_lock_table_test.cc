#include "kv/shard/advisory_lock_table.h"

#include <chrono>
#include <cstdint>
#include <utility>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "sim/world.h"

namespace kvstore::kv {
namespace {

using ::testing::ElementsAre;

class KvAdvisoryLockTable : public ::testing::Test {
protected:
    static constexpr Duration kMoment = std::chrono::milliseconds(1);

    ~KvAdvisoryLockTable() override { world_.run_for(AdvisoryLockTable::kWaitMax + kMoment); }

    void take(std::uint64_t id, std::vector<std::uint64_t> keys) {
        host_.spawn(wait_and_note(id, std::move(keys)));
        world_.run_for(kMoment);
    }
    void end(std::uint64_t id) {
        host_.spawn(end_on_core(id));
        world_.run_for(kMoment);
    }

    sim::World world_{1};
    sim::Host& host_ = world_.add_host("n1");
    AdvisoryLockTable locks_{host_.env()};
    std::vector<std::uint64_t> begun_;
    std::vector<std::uint64_t> waited_;

private:
    async::Task<void> wait_and_note(std::uint64_t id, std::vector<std::uint64_t> keys) {
        const bool has_waited = co_await locks_.take(id, std::move(keys));
        begun_.push_back(id);
        if (has_waited) {
            waited_.push_back(id);
        }
    }
    async::Task<void> end_on_core(std::uint64_t id) {
        locks_.end(id);
        co_return;
    }
};

TEST_F(KvAdvisoryLockTable, OnlyTurnsWithACommonKeyWait) {
    take(1, {20, 10});
    take(2, {30, 10});
    take(3, {40});
    EXPECT_THAT(begun_, ElementsAre(1, 3));

    end(1);

    EXPECT_THAT(begun_, ElementsAre(1, 3, 2));
    EXPECT_THAT(waited_, ElementsAre(2));
}

TEST_F(KvAdvisoryLockTable, NoTurnOvertakesOneThatWaitsForTheSameKey) {
    take(1, {10});
    take(2, {10, 20});
    take(3, {20});
    end(1);
    EXPECT_THAT(begun_, ElementsAre(1, 2));

    end(2);

    EXPECT_THAT(begun_, ElementsAre(1, 2, 3));
}

TEST_F(KvAdvisoryLockTable, ATurnThatNobodyEndsRunsOut) {
    take(1, {10});
    take(2, {10});

    world_.run_for(AdvisoryLockTable::kLockDurationMax);

    EXPECT_THAT(begun_, ElementsAre(1, 2));
}

TEST_F(KvAdvisoryLockTable, NobodyWaitsLongerThanTheLimit) {
    for (std::uint64_t id = 1; id <= 20; ++id) {
        take(id, {10});
    }

    world_.run_for(AdvisoryLockTable::kWaitMax);

    EXPECT_EQ(begun_.size(), 20U);
}

TEST_F(KvAdvisoryLockTable, ARepeatedRequestDoesNotWaitForItself) {
    take(1, {10});

    take(1, {10});

    EXPECT_THAT(begun_, ElementsAre(1, 1));
}

}  // namespace
}  // namespace kvstore::kv

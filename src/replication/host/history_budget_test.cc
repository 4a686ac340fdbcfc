#include "replication/host/history_budget.h"

#include <array>
#include <atomic>
#include <chrono>
#include <memory>

#include <gtest/gtest.h>

#include "mvcc/testing/map_engine.h"
#include "sim/world.h"

namespace kvstore::replication {
namespace {

// Two histories in files of about 1,000 bytes: ten of them, and three.
class TwoHistories : public ::testing::Test {
protected:
    TwoHistories() {
        fill(large_, 100);
        fill(small_, 30);
    }
    ~TwoHistories() override {
        world_.block_on(machine_, large_.close());
        world_.block_on(machine_, small_.close());
    }

    static void fill(storage::ChangeLog& log, std::uint64_t count) {
        const Bytes value(70, 'v');
        for (std::uint64_t revision = 1; revision <= count; ++revision) {
            storage::history::Entry entry;
            entry.kind = 1;
            entry.revision = Revision(revision);
            entry.head = value;
            log.append(entry);
        }
    }
    [[nodiscard]] std::uint64_t bytes() const { return large_.size_bytes() + small_.size_bytes(); }

    sim::World world_{1};
    sim::Host& machine_ = world_.add_host("n1");
    mvcc::testing::MapEngine rows_;
    storage::HistoryOptions options_ = storage::HistoryOptions::with_files_of(1000);
    storage::ChangeLog large_{machine_.env(), rows_, "large", options_};
    storage::ChangeLog small_{machine_.env(), rows_, "small", options_};
    std::array<storage::ChangeLog*, 2> logs_{&small_, &large_};
};

TEST_F(TwoHistories, TheLargerOneKeepsThemWithinATenthOfTheVolume) {
    HistoryBudget({}, /*sum=*/nullptr).keep(logs_, {.total = 80'000, .available = 50'000});

    EXPECT_LE(bytes(), 8000U);
    EXPECT_GT(bytes(), 6000U);
    EXPECT_EQ(small_.floor(), Revision());
}

TEST_F(TwoHistories, AllGoesBeforeTheLogLacksRoom) {
    HistoryBudget({.reserve_bytes = 40'000}, /*sum=*/nullptr).keep(logs_, {.total = 1'000'000});

    EXPECT_EQ(bytes(), 0U);
    EXPECT_EQ(large_.floor(), Revision(100));
}

TEST_F(TwoHistories, ACoreWithinItsShareLeavesTheCutToOthers) {
    std::atomic<std::uint64_t> sum = 100'000;

    HistoryBudget({.bytes_max = 50'000, .core_count = 2}, &sum).keep(logs_, {});

    EXPECT_EQ(large_.floor(), Revision());
    EXPECT_EQ(sum, 100'000 + bytes());
}

}  // namespace
}  // namespace kvstore::replication

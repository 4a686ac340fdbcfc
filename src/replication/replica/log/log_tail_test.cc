#include "replication/replica/log/log_tail.h"

#include <algorithm>
#include <cstddef>
#include <deque>

#include <gtest/gtest.h>

namespace kvstore::replication {
namespace {

// A log as its group trims it.
struct TrimmedLog {
    explicit TrimmedLog(LogTailBudget& budget) : tail(budget) {}

    void apply(std::size_t more) { trim(bytes + more, tail.bytes_max()); }
    void tick() { trim(bytes, tail.must_shrink() ? tail.share() : bytes); }
    void trim(std::size_t size, std::size_t bytes_max) {
        bytes = std::min(size, bytes_max);
        tail.count(bytes);
    }

    LogTail tail;
    std::size_t bytes = 0;
};

// Four groups may have whole tails.
class LogTails : public ::testing::Test {
protected:
    void add_logs(int count) {
        for (int i = 0; i < count; ++i) {
            logs_.emplace_back(budget_);
        }
    }
    // Only the logs from `first` on are written.
    void run(int ticks, std::size_t first = 0) {
        for (int i = 0; i < ticks; ++i) {
            for (std::size_t at = first; at < logs_.size(); ++at) {
                logs_[at].apply(1000);
            }
            std::ranges::for_each(logs_, &TrimmedLog::tick);
        }
    }

    LogTailBudget budget_{.group_bytes_max = 80'000, .node_bytes_max = 320'000};
    std::deque<TrimmedLog> logs_;
};

TEST_F(LogTails, FewGroupsKeepWholeTails) {
    add_logs(4);

    run(200);

    EXPECT_EQ(budget_.bytes.value(), 320'000U);
}

TEST_F(LogTails, ManyGroupsShareTheBudget) {
    add_logs(16);

    run(200);

    EXPECT_NEAR(static_cast<double>(budget_.bytes.value()), 320'000, 16'000);
}

TEST_F(LogTails, NoTailGrowsFarBeyondTheBudgetBetweenTicks) {
    add_logs(16);

    for (TrimmedLog& log : logs_) {
        log.apply(80'000);
    }

    // Six tails fill the budget with its margin, and each other one gets the minimum.
    EXPECT_EQ(budget_.bytes.value(), (6 * 80'000U) + (10 * 10'000U));
}

TEST_F(LogTails, IdleGroupsGiveWayToOneThatIsWritten) {
    add_logs(4);
    run(200);
    add_logs(1);

    run(2000, /*first=*/4);

    EXPECT_GT(logs_.back().bytes, 75'000U);
}

TEST_F(LogTails, AGroupThatEndsReturnsItsPart) {
    add_logs(3);
    run(10);

    logs_.clear();

    EXPECT_EQ(budget_.bytes.value(), 0U);
}

}  // namespace
}  // namespace kvstore::replication

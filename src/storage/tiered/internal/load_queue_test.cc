#include "storage/tiered/internal/load_queue.h"

#include <chrono>
#include <cstddef>
#include <span>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

namespace kvstore::storage::tiered {
namespace {

using JobSizes = std::vector<std::size_t>;

// Jobs end when the test says so.
class LoadQueueTest : public ::testing::Test {
protected:
    ~LoadQueueTest() override {
        while (ended_count_ < started_count_) {
            end_jobs();
        }
    }

    void start_loads(std::size_t count, std::size_t key_count = 1) {
        for (std::size_t i = 0; i < count; ++i) {
            ++started_count_;
            async::spawn(load(key_count));
        }
    }
    void end_turn() {
        while (scheduler_.run_turn()) {
        }
    }
    void end_jobs() {
        end_turn();
        may_end_.set();
        may_end_.reset();
        end_turn();
    }
    // Returns: the number of reads in each job since the last call.
    JobSizes take_jobs() { return std::exchange(jobs_, {}); }

    void read_one_at_a_time(int count, Duration time) {
        time_ = time;
        for (int i = 0; i < count; ++i) {
            start_loads(1);
            end_jobs();
        }
        jobs_.clear();
    }

    std::size_t ended_count_ = 0;

private:
    async::Task<void> load(std::size_t key_count) {
        const std::vector<Bytes> keys(key_count);
        sorted::Load read{.keys = &keys};
        const Status status = co_await queue_.load(&read);
        EXPECT_TRUE(status.ok());
        ++ended_count_;
    }
    async::Task<Duration> run_job(std::size_t load_count) {
        jobs_.push_back(load_count);
        co_await may_end_;
        co_return time_;
    }

    async::Scheduler scheduler_;
    async::Event may_end_{scheduler_};
    Duration time_{};
    JobSizes jobs_;
    std::size_t started_count_ = 0;
    LoadQueue queue_{scheduler_, [this](std::span<sorted::Load* const> loads) {
                         return run_job(loads.size());
                     }};
};

TEST_F(LoadQueueTest, TheReadsOfATurnShareOneJob) {
    start_loads(40);
    end_jobs();

    EXPECT_EQ(take_jobs(), JobSizes{40});
    EXPECT_EQ(ended_count_, 40U);
}

TEST_F(LoadQueueTest, ReadsGatherWhileASmallJobRuns) {
    for (int turn = 0; turn < 4; ++turn) {
        start_loads(2);
        end_turn();
    }
    EXPECT_EQ(take_jobs(), JobSizes{2});

    end_jobs();

    EXPECT_EQ(take_jobs(), JobSizes{6});
}

TEST_F(LoadQueueTest, FullJobsRunTogetherAndDelayNoSmallOne) {
    start_loads(9, LoadQueue::kJobKeys / 4);
    end_turn();

    EXPECT_EQ(take_jobs(), (JobSizes{4, 4, 1}));
}

TEST_F(LoadQueueTest, EachReadHasItsOwnJobWhileTheDiskIsSlow) {
    read_one_at_a_time(10, std::chrono::milliseconds(1));
    start_loads(3);
    end_jobs();
    EXPECT_EQ(take_jobs(), (JobSizes{1, 1, 1}));

    read_one_at_a_time(10, std::chrono::microseconds(10));
    start_loads(3);
    end_jobs();
    EXPECT_EQ(take_jobs(), JobSizes{3});
}

}  // namespace
}  // namespace kvstore::storage::tiered

#include "async/fiber.h"

#include <memory>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "async/sync.h"

namespace kvstore::async {
namespace {

class Fibers : public testing::Test {
protected:
    static Task<void> run_and_mark(Callback<void(Fiber&)> work, std::string* order) {
        co_await Fiber::run(std::move(work));
        *order += '.';
    }
    static Task<void> wait_a_turn(Scheduler* scheduler) { co_await next_turn(*scheduler); }
    static Task<std::unique_ptr<int>> give_later(Scheduler* scheduler, int number) {
        co_await next_turn(*scheduler);
        co_return std::make_unique<int>(number);
    }
    static Task<int> give_now(int number) { co_return number; }

    void start(Callback<void(Fiber&)> work) { spawn(run_and_mark(std::move(work), &order_)); }
    void run() {
        while (scheduler_.run_turn()) {
        }
    }

    Scheduler scheduler_;
    std::string order_;
};

TEST_F(Fibers, WorkThatAwaitsNothingEndsAtOnce) {
    start([this](Fiber& /*fiber*/) { order_ += 'a'; });

    EXPECT_EQ(order_, "a.");
}

TEST_F(Fibers, AwaitReturnsTheResultAndLetsTheCoreGoOn) {
    start([this](Fiber& fiber) {
        order_ += std::to_string(*fiber.await(give_later(&scheduler_, 7)));
    });
    order_ += 'x';

    run();

    EXPECT_EQ(order_, "x7.");
}

TEST_F(Fibers, EachKeepsItsOwnStack) {
    for (const char first : {'a', 'A'}) {
        start([this, first](Fiber& fiber) {
            for (char mark = first; mark < first + 3; ++mark) {
                fiber.await(wait_a_turn(&scheduler_));
                order_ += mark;
            }
        });
    }

    run();

    EXPECT_EQ(order_, "aAbBc.C.");
}

TEST_F(Fibers, ManyTasksThatNeverSuspendDoNotOverflowTheStack) {
    int sum = 0;

    start([&sum](Fiber& fiber) {
        for (int i = 0; i < 200'000; ++i) {
            sum += fiber.await(give_now(1));
        }
    });

    EXPECT_EQ(sum, 200'000);
}

TEST_F(Fibers, OneCanAwaitAnother) {
    start([this](Fiber& outer) {
        outer.await(Fiber::run([this](Fiber& inner) {
            inner.await(wait_a_turn(&scheduler_));
            order_ += 'i';
        }));
        order_ += 'o';
    });

    run();

    EXPECT_EQ(order_, "io.");
}

TEST_F(Fibers, AStackIsReusedOnlyAfterItsFiberHasEnded) {
    std::vector<const void*> frames;
    const auto note_frame = [&](Fiber& fiber) {
        frames.push_back(__builtin_frame_address(0));
        fiber.await(wait_a_turn(&scheduler_));
    };
    const auto start_in_turn = [&] {
        scheduler_.post([&] { spawn(Fiber::run(note_frame)); });
    };

    start_in_turn();
    run();
    spawn(Fiber::run(note_frame));  // would get the same addresses if the first stack were freed
    start_in_turn();
    start_in_turn();
    run();

    EXPECT_EQ(frames.at(2), frames.at(0));
    EXPECT_NE(frames.at(3), frames.at(0));
}

}  // namespace
}  // namespace kvstore::async

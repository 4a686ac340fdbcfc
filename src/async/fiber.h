// Lets code that is not a coroutine wait for tasks, by running it on a stack of its own.
//
// It is for calls that pass through a library, such as Lua. Everything else uses Task.
#pragma once

#include <cstddef>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "async/task.h"
#include "base/callback.h"

namespace kvstore::async {

// Keeps the stacks of a few fibers that have ended. A new stack costs three system calls, and a page
// fault for each page that is used.
//
// Lifetime  Owned by a Scheduler.
// Runs on   One core.
class FiberStacks {
public:
    static constexpr std::size_t kSpareCountMax = 4;

    FiberStacks();
    FiberStacks(const FiberStacks&) = delete;
    FiberStacks& operator=(const FiberStacks&) = delete;
    ~FiberStacks();

private:
    friend class Fiber;
    class Stack;

    [[nodiscard]] std::unique_ptr<Stack> take();
    void put_back(std::unique_ptr<Stack> stack);

    std::vector<std::unique_ptr<Stack>> spare_;
};

// Lifetime  Made by run(), for the length of its work.
// Runs on   The core that awaits run().
class Fiber {
public:
    // Suspends: whenever `work` awaits, until it has returned.
    static Task<void> run(Callback<void(Fiber& fiber)> work);

    // Returns when `task` has ended. The task itself runs on the core's stack.
    void await(Task<void> task);
    template <typename T>
    T await(Task<T> task) {
        std::optional<T> result;
        await(keep_result(std::move(task), &result));
        return *std::move(result);
    }

private:
    struct Context;

    explicit Fiber(Context& context) : context_(context) {}

    template <typename T>
    static Task<void> keep_result(Task<T> task, std::optional<T>* to) {
        T result = co_await std::move(task);
        to->emplace(std::move(result));
    }

    Context& context_;
};

}  // namespace kvstore::async

#include "async/fiber.h"

#include <cstddef>
#include <memory>

#include <boost/context/fiber.hpp>
#include <boost/context/protected_fixedsize_stack.hpp>

#include "async/scheduler.h"

#if defined(__has_feature)
#if __has_feature(address_sanitizer)
#include <sanitizer/asan_interface.h>
#define KVSTORE_TELLS_STACK_SWITCHES
#endif
#if __has_feature(thread_sanitizer)
#include <sanitizer/tsan_interface.h>
#define KVSTORE_TELLS_FIBERS
#endif
#endif

namespace kvstore::async {
namespace {

// As a thread's. Only the part that is used takes memory.
constexpr std::size_t kFiberStackBytes = 8U << 20U;

// The address sanitizer has to know the stack that is running, or it reports errors after a longjmp.
struct StackBounds {
    const void* bottom = nullptr;
    std::size_t size = 0;
};

void begin_switch([[maybe_unused]] void** saved, [[maybe_unused]] StackBounds to) {
#ifdef KVSTORE_TELLS_STACK_SWITCHES
    __sanitizer_start_switch_fiber(saved, to.bottom, to.size);
#endif
}

StackBounds end_switch([[maybe_unused]] void* saved) {
    StackBounds from;
#ifdef KVSTORE_TELLS_STACK_SWITCHES
    __sanitizer_finish_switch_fiber(saved, &from.bottom, &from.size);
#endif
    return from;
}

// The last frames of a fiber never return, so the sanitizer still guards their variables.
void forget_frames([[maybe_unused]] StackBounds stack) {
#ifdef KVSTORE_TELLS_STACK_SWITCHES
    __asan_unpoison_memory_region(stack.bottom, stack.size);
#endif
}

// The thread sanitizer keeps a list of calls for each thread. A fiber needs its own, since it may
// continue on another thread when its core changes threads.
class SanitizerFiber {
public:
#ifdef KVSTORE_TELLS_FIBERS
    SanitizerFiber() = default;
    SanitizerFiber(const SanitizerFiber&) = delete;
    SanitizerFiber& operator=(const SanitizerFiber&) = delete;
    ~SanitizerFiber() { __tsan_destroy_fiber(fiber_); }

    void resume(boost::context::fiber& inside) const {
        void* const caller = __tsan_get_current_fiber();
        __tsan_switch_to_fiber(fiber_, /*flags=*/0);
        inside = std::move(inside).resume();
        __tsan_switch_to_fiber(caller, /*flags=*/0);
    }

private:
    void* const fiber_ = __tsan_create_fiber(/*flags=*/0);
#else
    // NOLINTNEXTLINE(readability-convert-member-functions-to-static): the other version has state
    void resume(boost::context::fiber& inside) const { inside = std::move(inside).resume(); }
#endif
};

// Makes Boost leave a stack to its owner.
struct BorrowedStack {
    static void deallocate(boost::context::stack_context& /*stack*/) {}
};

}  // namespace

class FiberStacks::Stack {
public:
    Stack() = default;
    Stack(const Stack&) = delete;
    Stack& operator=(const Stack&) = delete;
    ~Stack() { allocator_.deallocate(memory_); }

    [[nodiscard]] boost::context::preallocated memory() const {
        return {memory_.sp, memory_.size, memory_};
    }
    [[nodiscard]] StackBounds bounds() const {
        return {.bottom = static_cast<char*>(memory_.sp) - memory_.size, .size = memory_.size};
    }

private:
    boost::context::protected_fixedsize_stack allocator_{kFiberStackBytes};
    boost::context::stack_context memory_ = allocator_.allocate();
};

FiberStacks::FiberStacks() = default;
FiberStacks::~FiberStacks() = default;

std::unique_ptr<FiberStacks::Stack> FiberStacks::take() {
    if (spare_.empty()) {
        return std::make_unique<Stack>();
    }
    std::unique_ptr<Stack> stack = std::move(spare_.back());
    spare_.pop_back();
    return stack;
}

void FiberStacks::put_back(std::unique_ptr<Stack> stack) {
    if (spare_.size() < kSpareCountMax) {
        forget_frames(stack->bounds());
        spare_.push_back(std::move(stack));
    }
}

struct Fiber::Context {
    boost::context::fiber core;
    StackBounds core_stack;
    std::optional<Task<void>> awaited;
};

Task<void> Fiber::run(Callback<void(Fiber& fiber)> work) {
    FiberStacks own;
    Scheduler* const scheduler = Scheduler::current();
    FiberStacks& pool = scheduler != nullptr ? scheduler->fiber_stacks() : own;
    std::unique_ptr<FiberStacks::Stack> stack = pool.take();
    Context context;
    const auto body = [&context, &work](boost::context::fiber&& core) {
        context.core_stack = end_switch(/*saved=*/nullptr);
        context.core = std::move(core);
        Fiber fiber(context);
        work(fiber);
        begin_switch(/*saved=*/nullptr, context.core_stack);
        return std::move(context.core);
    };
    boost::context::fiber inside(std::allocator_arg, stack->memory(), BorrowedStack(), body);
    const SanitizerFiber sanitized;
    for (;;) {
        void* saved = nullptr;
        begin_switch(&saved, stack->bounds());
        sanitized.resume(inside);
        end_switch(saved);
        if (!context.awaited) {
            pool.put_back(std::move(stack));
            co_return;
        }
        Task<void> task = *std::move(context.awaited);
        context.awaited.reset();
        co_await std::move(task);
    }
}

void Fiber::await(Task<void> task) {
    context_.awaited.emplace(std::move(task));
    void* saved = nullptr;
    begin_switch(&saved, context_.core_stack);
    context_.core = std::move(context_.core).resume();
    context_.core_stack = end_switch(saved);
}

}  // namespace kvstore::async

#include "async/fiber.h"

#include <cstddef>
#include <memory>

#include <boost/context/fiber.hpp>
#include <boost/context/protected_fixedsize_stack.hpp>

#if defined(__has_feature)
#if __has_feature(address_sanitizer)
#include <sanitizer/asan_interface.h>
#define KVSTORE_TELLS_STACK_SWITCHES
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

}  // namespace

struct Fiber::Context {
    boost::context::fiber core;
    StackBounds core_stack;
    std::optional<Task<void>> awaited;
};

Task<void> Fiber::run(Callback<void(Fiber& fiber)> work) {
    Context context;
    boost::context::protected_fixedsize_stack allocator(kFiberStackBytes);
    const boost::context::stack_context stack = allocator.allocate();
    const StackBounds bounds{.bottom = static_cast<char*>(stack.sp) - stack.size,
                             .size = stack.size};
    const auto body = [&context, &work](boost::context::fiber&& core) {
        context.core_stack = end_switch(/*saved=*/nullptr);
        context.core = std::move(core);
        Fiber fiber(context);
        work(fiber);
        begin_switch(/*saved=*/nullptr, context.core_stack);
        return std::move(context.core);
    };
    boost::context::fiber inside(std::allocator_arg,
                                 boost::context::preallocated(stack.sp, stack.size, stack),
                                 std::move(allocator),
                                 body);
    for (;;) {
        void* saved = nullptr;
        begin_switch(&saved, bounds);
        inside = std::move(inside).resume();
        end_switch(saved);
        if (!context.awaited) {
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

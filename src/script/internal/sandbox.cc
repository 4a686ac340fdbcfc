#include "script/internal/sandbox.h"

#include <algorithm>
#include <cstdlib>
#include <utility>

#include "base/assert.h"

namespace kvstore::script {
namespace {

constexpr std::size_t kStepsPerAllocation = 4;
// The collector's work for this much allocation takes about kStepsPerReport.
constexpr int kCollectorStepKibibytes = 8;
// Such a block is no large table.
constexpr std::size_t kSmallBlockBytesMax = 4096;
// Through __index, one instruction can follow a chain 200 times.
constexpr std::size_t kScannedBytesPerChainNode = 1000;
// A rehash below these limits takes less than a second.
constexpr std::size_t kChainLengthMax = 16384;
constexpr std::size_t kCollidingPairsMax = 1U << 24U;

}  // namespace

Sandbox::Sandbox(std::size_t memory_bytes_max)
    : memory_bytes_max_(std::min(memory_bytes_max, SIZE_MAX / 4)) {
    // NOLINTNEXTLINE(cppcoreguidelines-prefer-member-initializer): it uses the other members
    main_ = lua_newstate(&allocate, this);
    KVSTORE_ASSERT(main_ != nullptr);
    running_ = main_;
    // From 0, where luaL_unref() keeps its free list.
    for (int slot = 0; slot < static_cast<int>(Slot::kEnd); ++slot) {
        lua_pushboolean(main_, 0);
        lua_rawseti(main_, LUA_REGISTRYINDEX, slot);
    }
    push_string(main_, "error in error handling");
    pop_into_slot(main_, Slot::kHandlerErrorText);
    push_string(main_, "C stack overflow");
    pop_into_slot(main_, Slot::kStackErrorText);
}

Sandbox::~Sandbox() {
    lua_close(main_);
    allocate(this, scratch_, scratch_capacity_, 0);
}

void Sandbox::begin(Watchdog* watchdog, std::size_t text_size) {
    KVSTORE_ASSERT(bytes_max_ == SIZE_MAX);
    watchdog_ = watchdog;
    steps_ = 0;
    interval_ = kStepsPerReport;
    bytes_at_begin_ = bytes_;
    bytes_max_ = bytes_ + memory_bytes_max_;
    plan_collection();
    note_string(text_size);
    lua_sethook(main_, &on_hook, LUA_MASKCOUNT, static_cast<int>(interval_));
}

void Sandbox::release_garbage() {
    const lua_CFunction collect_all = [](lua_State* lua) {
        Sandbox& self = of(lua);
        // The first cycle may have begun earlier. Each halves Lua's stacks and buffers.
        std::size_t before = SIZE_MAX;
        for (int cycle = 0; cycle < 2 || self.bytes_ + kKeptBufferBytesMax < before; ++cycle) {
            before = self.bytes_;
            while (lua_gc(lua, LUA_GCSTEP, kCollectorStepKibibytes) == 0) {
                self.steps_ += kStepsPerReport;
                self.report_steps();
            }
        }
        return 0;
    };
    truncate_scratch(0);
    bytes_max_ = SIZE_MAX - 1;
    defer_stop();
    lua_cpcall(main_, collect_all, nullptr);
    lua_settop(main_, 0);
}

End Sandbox::finish() {
    const End end = end_;
    truncate_scratch(0);
    watchdog_ = nullptr;
    end_ = End::kReplied;
    is_stop_deferred_ = false;
    growing_table_ = nullptr;
    bytes_max_ = SIZE_MAX;
    collect_at_ = SIZE_MAX;
    return end;
}

void Sandbox::stop(lua_State* lua, End end) {
    if (end == End::kStopped) {
        watchdog_ = nullptr;
    }
    end_ = end;
    is_stop_deferred_ = false;
    lua_newuserdata(lua, 0);
    assertion_failed("the allocation is refused", __FILE__, __LINE__);
}

void Sandbox::collect(lua_State* lua) {
    // A cycle that is under way keeps whatever was live when it began.
    for (int cycles = 0; cycles < 2;) {
        cycles += lua_gc(lua, LUA_GCSTEP, kCollectorStepKibibytes);
        spend(lua, kStepsPerReport);
    }
    plan_collection();
}

void Sandbox::plan_collection() {
    collect_at_ = bytes_ + std::max(room() / 4, memory_bytes_max_ / 64);
}

void Sandbox::require_room(lua_State* lua, std::size_t size) {
    if (size > room() && size <= memory_bytes_max_) {
        collect(lua);
    }
    if (size > room()) {
        stop(lua, End::kOutOfMemory);
    }
}

int Sandbox::protected_call(lua_State* lua, int arguments, int results, int handler) {
    const std::size_t scratch_size = scratch_size_;
    const int status = lua_pcall(lua, arguments, results, handler);
    truncate_scratch(scratch_size);
    check(lua);
    return status;
}

int Sandbox::resume(lua_State* lua, lua_State* coroutine, int arguments) {
    const std::size_t scratch_size = scratch_size_;
    lua_setlevel(lua, coroutine);
    running_ = coroutine;
    arm_hook(coroutine);
    const int status = lua_resume(coroutine, arguments);
    running_ = lua;
    arm_hook(lua);
    truncate_scratch(scratch_size);
    check(lua);
    return status;
}

void Sandbox::defer_stop(Interruptible* work) {
    is_stop_deferred_ = true;
    interruptible_ = work;
}

void Sandbox::allow_stop(lua_State* lua) {
    is_stop_deferred_ = false;
    interruptible_ = nullptr;
    check(lua);
}

// The usual case of admit(), in which it only counts.
inline bool Sandbox::admit_small(std::size_t growth, std::size_t size) {
    const std::size_t steps = steps_ + kStepsPerAllocation + growth / kBytesPerStep;
    if (size > kSmallBlockBytesMax || end_ != End::kReplied || steps >= interval_ ||
        bytes_ + growth > std::min(collect_at_, bytes_max_)) {
        return false;
    }
    steps_ = steps;
    return true;
}

// NOLINTBEGIN(cppcoreguidelines-no-malloc): Lua's allocator is realloc() and free()
void* Sandbox::allocate(void* self, void* block, std::size_t old_size, std::size_t size) {
    Sandbox& sandbox = *static_cast<Sandbox*>(self);
    if (size == 0) {
        std::free(block);
        sandbox.bytes_ -= old_size;
        return nullptr;
    }
    // Lua relies on shrinking to succeed.
    if (size > old_size && !sandbox.admit_small(size - old_size, size) &&
        !sandbox.admit(size - old_size, size)) {
        return nullptr;
    }
    void* const moved = block == nullptr ? std::malloc(size) : std::realloc(block, size);
    if (moved == nullptr && size > old_size) {
        sandbox.end_ = End::kOutOfMemory;
        return nullptr;
    }
    sandbox.bytes_ = sandbox.bytes_ - old_size + size;
    return moved == nullptr ? block : moved;
}
// NOLINTEND(cppcoreguidelines-no-malloc)

[[gnu::noinline]] bool Sandbox::admit(std::size_t growth, std::size_t size) {
    if (end_ == End::kReplied && growth > room()) {
        end_ = End::kOutOfMemory;
    }
    if (growing_table_ != nullptr && !refuses_memory()) {
        check_rehash(size);
    }
    if (end_ == End::kReplied) {
        note_scan(size);
        if (bytes_ + growth > collect_at_) {
            // Collecting is not safe here, but it is in the hook.
            lua_sethook(running_, &on_hook, LUA_MASKCOUNT, 1);
        }
        steps_ += kStepsPerAllocation + growth / kBytesPerStep;
    }
    report_without_raising();
    return !refuses_memory();
}

void Sandbox::check_rehash(std::size_t size) {
    const Collisions collisions = predict_collisions(*growing_table_, size);
    note_chain(collisions.chain_length_max);
    // Random keys have fewer pairs than the block has steps.
    if (collisions.pairs > kCollidingPairsMax + size / kBytesPerStep) {
        end_ = end_ == End::kReplied ? End::kCollidingKeys : end_;
        // The allocation succeeds if the stop is deferred.
        clear_hash_part(*growing_table_);
    }
}

void Sandbox::note_chain(std::size_t length) {
    note_scan(length * kScannedBytesPerChainNode);
    if (length > kChainLengthMax && end_ == End::kReplied) {
        end_ = End::kCollidingKeys;
        shorten_interval(1);
    }
}

void Sandbox::shorten_interval(std::size_t steps) {
    interval_ = std::clamp<std::size_t>(steps, 1, interval_);
    arm_hook(running_);
}

void Sandbox::report_without_raising() {
    if (end_ == End::kReplied && steps_ >= interval_) {
        report_steps();
    }
    if (end_ != End::kReplied) {
        shorten_interval(1);
        if (interruptible_ != nullptr) {
            std::exchange(interruptible_, nullptr)->interrupt();
        }
    }
}

void Sandbox::report_steps() {
    const std::size_t steps = std::exchange(steps_, 0);
    if (watchdog_ != nullptr && !watchdog_->keep_running(steps)) {
        watchdog_ = nullptr;
        end_ = End::kStopped;
    }
}

void Sandbox::arm_hook(lua_State* thread) const {
    const int count = bytes_ > collect_at_ ? 1 : static_cast<int>(interval_);
    // Setting the hook restarts its count.
    if (lua_gethookcount(thread) != count) {
        lua_sethook(thread, &on_hook, LUA_MASKCOUNT, count);
    }
}

void Sandbox::on_hook(lua_State* lua, lua_Debug* /*event*/) {
    Sandbox& self = of(lua);
    self.spend(lua, static_cast<std::size_t>(lua_gethookcount(lua)));
    if (self.bytes_ > self.collect_at_) {
        self.collect(lua);
    }
    self.arm_hook(lua);
}

void Sandbox::grow_scratch(lua_State* lua, std::size_t more) {
    require_room(lua, more - (scratch_capacity_ - scratch_size_));
    const std::size_t spare = std::min(scratch_size_ / 2 + 256, room() / 4);
    const std::size_t capacity = std::max(scratch_size_ + more, scratch_capacity_ + spare);
    void* const grown = allocate(this, scratch_, scratch_capacity_, capacity);
    if (grown == nullptr) {
        stop(lua, end_);
    }
    scratch_ = static_cast<char*>(grown);
    scratch_capacity_ = capacity;
}

void Sandbox::truncate_scratch(std::size_t size) {
    scratch_size_ = size;
    if (size == 0 && scratch_capacity_ > kKeptBufferBytesMax) {
        allocate(this, std::exchange(scratch_, nullptr), std::exchange(scratch_capacity_, 0), 0);
    }
}

}  // namespace kvstore::script

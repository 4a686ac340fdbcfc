// A Lua state with limits on its steps and its memory.
//
// A stop is a refused allocation. Once a run has to end, the allocator refuses everything, and Lua
// raises a memory error, for which it calls no error handler. Every function that catches errors
// calls check() afterwards, which raises the next one.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "base/bytes.h"
#include "base/hash.h"
#include "script/internal/lua_api.h"
#include "script/internal/lua_core.h"
#include "script/interpreter.h"

namespace kvstore::script {

// Bytes that are copied, compared or scanned in about one step.
inline constexpr std::size_t kBytesPerStep = 16;
// Tables in tables, in replies and in MessagePack. It bounds the recursion in C.
inline constexpr int kNestingMax = 1000;
// Larger buffers are freed after use.
inline constexpr std::size_t kKeptBufferBytesMax = 64U << 10U;

// Fixed places in Lua's registry. Reading or replacing one allocates nothing.
enum class Slot : std::uint8_t {
    kGlobals = 1,  // the table behind the read-only _G
    kKeysName,
    kArgumentsName,
    kReadOnlyTables,  // from each read-only table to its contents
    kObjectNumbers,   // for tostring(); false until a run needs it
    kRunFunction,
    kErrorHandler,
    kLibraryEnvironment,  // an empty table, whose metatable leads to the load globals or to _G
    kLoadGlobals,         // what the top level of a library can reach
    kCallback,            // the function to call, once it is registered
    // Lua creates these messages outside a protected call, where it must not allocate.
    kHandlerErrorText,
    kStackErrorText,
    kEnd,
};

inline void push_slot(lua_State* lua, Slot slot) {
    lua_rawgeti(lua, LUA_REGISTRYINDEX, static_cast<int>(slot));
}

inline void pop_into_slot(lua_State* lua, Slot slot) {
    lua_rawseti(lua, LUA_REGISTRYINDEX, static_cast<int>(slot));
}

using NumberText = std::array<char, 32>;

// The functions that the top level of a library has registered so far.
struct Registered {
    std::map<std::string, Function> by_lower_name;
    std::size_t bytes = 0;
};

// What the libraries know of the current run. The buffers only save allocations.
struct Run {
    std::uint64_t number = 0;  // differs from that of every earlier run
    const Invocation* invocation = nullptr;
    Host* host = nullptr;
    LoadHost* logger = nullptr;        // null: redis.log() is silent
    bool is_loading = false;           // the top level of a library runs
    Registered* registered = nullptr;  // null: only the function of `invocation` is wanted
    Bytes* reply = nullptr;
    int protocol = 2;  // of redis.call()
    std::uint64_t random_state = 0;
    int numbered_objects = 0;

    std::vector<ByteView> call_arguments;
    std::vector<NumberText> call_numbers;
    Bytes call_reply;
};

// Work in a library that must not be left by an error.
class Interruptible {
public:
    // Makes the work end soon. Must not call Lua.
    virtual void interrupt() = 0;

protected:
    ~Interruptible() = default;
};

class Sandbox {
public:
    explicit Sandbox(std::size_t memory_bytes_max);
    Sandbox(const Sandbox&) = delete;
    Sandbox& operator=(const Sandbox&) = delete;
    ~Sandbox();

    static Sandbox& of(lua_State* lua) {
        void* self = nullptr;
        lua_getallocf(lua, &self);
        return *static_cast<Sandbox*>(self);
    }

    [[nodiscard]] lua_State* main_thread() const { return main_; }
    [[nodiscard]] Run& run() { return run_; }
    [[nodiscard]] std::size_t memory_bytes_max() const { return memory_bytes_max_; }
    [[nodiscard]] std::size_t bytes() const { return bytes_; }
    [[nodiscard]] std::size_t bytes_since_begin() const {
        return bytes_ > bytes_at_begin_ ? bytes_ - bytes_at_begin_ : 0;
    }

    // The limits hold from begin() to finish(). `text_size` bounds the script's constants.
    void begin(Watchdog* watchdog, std::size_t text_size);
    // Frees all garbage. It ignores a stop, so no script may run between this and finish().
    void release_garbage();
    End finish();

    // The functions that take a thread raise a stop, if there is one.
    void check(lua_State* lua) {
        if (end_ != End::kReplied) {
            stop(lua, end_);
        }
    }
    void spend(lua_State* lua, std::size_t steps) {
        steps_ += steps;
        if (steps_ >= interval_) {
            report_steps();
            check(lua);
        }
    }
    [[noreturn]] void stop(lua_State* lua, End end);
    void collect(lua_State* lua);
    // Stops the script unless it may allocate `size` more bytes.
    void require_room(lua_State* lua, std::size_t size);

    // As lua_pcall() and lua_resume(), but a stop is not caught.
    int protected_call(lua_State* lua, int arguments, int results, int handler);
    int resume(lua_State* lua, lua_State* coroutine, int arguments);

    // Until allow_stop(), allocations succeed, and a stop only interrupts `work`.
    void defer_stop(Interruptible* work = nullptr);
    void allow_stop(lua_State* lua);

    // These are called inside Lua's core, where they may not raise a stop. The next instruction,
    // step or allocation does.
    void count(std::size_t steps) {
        steps_ += steps;
        if (steps_ >= interval_) {
            report_without_raising();
        }
    }
    [[nodiscard]] bool refuses_memory() const {
        return end_ != End::kReplied && !is_stop_deferred_;
    }
    void note_string(std::size_t size) { note_scan(size * kScannedBytesPerStringByte); }
    void note_chain(std::size_t length);
    // The allocator checks a rehash of this table before it begins.
    void set_growing_table(LuaTable* table) { growing_table_ = table; }
    // A script cannot predict it. It affects only runs with colliding keys.
    std::uint64_t next_probe() { return mix64(++probes_ + reinterpret_cast<std::uintptr_t>(this)); }

private:
    friend class StringBuilder;

    static constexpr std::size_t kStepsPerReport = 1000;
    // One instruction can scan a whole string or table. With large ones, reports come more often,
    // so that no more than this is scanned between two.
    static constexpr std::size_t kScannedBytesPerReport = 256U << 20U;
    // Comparing strings of zero bytes, or converting digits, is slower than a plain scan.
    static constexpr std::size_t kScannedBytesPerStringByte = 4;

    static void* allocate(void* self, void* block, std::size_t old_size, std::size_t size);
    static void on_hook(lua_State* lua, lua_Debug* event);
    [[nodiscard]] bool admit_small(std::size_t growth, std::size_t size);
    [[nodiscard]] bool admit(std::size_t growth, std::size_t size);
    void check_rehash(std::size_t size);
    [[nodiscard]] std::size_t room() const { return bytes_max_ > bytes_ ? bytes_max_ - bytes_ : 0; }
    // From now on, one instruction can take as long as a scan of so many bytes.
    void note_scan(std::size_t size) {
        if (size > kScannedBytesPerReport / kStepsPerReport) {
            shorten_interval(kScannedBytesPerReport / size);
        }
    }
    void shorten_interval(std::size_t steps);
    void plan_collection();
    void report_steps();
    void report_without_raising();
    void arm_hook(lua_State* thread) const;
    void grow_scratch(lua_State* lua, std::size_t more);
    void truncate_scratch(std::size_t size);

    std::size_t memory_bytes_max_;
    lua_State* main_ = nullptr;
    lua_State* running_ = nullptr;  // the main thread or a coroutine
    Run run_;

    Watchdog* watchdog_ = nullptr;
    End end_ = End::kReplied;
    bool is_stop_deferred_ = false;
    Interruptible* interruptible_ = nullptr;
    std::size_t steps_ = 0;                   // not reported yet
    std::size_t interval_ = kStepsPerReport;  // steps between reports
    LuaTable* growing_table_ = nullptr;
    std::uint64_t probes_ = 0;

    std::size_t bytes_ = 0;
    std::size_t bytes_at_begin_ = 0;
    std::size_t bytes_max_ = SIZE_MAX;
    // Lua's own pacing lets large strings pile up, and it does not collect when memory is refused.
    std::size_t collect_at_ = SIZE_MAX;

    // The strings under construction, the innermost one last.
    char* scratch_ = nullptr;
    std::size_t scratch_size_ = 0;
    std::size_t scratch_capacity_ = 0;
};

// Builds a Lua string in memory that counts towards the limit. Builders may nest, and an error may
// abandon them. Adding can collect garbage, so the source must stay on the Lua stack.
class StringBuilder {
public:
    explicit StringBuilder(lua_State* lua)
        : lua_(lua), sandbox_(Sandbox::of(lua)), start_(sandbox_.scratch_size_) {}

    // Returns: `size` new bytes to fill, valid until the next call.
    char* extend(std::size_t size) {
        if (size > sandbox_.scratch_capacity_ - sandbox_.scratch_size_) {
            sandbox_.grow_scratch(lua_, size);
        }
        char* const place = sandbox_.scratch_ + sandbox_.scratch_size_;
        sandbox_.scratch_size_ += size;
        return place;
    }
    void add(char byte) { *extend(1) = byte; }
    void add(ByteView bytes) {
        sandbox_.spend(lua_, 1 + bytes.size() / kBytesPerStep);
        bytes.copy(extend(bytes.size()), bytes.size());
    }
    [[nodiscard]] std::size_t size() const { return sandbox_.scratch_size_ - start_; }
    // Pushes the string. The builder is empty afterwards.
    void push() {
        push_string(lua_, {sandbox_.scratch_ + start_, size()});
        sandbox_.truncate_scratch(start_);
    }

private:
    lua_State* lua_;
    Sandbox& sandbox_;
    std::size_t start_;
};

}  // namespace kvstore::script

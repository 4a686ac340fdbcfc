// The scripts of one core: their texts, the interpreters, and the scripts that are running.
//
// A text reaches all cores of all nodes with SCRIPT LOAD. EVAL leaves it with the leader's core and
// the client's. A core that lacks a text asks all others before it answers NOSCRIPT.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "async/task.h"
#include "base/fields.h"
#include "base/status.h"
#include "base/time.h"
#include "kv/types/function_libraries.h"
#include "redis/command_spec.h"
#include "redis/state/script_cache.h"
#include "script/interpreter.h"

namespace kvstore::redis {

class Executor;

// For FUNCTION STATS.
struct RunningFunction {
    std::vector<Bytes> command{};  // FCALL, the function and the number of keys
    Duration duration{};

    static auto fields(auto& it) { return field_list(it.command, it.duration); }
};

// Logs a line of redis.log(). `count` is the number of lines of its run so far.
void log_script_line(int level, ByteView text, std::size_t& count);

// Lifetime  Owned by its executor.
// Runs on   One core.
class Scripts {
public:
    // An interpreter for one script or compilation, which may wait while others run.
    class Running {
    public:
        // `function_call` is the FCALL that it runs, if any, and outlives it.
        explicit Running(Scripts& scripts, Arguments function_call = {});
        Running(const Running&) = delete;
        Running& operator=(const Running&) = delete;
        ~Running();

        [[nodiscard]] script::Interpreter& interpreter() { return *interpreter_; }
        // Empty while it may go on. Otherwise the error. `other_bytes` is its memory outside Lua.
        [[nodiscard]] std::string find_reason_to_stop(std::size_t other_bytes = 0);
        [[nodiscard]] bool is_killed() const { return scripts_.kill_count_ != kills_before_; }

    private:
        friend class Scripts;

        Scripts& scripts_;
        const Arguments function_call_;
        std::unique_ptr<script::Interpreter> interpreter_;
        const MonotonicTime began_;
        const std::uint64_t kills_before_;
        std::size_t bytes_before_ = 0;  // of the interpreter
        std::size_t bytes_ = 0;         // its part of running_bytes_
    };

    explicit Scripts(Executor& executor) : executor_(executor) {}

    [[nodiscard]] ScriptCache& texts() { return texts_; }
    // Whether fetch() has just failed to find it.
    [[nodiscard]] bool is_missing(std::string_view sha) const;
    // A program has reported that. The next one asks again, since an EVAL may bring the text.
    void forget_missing(const std::string& sha) { missing_until_.erase(sha); }
    // Asks all cores of all nodes for a text.
    async::Task<void> fetch(std::string sha);

    // Asks all nodes for the place of a SCAN cursor, since a script may have run on any of them.
    async::Task<std::optional<Bytes>> fetch_cursor(std::uint64_t cursor);

    // ---- SCRIPT; each reaches all cores of all nodes ----

    // Returns: its SHA-1. Errors: kInvalidArgument: it does not compile.
    async::Task<Result<std::string>> load(Bytes text);
    async::Task<std::vector<bool>> exist(std::vector<std::string> shas);
    // Returns: how many nodes did not answer.
    async::Task<std::size_t> flush();
    // Returns: whether a script was running.
    async::Task<bool> kill();

    // ---- FUNCTION ----

    // Runs the library's top level here. Errors: those of script::Interpreter::describe_library().
    async::Task<Result<kv::FunctionLibrary>> compile_library(Bytes code);
    // Calls Functions::invalidate() on all cores. Returns: how many nodes did not answer.
    async::Task<std::size_t> invalidate_functions();
    // The one that has run for the longest time, on any node.
    async::Task<std::optional<RunningFunction>> find_running_function();

    // What the others ask. `request` may be any bytes. Returns: empty for no response.
    Bytes answer(ByteView request);

    // Stops the scripts that are slow, now and later.
    void begin_stop() { is_stopping_ = true; }

private:
    [[nodiscard]] Bytes describe_running_function() const;

    Executor& executor_;
    ScriptCache texts_;
    std::map<std::string, MonotonicTime, std::less<>> missing_until_;
    std::vector<std::unique_ptr<script::Interpreter>> idle_;
    std::vector<const Running*> running_;  // the oldest first
    std::size_t running_bytes_ = 0;
    std::uint64_t kill_count_ = 0;
    bool is_stopping_ = false;
};

}  // namespace kvstore::redis

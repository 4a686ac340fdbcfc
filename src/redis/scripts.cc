#include "redis/scripts.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "async/fiber.h"
#include "async/sync.h"
#include "base/coding.h"
#include "base/fields.h"
#include "base/log.h"
#include "redis/executor.h"

namespace kvstore::redis {
namespace {

// The first byte of a request.
enum class ScriptRequest : std::uint8_t {
    kLoad = 1,    // the text
    kFetch = 2,   // a SHA-1; the response is a byte and the text
    kExists = 3,  // each SHA-1 behind its length; the response has '1' or '0' for each
    kFlush = 4,
    kKill = 5,  // any response says that a script was running
    kInvalidateFunctions = 6,
    kRunningFunction = 7,  // the response is the fields of a RunningFunction
    kCursor = 8,           // a varint; the response is its place. Older nodes give none.
};

// Long enough for the program that has waited to run again.
constexpr Duration kMissingFor = std::chrono::seconds(1);
constexpr std::size_t kMissingCountMax = 1024;
constexpr std::size_t kIdleInterpretersMax = 2;
// Up to this size, a script runs whatever others use.
constexpr std::size_t kSmallScriptBytesMax = 1U << 20U;
// Scripts that end within a turn still run while the server stops.
constexpr Duration kStoppingScriptTimeout = std::chrono::milliseconds(100);
// To compile a library and run its top level; about half a second. The longest text needs half.
constexpr std::uint64_t kLibraryStepsMax = 40'000'000;
// A script may run several times, so only a few of its lines reach the log.
constexpr std::size_t kScriptLogLinesMax = 100;
constexpr std::size_t kScriptLogBytesMax = 1024;
constexpr int kScriptNoticeLevel = 2;

Bytes script_request(ScriptRequest kind, ByteView rest = {}) {
    return static_cast<char>(kind) + Bytes(rest);
}

async::Task<void> wait_a_turn(async::Scheduler* scheduler) {
    co_await async::next_turn(*scheduler);
}

// Lets other work run while a text compiles.
class CompileWatchdog final : public script::LoadHost {
public:
    CompileWatchdog(async::Fiber& fiber,
                    async::Scheduler& scheduler,
                    Scripts::Running& running,
                    std::uint64_t steps_max = UINT64_MAX)
        : fiber_(fiber), scheduler_(scheduler), running_(running), steps_max_(steps_max) {}
    virtual ~CompileWatchdog() = default;

    bool keep_running(std::uint64_t steps) override {
        fiber_.await(wait_a_turn(&scheduler_));
        steps_ += steps;
        return steps_ <= steps_max_ && running_.find_reason_to_stop().empty();
    }
    void log(int level, ByteView text) override { log_script_line(level, text, log_lines_); }

private:
    async::Fiber& fiber_;
    async::Scheduler& scheduler_;
    Scripts::Running& running_;
    const std::uint64_t steps_max_;
    std::uint64_t steps_ = 0;
    std::size_t log_lines_ = 0;
};

}  // namespace

void log_script_line(int level, ByteView text, std::size_t& count) {
    if (level >= kScriptNoticeLevel && ++count <= kScriptLogLinesMax) {
        log_info("a script has logged a message",
                 {{"text", std::string(text.substr(0, kScriptLogBytesMax))}});
    }
}

// ---- interpreters ----

Scripts::Running::Running(Scripts& scripts, Arguments function_call)
    : scripts_(scripts),
      function_call_(function_call),
      began_(scripts.executor_.env().clock.now()),
      kills_before_(scripts.kill_count_) {
    scripts_.running_.push_back(this);
    if (scripts_.idle_.empty()) {
        interpreter_ =
            std::make_unique<script::Interpreter>(scripts_.executor_.settings().script_bytes_max);
    } else {
        interpreter_ = std::move(scripts_.idle_.back());
        scripts_.idle_.pop_back();
    }
    bytes_before_ = interpreter_->memory_bytes();
}

Scripts::Running::~Running() {
    std::erase(scripts_.running_, this);
    scripts_.running_bytes_ -= bytes_;
    if (scripts_.idle_.size() < kIdleInterpretersMax) {
        scripts_.idle_.push_back(std::move(interpreter_));
    }
}

std::string Scripts::Running::find_reason_to_stop(std::size_t other_bytes) {
    const Duration spent = scripts_.executor_.env().clock.now() - began_;
    const Duration timeout = scripts_.executor_.settings().script_timeout;
    const std::size_t bytes_of_others = scripts_.running_bytes_ - bytes_;
    bytes_ = std::max(interpreter_->memory_bytes(), bytes_before_) - bytes_before_ + other_bytes;
    scripts_.running_bytes_ = bytes_of_others + bytes_;
    if (const std::size_t limit = scripts_.executor_.settings().script_bytes_max;
        bytes_of_others > limit && bytes_ > kSmallScriptBytesMax) {
        return "BUSY other scripts use too much memory (resp.script_bytes_max); none of this "
               "script's writes was kept, try again";
    }
    if (is_killed()) {
        return "ERR Script killed by user with SCRIPT KILL...";
    }
    if (spent >= timeout) {
        return "ERR the script was stopped after " +
               std::to_string(timeout / std::chrono::milliseconds(1)) +
               " ms (resp.script_timeout); none of its writes was kept";
    }
    if (scripts_.is_stopping_ && spent >= kStoppingScriptTimeout) {
        return "ERR the script was stopped, because the server is stopping; none of its writes "
               "was kept";
    }
    return {};
}

// ---- texts ----

bool Scripts::is_missing(std::string_view sha) const {
    const auto found = missing_until_.find(sha);
    return found != missing_until_.end() && executor_.env().clock.now() < found->second;
}

async::Task<void> Scripts::fetch(std::string sha) {
    Bytes request = script_request(ScriptRequest::kFetch, sha);
    const BroadcastResult asked = co_await executor_.ask_all_scripts(std::move(request));
    for (const Bytes& response : asked.responses) {
        if (const ByteView text = ByteView(response).substr(1); script::sha1_hex(text) == sha) {
            texts_.add(sha, text);
            co_return;
        }
    }
    if (missing_until_.size() >= kMissingCountMax) {
        missing_until_.clear();
    }
    missing_until_.insert_or_assign(std::move(sha), executor_.env().clock.now() + kMissingFor);
}

async::Task<std::optional<Bytes>> Scripts::fetch_cursor(std::uint64_t cursor) {
    Bytes request = script_request(ScriptRequest::kCursor);
    put_varint(request, cursor);
    const BroadcastResult asked = co_await executor_.ask_all_scripts(std::move(request));
    co_return asked.responses.size() == 1 ? std::optional(asked.responses.front()) : std::nullopt;
}

async::Task<Result<std::string>> Scripts::load(Bytes text) {
    std::string sha = script::sha1_hex(text);
    Status compiled;
    Callback<void(async::Fiber&)> compile = [&](async::Fiber& fiber) {
        Running running(*this);
        CompileWatchdog watchdog(fiber, executor_.env().scheduler, running);
        compiled = running.interpreter().load(sha, text, &watchdog).status();
    };
    if (texts_.find(sha) == nullptr) {
        co_await async::Fiber::run(std::move(compile));
    }
    KVSTORE_CO_TRY_OK(compiled);
    Bytes request = script_request(ScriptRequest::kLoad, text);
    static_cast<void>(co_await executor_.ask_all_scripts(std::move(request)));
    co_return sha;
}

async::Task<std::vector<bool>> Scripts::exist(std::vector<std::string> shas) {
    Bytes request = script_request(ScriptRequest::kExists);
    for (const std::string& sha : shas) {
        put_length_prefixed(request, sha);
    }
    BroadcastResult asked{.responses = {answer(request)}};
    if (asked.responses.front().contains('0')) {
        asked = co_await executor_.ask_all_scripts(std::move(request));
    }
    std::vector<bool> found(shas.size());
    for (const Bytes& response : asked.responses) {
        for (std::size_t i = 0; i < std::min(found.size(), response.size()); ++i) {
            found[i] = found[i] || response[i] == '1';
        }
    }
    co_return found;
}

async::Task<std::size_t> Scripts::flush() {
    Bytes request = script_request(ScriptRequest::kFlush);
    const BroadcastResult asked = co_await executor_.ask_all_scripts(std::move(request));
    co_return asked.missing_nodes;
}

async::Task<bool> Scripts::kill() {
    Bytes request = script_request(ScriptRequest::kKill);
    const BroadcastResult asked = co_await executor_.ask_all_scripts(std::move(request));
    co_return !asked.responses.empty();
}

// ---- functions ----

async::Task<Result<kv::FunctionLibrary>> Scripts::compile_library(Bytes code) {
    Result<script::Library> described = script::Library();
    Callback<void(async::Fiber&)> describe = [&](async::Fiber& fiber) {
        Running running(*this);
        CompileWatchdog watchdog(fiber, executor_.env().scheduler, running, kLibraryStepsMax);
        described = running.interpreter().describe_library(code, watchdog);
    };
    co_await async::Fiber::run(std::move(describe));
    KVSTORE_CO_TRY_OK(described.status());
    kv::FunctionLibrary library{.name = std::move(described->name), .code = std::move(code)};
    for (auto& [name, description, flags] : described->functions) {
        library.functions.push_back({std::move(name), std::move(description), std::move(flags)});
    }
    co_return library;
}

async::Task<std::size_t> Scripts::invalidate_functions() {
    Bytes request = script_request(ScriptRequest::kInvalidateFunctions);
    const BroadcastResult asked = co_await executor_.ask_all_scripts(std::move(request));
    co_return asked.missing_nodes;
}

async::Task<std::optional<RunningFunction>> Scripts::find_running_function() {
    Bytes request = script_request(ScriptRequest::kRunningFunction);
    const BroadcastResult asked = co_await executor_.ask_all_scripts(std::move(request));
    std::optional<RunningFunction> longest;
    for (const Bytes& response : asked.responses) {
        Result<RunningFunction> one = decode_fields<RunningFunction>(response, "a response");
        if (one.ok() && one->command.size() > 1 &&
            (!longest || one->duration > longest->duration)) {
            longest = *std::move(one);
        }
    }
    co_return longest;
}

// It leaves out the keys and arguments, which the asking client may not be allowed to read.
Bytes Scripts::describe_running_function() const {
    for (const Running* const running : running_) {
        if (const Arguments call = running->function_call_; !call.empty()) {
            return encode_fields(
                RunningFunction{.command = {call.begin(), call.begin() + 3},
                                .duration = executor_.env().clock.now() - running->began_});
        }
    }
    return {};
}

// ---- requests of other cores ----

Bytes Scripts::answer(ByteView request) {
    Decoder from(request);
    Bytes response;
    switch (from.fixed<ScriptRequest>()) {
        case ScriptRequest::kLoad:
            if (from.rest().size() <= script::kTextBytesMax) {
                texts_.add(script::sha1_hex(from.rest()), from.rest());
            }
            break;
        case ScriptRequest::kFetch:
            if (const ScriptCache::Text text = texts_.find(from.rest())) {
                response = '1' + *text;
            }
            break;
        case ScriptRequest::kExists:
            while (from.ok() && !from.at_end()) {
                response += texts_.find(from.length_prefixed()) != nullptr ? '1' : '0';
            }
            break;
        case ScriptRequest::kFlush:
            texts_.clear();
            idle_.clear();
            break;
        case ScriptRequest::kKill:
            ++kill_count_;
            response = running_.empty() ? "" : "1";
            break;
        case ScriptRequest::kInvalidateFunctions: executor_.functions().invalidate(); break;
        case ScriptRequest::kRunningFunction: response = describe_running_function(); break;
        case ScriptRequest::kCursor:
            if (executor_.access().is_home()) {
                response = executor_.cursors().find(from.varint()).value_or(Bytes());
            }
            break;
    }
    return response;
}

}  // namespace kvstore::redis

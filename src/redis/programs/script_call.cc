#include "redis/programs/script_call.h"

#include <algorithm>
#include <array>
#include <chrono>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "base/parse.h"
#include "base/text/ascii.h"
#include "redis/arguments.h"
#include "redis/channel_permissions.h"
#include "redis/command_rules.h"
#include "redis/command_table.h"
#include "redis/executor.h"
#include "redis/program_run.h"

namespace kvstore::redis {
namespace {

constexpr std::string_view kNoScript = "NOSCRIPT No matching script. Please use EVAL.";
// A program is then slow after 50 ms, however few steps it reports.
constexpr Duration kScriptTimePerStep = std::chrono::nanoseconds(25);
// A whole batch of scripts that are this short cannot delay other work for long.
constexpr Duration kUncountedScriptTimeMax = std::chrono::microseconds(100);

class ScriptHost final : public script::Host {
public:
    ScriptHost(ProgramRun& program, Scripts::Running& running)
        : program_(program), running_(running), timed_from_(read_clock()) {}
    virtual ~ScriptHost() = default;

    [[nodiscard]] script::Interpreter& interpreter() { return running_.interpreter(); }

    void use_flags(const script::Flags& flags, bool is_read_only) {
        is_read_only_ = is_read_only || flags.no_writes;
        ignores_memory_limit_ = flags.has_shebang;
    }

    bool call(Arguments arguments, int protocol, Bytes& to) override {
        ReplyWriter reply(
            to, protocol == 3 ? Protocol::kResp3 : Protocol::kResp2, /*errors=*/nullptr);
        const CommandSpec* const spec = program_.executor().commands().find(arguments.front());
        if (const std::string_view error = find_error(spec, arguments); !error.empty()) {
            reply.error(error);
            return true;
        }
        // As in Redis, a script that has begun to write may finish.
        ignores_memory_limit_ = ignores_memory_limit_ || spec->has(kFlagWrite);
        program_.run_for_script(*spec, arguments, reply);
        if (!spec->has(kFlagFast)) {
            return keep_running(0);
        }
        // The interpreter reports its steps after a few such commands.
        program_.workspace().keep_running(0);
        return !program_.is_over();
    }

    bool keep_running(std::uint64_t steps) override {
        mvcc::Workspace& workspace = program_.workspace();
        if (count_steps_and_time(steps)) {
            std::string why = running_.find_reason_to_stop(workspace.written_bytes());
            if (!why.empty()) {
                // After a conflict it would otherwise run again, and take as long each time.
                workspace.cancel();
                program_.fail(std::move(why));
            }
        }
        return !program_.is_over();
    }

    // Counts the time since the last report, which tells the batch when to let other work run.
    void end_run() {
        // A script that was stopped would otherwise run again.
        if (program_.workspace().has_stopped() && running_.is_killed()) {
            program_.workspace().cancel();
        }
        if (!program_.is_over() && read_clock() - timed_from_ > kUncountedScriptTimeMax) {
            count_steps_and_time(0);
        }
    }

    Result<bool> may_call(Arguments arguments) override {
        const CommandSpec* const spec = program_.executor().commands().find(arguments.front());
        if (spec == nullptr) {
            return Status(Code::kInvalidArgument,
                          "Invalid command passed to redis.acl_check_cmd()");
        }
        if (!arity_suits(spec->arity, arguments.size())) {
            return Status(Code::kInvalidArgument, "Wrong number of args for redis.acl_check_cmd()");
        }
        if (!program_.selectors().empty()) {
            return runs_in_programs(*spec) &&
                   choose_selector(program_.selectors(), *spec, arguments).selector != nullptr;
        }
        if (spec->permission == Permission::kPublish) {
            return may_publish(program_.head().channel_permissions, arguments[1]);
        }
        const KeyPositions positions(*spec, arguments);
        bool may = runs_in_programs(*spec);
        for (std::size_t i = 0; i < positions.count(); ++i) {
            may = may && program_.may(spec->key_verb(), arguments[positions.at(i)]);
        }
        return may;
    }

    double read_seconds() override {
        return std::chrono::duration<double>(read_clock() - MonotonicTime()).count();
    }

    void log(int level, ByteView text) override { log_script_line(level, text, log_lines_); }

private:
    [[nodiscard]] MonotonicTime read_clock() const {
        return program_.executor().env().clock.read_boot_time();
    }

    // Some steps take far longer than others, such as LCS or comparing long strings.
    // Returns: as Workspace::keep_running().
    bool count_steps_and_time(std::uint64_t steps) {
        const Duration spent = read_clock() - timed_from_;
        if (spent <= kUncountedScriptTimeMax) {
            return program_.workspace().keep_running(steps);
        }
        const bool goes_on = program_.workspace().keep_running(
            steps + static_cast<std::uint64_t>(spent / kScriptTimePerStep));
        timed_from_ = read_clock();  // other work may have run meanwhile
        return goes_on;
    }

    [[nodiscard]] std::string_view find_error(const CommandSpec* spec, Arguments arguments) {
        if (spec == nullptr) {
            return "ERR Unknown Redis command called from script";
        }
        if (!arity_suits(spec->arity, arguments.size())) {
            return "ERR Wrong number of args calling Redis command from script";
        }
        if (!runs_in_programs(*spec) || spec->has(kFlagScript)) {
            return "ERR This Redis command is not allowed from script";
        }
        if (is_read_only_ && (spec->has(kFlagWrite) || spec->permission == Permission::kPublish)) {
            return "ERR Write commands are not allowed from read-only scripts.";
        }
        const bool lacks_memory =
            may_add_data(*spec, arguments) && !ignores_memory_limit_ && program_.is_memory_full();
        return lacks_memory ? kOutOfMemory : std::string_view();
    }

    ProgramRun& program_;
    Scripts::Running& running_;
    MonotonicTime timed_from_;
    bool is_read_only_ = false;
    bool ignores_memory_limit_ = false;
    std::size_t log_lines_ = 0;
};

// Null: no core knows it, or the program has stopped.
ScriptCache::Text find_text(ProgramRun& program, std::string_view sha) {
    Scripts& scripts = program.executor().scripts();
    ScriptCache::Text text = scripts.texts().find(sha);
    if (text != nullptr) {
        return text;
    }
    if (const std::optional<ByteView> own = program.find_uncached_script(sha)) {
        return std::make_shared<const Bytes>(*own);
    }
    if (scripts.is_missing(sha)) {
        return nullptr;
    }
    if (!program.workspace().source().wait_for(scripts.fetch(std::string(sha)))) {
        program.workspace().stop();
    }
    return scripts.texts().find(sha);
}

void note_end(ProgramRun& program, script::End end) {
    if (end == script::End::kOutOfMemory) {
        program.fail("ERR the script needs more than " +
                     std::to_string(program.executor().settings().script_bytes_max) +
                     " bytes of memory (resp.script_bytes_max); none of its writes was kept");
    } else if (end == script::End::kReplyTooLarge) {
        program.fail("ERR the script's reply has more than " +
                     std::to_string(mvcc::Workspace::kReplyBytesMax) +
                     " bytes; none of its writes was kept");
    } else if (end == script::End::kCollidingKeys) {
        program.fail(
            "ERR the script was stopped, because too many keys of a table have the same hash; "
            "none of its writes was kept. If the keys are numbers, convert them to strings");
    }
}

// Returns: the number of keys. Nullopt: the error is the reply.
std::optional<std::size_t> take_key_count(KeyCall& call, std::string_view if_no_number) {
    const std::optional<std::int64_t> count = parse_int64(call[2]);
    if (!count) {
        call.fail(if_no_number);
    } else if (*count > std::ssize(call.arguments()) - 3) {
        call.fail("ERR Number of keys can't be greater than number of args");
    } else if (*count < 0) {
        call.fail("ERR Number of keys can't be negative");
    } else {
        return static_cast<std::size_t>(*count);
    }
    return std::nullopt;
}

struct LoadedScript {
    std::string_view sha;
    std::string_view function{};
    script::Flags flags;
    std::size_t key_count = 0;
};

Outcome invoke_script(KeyCall& call, ScriptHost& host, const LoadedScript& script) {
    ProgramRun& program = *call.program();
    const bool is_read_only = call.spec().has(kFlagReadonly);
    const bool declares_writes = script.flags.has_shebang && !script.flags.no_writes;
    if (declares_writes && is_read_only) {
        return call.fail("ERR Can not execute a script with write flag using *_ro command.");
    }
    if (declares_writes && !script.flags.allow_oom && program.is_memory_full()) {
        return call.fail(
            "OOM allow-oom flag is not set on the script, can not run it when used memory > "
            "'maxmemory'");
    }
    host.use_flags(script.flags, is_read_only);
    const Arguments rest = call.arguments().subspan(3);
    const script::Invocation invocation{.sha = script.sha,
                                        .function = script.function,
                                        .keys = rest.first(script.key_count),
                                        .arguments = rest.subspan(script.key_count),
                                        .protocol = static_cast<int>(call.reply().protocol()),
                                        .random_seed = program.workspace().random(),
                                        .reply_bytes_max = mvcc::Workspace::kReplyBytesMax};
    note_end(program, host.interpreter().run(invocation, host, call.reply().bytes()));
    host.end_run();
    return Outcome::kReplied;
}

// The name of the script in the first argument of EVAL or EVALSHA.
std::array<char, kShaDigits> sha_of(ByteView argument, bool is_sha) {
    std::array<char, kShaDigits> digits{};
    if (!is_sha) {
        script::sha1_hex(argument).copy(digits.data(), digits.size());
        return digits;
    }
    argument.copy(digits.data(), digits.size());
    std::ranges::transform(digits, digits.begin(), to_lower);
    return digits;
}

Outcome run_eval(KeyCall& call, bool is_sha) {
    if (is_sha && call[1].size() != kShaDigits) {
        return call.fail(kNoScript);
    }
    const std::optional<std::size_t> key_count = take_key_count(call, kNotAnInteger);
    if (!key_count) {
        return Outcome::kReplied;
    }
    ProgramRun& program = *call.program();
    Scripts& scripts = call.executor().scripts();
    const std::array<char, kShaDigits> digits = sha_of(call[1], is_sha);
    const std::string_view sha(digits.data(), digits.size());
    const ScriptCache::Text cached = is_sha ? find_text(program, sha) : nullptr;
    if (is_sha && (cached == nullptr || program.is_over())) {
        program.note_missing_script(std::string(sha));
        return call.fail(kNoScript);
    }
    Scripts::Running running(scripts);
    script::Interpreter& interpreter = running.interpreter();
    ScriptHost host(program, running);
    const script::Flags* const known = interpreter.find(sha);
    const Result<script::Flags> flags =
        known != nullptr ? *known : interpreter.load(sha, is_sha ? *cached : call[1], &host);
    if (!flags.ok()) {
        return call.fail(error_text(flags.status()));
    }
    if (!is_sha) {
        program.note_script(sha, call[1]);
    }
    return invoke_script(call, host, {.sha = sha, .flags = *flags, .key_count = *key_count});
}

// Null: the program has stopped or failed.
kv::FunctionsHandle find_libraries(ProgramRun& program) {
    Functions& functions = program.executor().functions();
    for (;;) {
        Result<kv::FunctionsHandle> libraries = functions.find_confirmed();
        if (!libraries.ok()) {
            program.fail(error_text(libraries.status()));
            return nullptr;
        }
        if (*libraries != nullptr) {
            return *std::move(libraries);
        }
        if (!program.workspace().source().wait_for(functions.confirm())) {
            program.workspace().stop();
            return nullptr;
        }
    }
}

Outcome run_fcall(KeyCall& call) {
    ProgramRun& program = *call.program();
    const kv::FunctionsHandle libraries = find_libraries(program);
    if (libraries == nullptr) {
        return Outcome::kMustWait;
    }
    const auto [library, function] = libraries->find_function(call[1]);
    if (function == nullptr) {
        return call.fail("ERR Function not found");
    }
    const std::optional<std::size_t> key_count =
        take_key_count(call, "ERR Bad number of keys provided");
    if (!key_count) {
        return Outcome::kReplied;
    }
    Scripts::Running running(call.executor().scripts(), call.arguments());
    ScriptHost host(program, running);
    // The digest is shorter than the name of any script.
    const Status loaded =
        running.interpreter().find(library->digest) != nullptr
            ? Status()
            : running.interpreter().load_library(library->digest, library->code, &host);
    if (!loaded.ok()) {
        return call.fail(error_text(loaded));
    }
    return invoke_script(call,
                         host,
                         {.sha = library->digest,
                          .function = function->name,
                          .flags = script::flags_of_function(function->flags),
                          .key_count = *key_count});
}

}  // namespace

Outcome run_script(KeyCall& call, ScriptForm form) {
    if (call.program() == nullptr) {
        return call.run_as_program();
    }
    return form == ScriptForm::kFunction ? run_fcall(call)
                                         : run_eval(call, form == ScriptForm::kSha);
}

}  // namespace kvstore::redis

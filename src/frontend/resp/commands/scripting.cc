// EVAL, FCALL and their relatives, and SCRIPT.
#include "frontend/resp/commands/scripting.h"

#include <array>
#include <string>
#include <vector>

#include "frontend/resp/commands/family.h"
#include "frontend/resp/internal/hub.h"
#include "redis/programs/script_call.h"

namespace kvstore::resp {
namespace {

async::Task<Status> script_load(AwaitedCall* call) {
    KVSTORE_CO_TRY_OK(call->hub.access().check_programs(*call->keyspace, "SCRIPT"));
    // It takes memory on every node.
    KVSTORE_CO_TRY_OK(call->hub.access().authorizer().check_any(
        call->context, call->keyspace->info().name, std::nullopt));
    Bytes text(call->arguments()[2]);
    KVSTORE_CO_TRY(const std::string sha, co_await call->hub.scripts().load(std::move(text)));
    call->reply.bulk(sha);
    co_return Status();
}

async::Task<Status> script_exists(AwaitedCall* call) {
    std::vector<std::string> shas;
    for (const ByteView sha : call->arguments().subspan(2)) {
        shas.push_back(sha.size() == redis::kShaDigits ? redis::lower_case(sha) : std::string());
    }
    const std::vector<bool> found = co_await call->hub.scripts().exist(std::move(shas));
    call->reply.array(found.size());
    for (const bool exists : found) {
        call->reply.integer(exists ? 1 : 0);
    }
    co_return Status();
}

async::Task<Status> script_flush(AwaitedCall* call) {
    const Arguments options = call->arguments().subspan(2);
    if (options.size() > 1 ||
        (options.size() == 1 && !redis::equals_ignoring_case(options[0], "sync") &&
         !redis::equals_ignoring_case(options[0], "async"))) {
        co_return Status(Code::kInvalidArgument, "SCRIPT FLUSH only support SYNC|ASYNC option");
    }
    co_await call->hub.scripts().flush();
    call->reply.ok();
    co_return Status();
}

Outcome script_debug(KeyCall& call) {
    return redis::equals_ignoring_case(call[2], "no")
               ? call.ok()
               : call.fail("ERR kvstore has no Lua debugger; only SCRIPT DEBUG NO is accepted");
}

// clang-format off
constexpr auto kScriptSubcommands = std::to_array<Subcommand>({
    {"debug", 3, script_debug, "Compatibility only: accepts NO"},
    {"exists", -3, awaited<script_exists>, "Tells for each SHA-1 whether any node has its script"},
    {"flush", -2, awaited<script_flush>, "Makes all nodes forget all scripts", Permission::kOperate},
    {"kill", 2, awaited<kill_scripts>, "Stops the scripts and functions that run on any node, and discards their writes", Permission::kOperate},
    {"load", 3, awaited<script_load>, "Compiles a script, sends it to all nodes and returns its SHA-1"},
    kHelp,
});
// clang-format on

}  // namespace

async::Task<Status> kill_scripts(AwaitedCall* call) {
    const bool was_running = co_await call->hub.scripts().kill();
    was_running ? call->reply.ok()
                : call->reply.error("NOTBUSY No scripts in execution right now.");
    co_return Status();
}

CommandRows scripting_commands() {
    constexpr CommandFlags kRuns = kFlagNoscript | kFlagStale | kFlagProgram | kFlagScript;
    constexpr redis::KeySpec kScriptKeys = redis::keys_counted_at(2);
    // clang-format off
    return {
        {"eval", -3, kWrite, kRuns | kFlagMayWrite, kScriptKeys, Permission::kKeys, redis::script_command<redis::ScriptForm::kText>,
         "2.6.0", "Runs a Lua script atomically"},
        {"eval_ro", -3, kWrite, kRuns | kFlagReadonly, kScriptKeys, Permission::kKeys, redis::script_command<redis::ScriptForm::kText>,
         "7.0.0", "As EVAL, but the script may not write"},
        {"evalsha", -3, kWrite, kRuns | kFlagMayWrite, kScriptKeys, Permission::kKeys, redis::script_command<redis::ScriptForm::kSha>,
         "2.6.0", "As EVAL, for a script that is named by its SHA-1"},
        {"evalsha_ro", -3, kWrite, kRuns | kFlagReadonly, kScriptKeys, Permission::kKeys, redis::script_command<redis::ScriptForm::kSha>,
         "7.0.0", "As EVALSHA, but the script may not write"},
        {"fcall", -3, kWrite, kRuns | kFlagMayWrite, kScriptKeys, Permission::kKeys, redis::script_command<redis::ScriptForm::kFunction>,
         "7.0.0", "Runs a function of a loaded library atomically"},
        {"fcall_ro", -3, kWrite, kRuns | kFlagReadonly, kScriptKeys, Permission::kKeys, redis::script_command<redis::ScriptForm::kFunction>,
         "7.0.0", "As FCALL, for a function with the flag no-writes"},
        {"script", -2, kInstant, kFlagNoscript | kFlagUnordered, kNoKeys, Permission::kLogin, run_subcommand,
         "2.6.0", "Subcommands that load, find, forget and stop scripts", kScriptSubcommands},
    };
    // clang-format on
}

}  // namespace kvstore::resp

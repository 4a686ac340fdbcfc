// FUNCTION. The rows of FCALL are beside those of EVAL.
#include <array>
#include <chrono>
#include <optional>
#include <string>
#include <vector>

#include "frontend/resp/commands/family.h"
#include "frontend/resp/commands/scripting.h"
#include "frontend/resp/internal/hub.h"
#include "frontend/resp/library_changes.h"
#include "rdb/payload_writer.h"
#include "redis/text/glob.h"

namespace kvstore::resp {
namespace {

async::Task<Status> function_dump(AwaitedCall* call) {
    KVSTORE_CO_TRY(const kv::FunctionsHandle libraries, co_await call->hub.functions().load());
    std::vector<ByteView> codes;
    for (const auto& [name, library] : libraries->by_name()) {
        codes.emplace_back(library.code);
    }
    call->reply.bulk(rdb::dump_libraries(codes));
    co_return Status();
}

struct FunctionListOptions {
    bool shows_code = false;
    std::optional<std::string> pattern;  // in lower case
};

Result<FunctionListOptions> parse_function_list_options(Arguments words) {
    FunctionListOptions options;
    for (std::size_t at = 0; at < words.size(); ++at) {
        if (!options.shows_code && redis::equals_ignoring_case(words[at], "withcode")) {
            options.shows_code = true;
        } else if (options.pattern || !redis::equals_ignoring_case(words[at], "libraryname")) {
            return bad_function_option("Unknown argument ", words[at]);
        } else if (++at == words.size()) {
            return Status(Code::kInvalidArgument, "library name argument was not given");
        } else {
            options.pattern = redis::lower_case(words[at]);
        }
    }
    return options;
}

void reply_library(ReplyWriter& reply, const kv::FunctionLibrary& library, bool shows_code) {
    reply.map(shows_code ? 4 : 3);
    reply.pair("library_name", library.name);
    reply.pair("engine", "LUA");
    reply.bulk("functions");
    reply.array(library.functions.size());
    for (const kv::StoredFunction& function : library.functions) {
        reply.map(3);
        reply.pair("name", function.name);
        reply.bulk("description");
        function.description ? reply.bulk(*function.description) : reply.null();
        reply.bulk("flags");
        reply.set(function.flags.size());
        for (const std::string& flag : function.flags) {
            reply.simple(flag);
        }
    }
    if (shows_code) {
        reply.pair("library_code", library.code);
    }
}

async::Task<Status> function_list(AwaitedCall* call) {
    KVSTORE_CO_TRY(const FunctionListOptions options,
                   parse_function_list_options(call->arguments().subspan(2)));
    if (options.shows_code) {
        KVSTORE_CO_TRY_OK(call->hub.access().authorizer().authorize_action(
            call->context, security::Verb::kObserve, "function list withcode"));
    }
    KVSTORE_CO_TRY(const kv::FunctionsHandle libraries, co_await call->hub.functions().load());
    std::vector<const kv::FunctionLibrary*> shown;
    for (const auto& [name, library] : libraries->by_name()) {
        if (!options.pattern || redis::glob_matches(*options.pattern, redis::lower_case(name))) {
            shown.push_back(&library);
        }
    }
    call->reply.array(shown.size());
    for (const kv::FunctionLibrary* const library : shown) {
        reply_library(call->reply, *library, options.shows_code);
    }
    co_return Status();
}

async::Task<Status> function_stats(AwaitedCall* call) {
    KVSTORE_CO_TRY(const kv::FunctionsHandle libraries, co_await call->hub.functions().load());
    const std::optional<redis::RunningFunction> running =
        co_await call->hub.scripts().find_running_function();
    ReplyWriter& reply = call->reply;
    reply.map(2);
    reply.bulk("running_script");
    if (running) {
        reply.map(3);
        reply.pair("name", running->command[1]);
        reply.bulk("command");
        redis::reply_texts(reply, running->command);
        reply.pair("duration_ms", running->duration / std::chrono::milliseconds(1));
    } else {
        reply.null();
    }
    reply.bulk("engines");
    reply.map(1);
    reply.bulk("LUA");
    reply.map(2);
    reply.pair("libraries_count", std::ssize(libraries->by_name()));
    reply.pair("functions_count", static_cast<std::int64_t>(libraries->function_count()));
    co_return Status();
}

// A function runs with its caller's permissions, so only an operator may change the libraries.
// clang-format off
constexpr auto kFunctionSubcommands = std::to_array<Subcommand>({
    {"delete", 3, awaited<change_libraries>, "Deletes a library on all nodes", Permission::kOperate},
    {"dump", 2, awaited<function_dump>, "Encodes all libraries in the format that FUNCTION RESTORE reads", Permission::kObserve},
    {"flush", -2, awaited<change_libraries>, "Deletes all libraries on all nodes", Permission::kOperate},
    {"kill", 2, awaited<kill_scripts>, "The same as SCRIPT KILL", Permission::kOperate},
    {"list", -2, awaited<function_list>, "Lists the libraries and their functions. WITHCODE needs `observe`"},
    {"load", -3, awaited<change_libraries>, "Stores a library for all nodes, and returns its name", Permission::kOperate},
    {"restore", -3, awaited<change_libraries>, "Stores all libraries of a FUNCTION DUMP, or none of them", Permission::kOperate},
    {"stats", 2, awaited<function_stats>, "Counts the libraries, and shows a function that runs on any node", Permission::kObserve},
    kHelp,
});
// clang-format on

}  // namespace

CommandRows function_commands() {
    // clang-format off
    return {
        {"function", -2, kInstant, kFlagNoscript | kFlagUnordered, kNoKeys, Permission::kLogin, run_subcommand,
         "7.0.0", "Subcommands that manage libraries of Lua functions", kFunctionSubcommands},
    };
    // clang-format on
}

}  // namespace kvstore::resp

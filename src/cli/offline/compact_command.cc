// compact: of a running node, or of a data directory.
#include <algorithm>

#include "base/log.h"
#include "cli/client/client_command.h"
#include "cli/client/security_calls.h"
#include "cli/offline/commands.h"
#include "cli/offline/directory_runtime.h"
#include "cli/offline/embedded_node.h"
#include "cli/terminal/output.h"

namespace kvstore::cli {
namespace {

async::Task<Status> compact_offline(env::Env* env, server::Encryption* encryption) {
    // Starting a node would make a data directory of any empty folder.
    const auto id = co_await read_node_id(&env->disk);
    KVSTORE_CO_TRY_OK(id.status());
    const EmbeddedOptions options{.encryption = encryption};
    KVSTORE_CO_TRY(const auto node, co_await start_embedded_node(env, options));
    const Status compacted = co_await node->kv().host().compact_all();
    const Status stopped = co_await node->stop();
    co_return compacted.ok() ? stopped : compacted;
}

ExitCode compact_directory(const std::string& directory, const std::string& key) {
    set_log_level(LogLevel::kError);
    DirectoryRuntime files({.root_directory = directory});
    Status done = files.use_key({.key = key});
    if (done.ok()) {
        done = files.runtime().block_on(compact_offline(&files.env(), files.encryption()));
    }
    if (!done.ok()) {
        write_error("kvstore compact: " + directory + ": " + done.to_string() + "\n");
        return server_exit_code(done);
    }
    write_output("compacted " + directory + "\n");
    return ExitCode::kOk;
}

CommandTask compact_online(ClientSession* session) {
    KVSTORE_CO_TRY(const auto done,
                   co_await call_admin_api(session, http::Method::kPost, "/v1/admin/compact"));
    co_return print_text_or_json(*session, done, "OK\n");
}

ExitCode run_compact(const Invocation& call) {
    const Arguments& arguments = call.arguments;
    if (arguments.words().empty()) {
        return arguments.has(kEncryptionKeyFlag.name)
                   ? report_usage(call.command, "--encryption-key needs the argument DIR")
                   : run_client_command(call, compact_online);
    }
    if (std::ranges::any_of(common_flags(),
                            [&](const FlagSpec& flag) { return arguments.has(flag.name); })) {
        return report_usage(call.command, "give either DIR or client options, not both");
    }
    return compact_directory(arguments.words().front(), encryption_key_of(arguments));
}

}  // namespace

Commands compact_commands() {
    return {{
        .words = "compact",
        .group = CommandGroup::kKeyspaces,
        .summary = "Reclaim the disk space of deleted data",
        .arguments = "[DIR]",
        .flags = {kEncryptionKeyFlag},
        .description = "Compacts the files of a running node, or the data directory DIR of a "
                       "stopped node.",
        .examples = {{"Compact a running node.", "kvstore compact --endpoints n1:8080"},
                     {"Compact a stopped node.", "kvstore compact /var/lib/kvstore"}},
        .handler = {.run = run_compact, .shared_flags = common_flags()},
    }};
}

}  // namespace kvstore::cli

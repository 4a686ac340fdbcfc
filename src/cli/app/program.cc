#include "cli/app/program.h"

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <utility>

#include <boost/json/object.hpp>
#include <boost/json/serialize.hpp>
#include <boost/version.hpp>

#include "base/build_info.h"
#include "cli/admin/commands.h"
#include "cli/admin/operation_command.h"
#include "cli/app/completion.h"
#include "cli/app/help.h"
#include "cli/app/ldap_command.h"
#include "cli/app/server_command.h"
#include "cli/client/client_command.h"
#include "cli/data/commands.h"
#include "cli/data/shell.h"
#include "cli/demo/demo_command.h"
#include "cli/offline/commands.h"
#include "cli/stress/stress_command.h"
#include "cli/tables/commands.h"
#include "cli/terminal/output.h"
#include "cli/transfer/commands.h"
#include "cli/verify/commands.h"
#include "storage/engines.h"

namespace kvstore::cli {
namespace {

ExitCode run_completion(const Invocation& call) {
    const std::string& shell = call.arguments.words().front();
    const auto script = shell == "bash"   ? bash_completion
                        : shell == "zsh"  ? zsh_completion
                        : shell == "fish" ? fish_completion
                                          : nullptr;
    if (script == nullptr) {
        return report_usage(call.command, "unknown shell '" + shell + "'; use bash, zsh or fish");
    }
    write_output(script(command_tree()));
    return ExitCode::kOk;
}

ExitCode run_manual(const Invocation& call) {
    const std::filesystem::path folder = call.arguments.words().front();
    std::error_code error;  // writing reports it
    std::filesystem::create_directories(folder, error);
    for (const Command& command : command_tree().rows()) {
        const std::filesystem::path path = folder / (man_page_name(command) + ".1");
        std::ofstream file(path);
        if (!(file << man_page(command_tree(), command) << std::flush)) {
            write_error("kvstore manual: cannot write " + path.string() +
                        "; check the directory's permissions and free space\n");
            return ExitCode::kError;
        }
    }
    return ExitCode::kOk;
}

std::string boost_version() {
    return std::to_string(BOOST_VERSION / 100000) + "." +
           std::to_string(BOOST_VERSION / 100 % 1000) + "." + std::to_string(BOOST_VERSION % 100);
}

std::string version_text() {
    const BuildInfo& build = build_info();
    return "kvstore " + std::string(build.version) + " (git " + std::string(build.git_commit) +
           ", " + std::string(build.git_date) + ", " + std::string(build.compiler) + ", rocksdb " +
           storage::lsm_library_version() + ", boost " + boost_version() + ")\n";
}

std::string version_json() {
    const BuildInfo& build = build_info();
    const boost::json::object libraries{{"rocksdb", storage::lsm_library_version()},
                                        {"boost", boost_version()}};
    const boost::json::object body{{"version", build.version},
                                   {"git_commit", build.git_commit},
                                   {"git_date", build.git_date},
                                   {"compiler", build.compiler},
                                   {"build_type", build.build_type},
                                   {"sanitizers", build.sanitizers},
                                   {"libraries", libraries}};
    return boost::json::serialize(body) + "\n";
}

ExitCode run_version(const Invocation& call) {
    write_output(call.arguments.has("json") ? version_json() : version_text());
    return ExitCode::kOk;
}

// The root, and the commands that describe the program itself.
Commands program_commands() {
    return {
        {.words = "",
         .summary = "A distributed key-value store",
         .description =
             "kvstore is a distributed key-value store. This program is both the server and its "
             "command-line client. Run `kvstore COMMAND --help` for a command's flags and "
             "examples.\n"
             "`kvstore-cli` accepts the same commands. `kv_store` without a command opens the "
             "shell, and uses a local data directory if no server is running.",
         .examples = {{"Start a single node.", "kvstore server"},
                      {"Write a key.", "kvstore put greeting hello"},
                      {"Read it from another node.",
                       "kvstore get greeting --endpoints 10.0.0.2:8080"}}},
        {.words = "completion",
         .summary = "Print a shell completion script",
         .arguments = "bash|zsh|fish",
         .description = "Prints a script that completes commands, flags and their values. The "
                        "Debian package and the tarball already contain these scripts.",
         .examples = {{"Install completion for bash.",
                       "kvstore completion bash > /etc/bash_completion.d/kvstore"},
                      {"Install completion for zsh.",
                       "kvstore completion zsh > /usr/local/share/zsh/site-functions/_kvstore"}},
         .handler = {.run = run_completion}},
        {.words = "manual",
         .summary = "Write man pages to a directory",
         .arguments = "DIR",
         .description = "Writes a man page for each command to DIR, replacing existing pages.",
         .examples = {{"Install the man pages.", "kvstore manual /usr/local/share/man/man1"}},
         .handler = {.run = run_manual}},
        {.words = "version",
         .aliases = {"--version"},
         .summary = "Show the version of this program",
         .flags = {{"json", "", "print one JSON object"}},
         .description = "Prints the version, the Git commit, the compiler and the main libraries.",
         .examples = {{"Show the details for a bug report.", "kvstore version --json"}},
         .handler = {.run = run_version},
         .tolerates_extra_arguments = true},
    };
}

Commands all_commands() {
    Commands commands =
        concatenate({program_commands(),     server_commands(),        demo_commands(),
                     shell_commands(),       key_commands(),           watch_commands(),
                     txn_commands(),         lease_commands(),         lock_commands(),
                     keyspace_commands(),    compact_commands(),       ring_commands(),
                     feed_commands(),        feed_read_commands(),     link_commands(),
                     table_commands(),       query_commands(),         report_commands(),
                     erase_commands(),       cluster_commands(),       security_commands(),
                     ldap_commands(),        user_commands(),          cert_commands(),
                     backup_commands(),      endpoint_commands(),      doctor_commands(),
                     tune_commands(),        activity_commands(),      debug_commands(),
                     import_commands(),      import_redis_commands(),  import_etcd_commands(),
                     export_commands(),      undo_commands(),          encryption_commands(),
                     verify_data_commands(), recover_commands(),       stress_commands(),
                     simulate_commands(),    verify_history_commands()});
    add_operation_commands(admin::operations(), commands);
    return commands;
}

// Other stores' clients accept `kvstore --endpoints A get k` for `kvstore get --endpoints A k`.
void move_command_to_front(std::vector<std::string>& words) {
    const std::span<const FlagSpec> flags = common_flags();
    std::size_t at = 0;
    while (at < words.size() && words[at].starts_with('-')) {
        const std::string_view word = words[at];
        const std::string_view flag = word.substr(word.starts_with("--") ? 2 : 1);
        const std::size_t equals = flag.find('=');
        const auto known = std::ranges::find(flags, flag.substr(0, equals), &FlagSpec::name);
        if (known == flags.end() || known->value.empty()) {
            return;
        }
        at += equals == std::string_view::npos ? 2U : 1U;
    }
    if (at < words.size()) {
        const auto command = words.begin() + static_cast<std::ptrdiff_t>(at);
        std::rotate(words.begin(), command, command + 1);
    }
}

ExitCode report_usage_error(const CommandTree& tree, const Match& match) {
    const Command& command = *match.command;
    const std::string why(match.error.message());
    if (&command == &tree.root()) {
        write_error("kvstore: " + why + "\n  `kvstore --help` lists the commands\n");
        return ExitCode::kUsage;
    }
    return report_usage(command,
                        why + "\n  usage: " + tree.synopsis(command) + "\n  `" +
                            full_name(command) + " --help` shows flags and examples");
}

}  // namespace

const CommandTree& command_tree() {
    static const CommandTree kTree(all_commands());
    return kTree;
}

ExitCode run_command(std::vector<std::string> words, ExitCode (*instead)(const Invocation&)) {
    const CommandTree& tree = command_tree();
    // `kvstore cli put` is `kvstore put`.
    if (!words.empty() && words.front() == "cli") {
        words.erase(words.begin());
    }
    move_command_to_front(words);
    if (words.empty() || words.front() == "--help" || words.front() == "-h" ||
        words.front() == "help") {
        const bool has_topic = words.size() > 1;
        const Command& topic =
            has_topic ? *tree.match({words.begin() + 1, words.end()}).command : tree.root();
        write_output(help_text(tree, topic));
        return words.empty() ? ExitCode::kUsage : ExitCode::kOk;
    }
    Match match = tree.match(words);
    const Command& command = *match.command;
    if (match.asks_for_help) {
        write_output(help_text(tree, command));
        return ExitCode::kOk;
    }
    if (!match.error.ok()) {
        return report_usage_error(tree, match);
    }
    for (const std::string& warning : match.warnings) {
        write_error("warning: " + warning + "\n");
    }
    words.erase(words.begin());
    const auto run = instead != nullptr ? instead : command.handler.run;
    return run(
        {.command = command, .arguments = std::move(match.arguments), .raw = std::move(words)});
}

}  // namespace kvstore::cli

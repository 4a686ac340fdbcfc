#include "cli/data/shell.h"

#include <algorithm>
#include <array>
#include <memory>

#include "base/build_info.h"
#include "base/log.h"
#include "base/parse.h"
#include "base/text/ascii.h"
#include "cli/client/client_command.h"
#include "cli/data/summary.h"
#include "cli/offline/directory_runtime.h"
#include "cli/offline/embedded_node.h"
#include "cli/terminal/input.h"
#include "cli/terminal/line_editor.h"
#include "cli/terminal/output.h"
#include "cli/terminal/progress_bar.h"
#include "cli/terminal/shell_words.h"
#include "posix/runtime.h"
#include "security/tls_env.h"

namespace kvstore::cli {
namespace {

namespace json = boost::json;

using Words = std::vector<std::string>;

constexpr std::uint64_t kScanRows = 100;

constexpr std::size_t kManyWords = ~std::size_t{0};

constexpr std::string_view kHelp =
    "  PUT key value [TTL time]   write a key; quote 'text with spaces'\n"
    "  GET key                    print a value\n"
    "  REMOVE key...              delete keys; also DELETE and DEL\n"
    "  SCAN [prefix]              print the first 100 keys and values\n"
    "  INCR key [by]              add to a number\n"
    "  TTL key                    seconds left; -1 if no expiry, -2 if not found\n"
    "  HELP, EXIT\n";

struct ShellCommand {
    std::string_view name;
    std::size_t words_min;
    std::size_t words_max;
    async::Task<Result<std::string>> (*run)(ApiClient* api, Words words);
};

async::Task<Result<std::string>> do_put(ApiClient* api, Words words) {
    PutOptions options;
    if (words.size() == 5 && (words[3] == "TTL" || words[3] == "ttl")) {
        KVSTORE_CO_TRY(options.ttl_seconds, parse_ttl(words[4]));
    } else if (words.size() != 3) {
        co_return usage_error(
            "use PUT key value; quote a value that contains spaces: PUT greeting 'good day'");
    }
    const auto written = co_await api->put(words[1], words[2], std::move(options));
    KVSTORE_CO_TRY_OK(written.status());
    co_return "OK";
}

async::Task<Result<std::string>> do_get(ApiClient* api, Words words) {
    KVSTORE_CO_TRY(const auto value, co_await api->get(words[1]));
    co_return value.value_or("key not found");
}

async::Task<Result<std::string>> do_remove(ApiClient* api, Words words) {
    words.erase(words.begin());
    KVSTORE_CO_TRY(const auto removed, co_await api->remove(words));
    if (removed == 0) {
        co_return "key not found";
    }
    co_return words.size() == 1 ? "OK" : "OK, " + std::to_string(removed) + " removed";
}

async::Task<Result<std::string>> do_scan(ApiClient* api, Words words) {
    ScanOptions options;
    options.prefix = words.size() > 1 ? words[1] : "";
    options.page_size = kScanRows;
    KVSTORE_CO_TRY(const auto page, co_await api->scan_page(options));
    std::string text;
    for (const json::object* const row : items_of(page, "keys")) {
        text += shown_on_terminal(bytes_of(*row, "key").value_or("")) + "\t" +
                shown_on_terminal(value_or_summary(*row)) + "\n";
    }
    const bool has_more = page.contains("cursor");
    co_return text + "(" + std::to_string(number_of(page, "count")) + " keys" +
        (has_more ? ", and more)" : ")");
}

async::Task<Result<std::string>> do_incr(ApiClient* api, Words words) {
    const auto by = words.size() > 2 ? parse_int64(words[2]) : 1;
    if (!by) {
        co_return usage_error("'" + words[2] + "' is not an integer");
    }
    KVSTORE_CO_TRY(const auto sum, co_await api->increment(words[1], *by));
    co_return std::to_string(sum);
}

async::Task<Result<std::string>> do_ttl(ApiClient* api, Words words) {
    KVSTORE_CO_TRY(const auto record, co_await load_any_record(api, words[1]));
    if (!record) {
        co_return "-2";
    }
    const bool expires = record->contains("ttl_seconds");
    co_return expires ? std::to_string(number_of(*record, "ttl_seconds")) : "-1";
}

constexpr std::array<ShellCommand, 9> kCommands{{
    {.name = "PUT", .words_min = 3, .words_max = 5, .run = do_put},
    {.name = "SET", .words_min = 3, .words_max = 5, .run = do_put},
    {.name = "GET", .words_min = 2, .words_max = 2, .run = do_get},
    {.name = "REMOVE", .words_min = 2, .words_max = kManyWords, .run = do_remove},
    {.name = "DELETE", .words_min = 2, .words_max = kManyWords, .run = do_remove},
    {.name = "DEL", .words_min = 2, .words_max = kManyWords, .run = do_remove},
    {.name = "SCAN", .words_min = 1, .words_max = 2, .run = do_scan},
    {.name = "INCR", .words_min = 2, .words_max = 3, .run = do_incr},
    {.name = "TTL", .words_min = 2, .words_max = 2, .run = do_ttl},
}};

using MoreCommands = std::vector<PromptCommand>;

std::vector<std::string_view> command_names(const MoreCommands& more) {
    std::vector<std::string_view> names{"HELP", "EXIT"};
    for (const PromptCommand& command : more) {
        names.push_back(command.name);
    }
    for (const ShellCommand& command : kCommands) {
        names.push_back(command.name);
    }
    return names;
}

std::string help_text(const MoreCommands& more) {
    std::string text;
    for (const PromptCommand& command : more) {
        text += "  " + std::string(command.help) + "\n";
    }
    return text + std::string(kHelp);
}

async::Task<Result<std::string>> run_line(ApiClient* api, MoreCommands* more, Words words) {
    const std::string name = upper_case(words.front());
    const auto added = std::ranges::find(*more, name, &PromptCommand::name);
    if (added != more->end()) {
        co_return co_await added->run(std::move(words));
    }
    const auto* const command = std::ranges::find(kCommands, name, &ShellCommand::name);
    if (command != kCommands.end()) {
        if (words.size() < command->words_min || words.size() > command->words_max) {
            co_return usage_error("wrong number of arguments; see HELP");
        }
        co_return co_await command->run(api, std::move(words));
    }
    const std::vector<std::string_view> names = command_names(*more);
    const std::string_view near = nearest_spelling(name, names);
    co_return usage_error(
        "unknown command " + name +
        (near.empty() ? "; HELP lists them" : "; did you mean " + std::string(near) + "?"));
}

// Reads from the prompt, or from `input` if `editor` is null. Nullopt at the end.
// Reading blocks, so it is done off the core: a node of this process goes on.
async::Task<Result<std::optional<std::string>>> read_line(env::Env* env,
                                                          LineEditor* editor,
                                                          LineReader* input) {
    Result<std::optional<std::string>> line = std::optional<std::string>();
    Callback<void()> work([&] { line = editor != nullptr ? editor->read() : input->next(); });
    co_await env->disk.run_blocking(std::move(work));
    co_return line;
}

bool is_delete_line(const std::vector<std::string>& words) {
    const std::string name = upper_case(words.front());
    return name == "DEL" || name == "DELETE" || name == "REMOVE";
}

// `DEL --prefix a --dry-run` would delete the key a.
bool deletes_with_a_flag(std::string_view line, const std::vector<std::string>& words) {
    return is_delete_line(words) && words.size() > 2 &&
           std::ranges::find(words, "--prefix") != words.end() && line.contains(" --prefix ");
}

// `DEL x # keep z` would delete z.
bool deletes_a_comment(std::string_view line, const std::vector<std::string>& words) {
    return is_delete_line(words) && words.size() > 2 &&
           std::find(words.begin() + 2, words.end(), "#") != words.end() && line.contains("# ");
}

struct ShellPlan {
    ApiOptions api;
    std::string data_dir;
    bool may_embed = false;
};

// Every port answers /livez without TLS and login, so a stale context hides no server.
async::Task<bool> is_server_there(env::Env* env, std::vector<env::Address> endpoints) {
    ApiClient probe(*env, {.endpoints = std::move(endpoints), .timeout = std::chrono::seconds(2)});
    const http::ClientRequest request{.target = "/livez"};
    const auto answer = co_await probe.call(request);
    co_return answer.ok();
}

// `env` has the TLS of the plan, and `plain` has none.
async::Task<ExitCode> run_plan(env::Env* env,
                               env::Env* plain,
                               server::Encryption* encryption,
                               ShellPlan plan) {
    std::unique_ptr<server::Node> node;
    const bool has_server =
        co_await is_server_there(plan.may_embed ? plain : env, plan.api.endpoints);
    std::string where = "server";
    if (!has_server && plan.may_embed) {
        if (read_variable("KVSTORE_ENDPOINTS")) {
            write_error(
                "kv_store: no server responds at KVSTORE_ENDPOINTS; using the local data in " +
                plan.data_dir + "; `kvstore shell` never does this\n");
        }
        env = plain;
        plan.api.authorization.clear();
        plan.api.tls = nullptr;
        const EmbeddedOptions options{.encryption = encryption};
        auto started = co_await start_embedded_node(env, options);
        if (!started.ok()) {
            write_error("kv_store: " + plan.data_dir + ": " + started.status().to_string() + "\n");
            co_return server_exit_code(started.status());
        }
        node = *std::move(started);
        plan.api.endpoints = {node->addresses().http};
        where = "data in " + plan.data_dir + ", HTTP";
    }
    ApiClient api(*env, plan.api);
    const std::string endpoints = endpoints_text(plan.api.endpoints);
    if (node == nullptr && !has_server) {
        write_error("kvstore shell: no server responds at " + endpoints +
                    "; start one with `kvstore server`, or name it with --endpoints\n");
        co_return ExitCode::kUnavailable;
    }
    if (is_input_terminal()) {
        write_error("kvstore " + std::string(build_info().version) + ", " + where + " " +
                    endpoints + ". HELP lists the commands.\n");
    }
    MoreCommands none;
    const PromptEnd end = co_await run_prompt(env, &api, &none);
    const Status stopped = node == nullptr ? Status() : co_await node->stop();
    if (!stopped.ok()) {
        write_error("kv_store: " + stopped.to_string() + "\n");
        co_return server_exit_code(stopped);
    }
    co_return end.all_ok ? ExitCode::kOk : ExitCode::kError;
}

ExitCode open_shell(const Invocation& call, bool may_embed) {
    const auto api = read_api_options(call.arguments);
    if (!api.ok()) {
        return report_usage(call.command, api.status().message());
    }
    set_log_level(LogLevel::kError);
    ShellPlan plan{.api = *api,
                   .data_dir = call.arguments.value("data-dir").value_or("./kv_store_data"),
                   .may_embed = may_embed && !asks_for_server(call.arguments)};
    DirectoryRuntime files({.root_directory = plan.data_dir});
    const Status keyed =
        files.use_key({.key = plan.may_embed ? encryption_key_of(call.arguments) : ""});
    if (!keyed.ok()) {
        write_error("kv_store: " + std::string(keyed.message()) + "\n");
        return ExitCode::kUsage;
    }
    const security::TlsEnv world(files.env(), plan.api.tls);
    return files.runtime().block_on(run_plan(&world.env(), &files.env(), files.encryption(), plan));
}

}  // namespace

async::Task<PromptEnd> run_prompt(env::Env* env, ApiClient* api, std::vector<PromptCommand>* more) {
    const auto editor =
        is_input_terminal() ? std::make_unique<LineEditor>(command_names(*more)) : nullptr;
    LineReader input = LineReader::open("-").value();
    PromptEnd end;
    const auto report = [&end](const Status& why) {
        end.all_ok = false;
        write_error("error: " + why.to_string() + "\n");
    };
    for (;;) {
        const auto line = co_await read_line(env, editor.get(), &input);
        if (!line.ok()) {
            report(line.status());
        }
        if (!line.ok() || !line->has_value()) {
            co_return end;
        }
        auto words = split_words(**line);
        if (!words.ok()) {
            report(words.status());
            continue;
        }
        if (words->empty() || words->front().starts_with('#')) {
            continue;
        }
        const std::string name = upper_case(words->front());
        if (name == "EXIT" || name == "QUIT") {
            end.was_asked = true;
            co_return end;
        }
        if (name == "HELP") {
            write_output(help_text(*more));
        } else if (deletes_a_comment(**line, *words)) {
            report(usage_error("a comment needs a line of its own; quote a key named #"));
        } else if (deletes_with_a_flag(**line, *words)) {
            report(
                usage_error("the shell has no --prefix; use `kvstore delete --prefix`, or quote a "
                            "key with this name"));
        } else {
            const auto answer = co_await run_line(api, more, *std::move(words));
            if (answer.ok()) {
                write_output(*answer + "\n");
            } else {
                report(answer.status());
            }
        }
    }
}

ExitCode run_embedded_shell(const Invocation& call) {
    return open_shell(call, /*may_embed=*/true);
}

Commands shell_commands() {
    return {{
        .words = "shell",
        .group = CommandGroup::kRun,
        .summary = "Read and write keys at an interactive prompt",
        .flags = {{"data-dir", "DIR", "data directory of `kv_store` [./kv_store_data]"},
                  kEncryptionKeyFlag},
        .description =
            keep_text("Runs these commands from a prompt, or line by line from stdin:\n" +
                      std::string(kHelp)),
        .examples = {{"Open a prompt.", "kvstore shell --endpoints n1:8080"},
                     {"Run a file of commands.", "kvstore shell < commands.txt"}},
        .handler =
            {.run = [](const Invocation& call) { return open_shell(call, /*may_embed=*/false); },
             .shared_flags = common_flags()},
    }};
}

}  // namespace kvstore::cli

// kvstore delete: the keys that are named, or all keys with a prefix.
#include <chrono>
#include <string>
#include <utility>

#include <boost/json/serialize.hpp>

#include "cli/client/client_command.h"
#include "cli/client/time_flag.h"
#include "cli/data/commands.h"
#include "cli/terminal/output.h"
#include "cli/terminal/shell_words.h"

namespace kvstore::cli {
namespace {

namespace json = boost::json;

constexpr Duration kPrefixDeleteTimeout = std::chrono::minutes(1);

// It reaches the same keyspace, as the same user.
std::string undo_command_line(const Arguments& arguments, std::string_view time) {
    return "kvstore undo --prefix " + shell_word(arguments.value("prefix").value_or("")) +
           " --to " + shell_word(time) +
           given_flags(arguments, common_flags(), {"o", "output", "command-timeout"});
}

std::string no_match_text(std::string_view prefix) {
    std::string text = "No key starts with " + shell_word(prefix) + ".";
    const std::size_t wildcard = prefix.find_first_of("*?%");
    if (wildcard == std::string_view::npos) {
        return text;
    }
    text += " A prefix is not a pattern, so " + std::string(1, prefix[wildcard]) +
            " matches only itself.";
    // A shorter prefix would match more than a pattern that goes on after its wildcard.
    if (wildcard > 0 && wildcard + 1 == prefix.size() && prefix.back() != '?') {
        text += " Try --prefix " + shell_word(prefix.substr(0, wildcard)) + " --dry-run";
    }
    return text;
}

std::string prefix_result_text(const Arguments& arguments, const json::object& result) {
    const std::int64_t count = number_of(result, "deleted");
    if (count == 0) {
        return no_match_text(arguments.value("prefix").value_or(""));
    }
    if (truth_of(result, "dry_run")) {
        return std::string("Nothing was deleted. To delete ") +
               (count == 1 ? "this key" : "these keys") + ", run it again without --dry-run.";
    }
    const auto time = bytes_of(result, "undo_to");
    return time ? "To undo: " + undo_command_line(arguments, *time)
                : "This keyspace keeps no history, so `kvstore undo` cannot restore the keys.";
}

Status check_delete_arguments(const Arguments& arguments) {
    const auto prefix = arguments.value("prefix");
    if (!prefix && arguments.words().empty()) {
        return usage_error("usage: kvstore delete KEY...|--prefix TEXT [flags]");
    }
    if (!prefix) {
        return arguments.has("dry-run") ? usage_error("--dry-run needs --prefix") : Status();
    }
    if (!arguments.words().empty() || arguments.is_repeated("prefix")) {
        return usage_error("give either keys or one --prefix; quote a prefix that has spaces or *");
    }
    // `--prefix $UNSET --dry-run` makes the next flag the prefix.
    if (prefix->empty() || *prefix == "--dry-run") {
        return usage_error(
            "--prefix must not be empty; to delete every key, use the Redis command FLUSHDB, or "
            "`kvstore keyspace drop`");
    }
    return {};
}

async::Task<Result<json::object>> request_prefix_delete(ClientSession* session) {
    const Arguments& arguments = session->arguments;
    ApiOptions options = session->api.options();
    options.timeout = arguments.has("command-timeout") ? options.timeout : kPrefixDeleteTimeout;
    ApiClient api(session->env, options);
    Target target = api.target("/v1/keys").add("prefix", arguments.value("prefix").value_or(""));
    if (arguments.has("dry-run")) {
        target.add("dry_run", "true");
    }
    // The server stops a little earlier, so that it can report how far it has come.
    const auto limit = std::chrono::ceil<std::chrono::milliseconds>(options.timeout * 9 / 10);
    http::ClientRequest request{.method = http::Method::kDelete, .target = target.text()};
    request.headers.emplace_back("Kvstore-Timeout", std::to_string(limit.count()) + "ms");
    if (arguments.has("dry-run")) {
        const RetryOptions retry{.mode = RetryMode::kBackoff, .kind = RequestKind::kRead};
        co_return co_await api.call_json(std::move(request), retry);
    }
    co_return co_await api.write(std::move(request));
}

CommandTask run_prefix_delete(ClientSession* session) {
    const auto began_ms = static_cast<std::int64_t>(to_unix_ms(session->env.clock.wall_now()));
    const Result<json::object> result = co_await request_prefix_delete(session);
    const Status why = result.status();
    if (why.code() == Code::kUnimplemented && why.effect() == Effect::kNone) {
        co_return why.with_context("--prefix needs a server of version 0.4.0 or later");
    }
    if (why.effect() == Effect::kUnknown) {
        write_error("kvstore delete: " + why.to_string() +
                    "\n  Some keys may be deleted. To delete the rest, run the command again."
                    "\n  To restore them, also after further runs: " +
                    undo_command_line(session->arguments, local_time_text(began_ms)) + "\n");
        co_return client_exit_code(why);
    }
    KVSTORE_CO_TRY_OK(why);
    if (session->format == OutputFormat::kJson) {
        write_output(json::serialize(*result) + "\n");
    } else {
        write_output(std::to_string(number_of(*result, "deleted")) + "\n");
        write_error(prefix_result_text(session->arguments, *result) + "\n");
    }
    co_return ExitCode::kOk;
}

CommandTask run_delete(ClientSession* session) {
    if (const Status usage = check_delete_arguments(session->arguments); !usage.ok()) {
        co_return report_usage(*session, usage.message());
    }
    if (session->arguments.has("prefix")) {
        co_return co_await run_prefix_delete(session);
    }
    KVSTORE_CO_TRY(const auto removed, co_await session->api.remove(session->arguments.words()));
    const std::string count = std::to_string(removed);
    write_output(session->format == OutputFormat::kJson ? "{\"deleted\":" + count + "}\n"
                                                        : count + "\n");
    co_return ExitCode::kOk;
}

}  // namespace

Command delete_command(FlagSpec protocol) {
    return {.words = "delete",
            .aliases = {"del", "remove"},
            .group = CommandGroup::kKeys,
            .summary = "Delete keys",
            .arguments = "[KEY...]",
            .flags = {{"prefix", "TEXT", "delete all keys that start with TEXT"},
                      {"dry-run", "", "with --prefix: only count the keys"},
                      kWriteLevelFlag,
                      protocol},
            .description =
                "Deletes the keys and prints how many of them existed.\n"
                "With --prefix, it deletes a few thousand keys at a time, so it is not atomic. It "
                "also prints the `kvstore undo` command that restores them. The timeout is then "
                "one minute.",
            .examples = {{"Delete two keys.", "kvstore delete session:41 session:42"},
                         {"Count the keys that a prefix would delete.",
                          "kvstore delete --prefix session: --dry-run"}},
            .handler = with_client<run_delete>()};
}

}  // namespace kvstore::cli

// txn.
#include <boost/json/array.hpp>

#include "base/text/ascii.h"
#include "cli/client/client_command.h"
#include "cli/data/commands.h"
#include "cli/data/txn_script.h"
#include "cli/terminal/line_editor.h"
#include "cli/terminal/output.h"
#include "cli/terminal/progress_bar.h"
#include "cli/terminal/shown_text.h"

namespace kvstore::cli {
namespace {

namespace json = boost::json;

// Asks until an empty line. An invalid line is reported and skipped. Ctrl-D is an error.
Result<json::array> ask_for_part(LineEditor& editor,
                                 std::string_view question,
                                 Result<json::object> (*parse)(std::string_view)) {
    write_error(std::string(question) + "; an empty line ends them:\n");
    json::array part;
    while (const auto typed = editor.read()) {
        const std::string_view line = trim_script_line(*typed);
        if (line.empty()) {
            return part;
        }
        if (line.starts_with('#')) {
            continue;
        }
        if (auto item = parse(line); item.ok()) {
            part.emplace_back(*std::move(item));
        } else {
            write_error("skipped: " + std::string(item.status().message()) + "\n");
        }
    }
    return usage_error("nothing was sent");
}

Result<json::object> ask_for_transaction() {
    LineEditor editor({"PUT", "GET", "DEL", "INCR", "APPEND"});
    json::object body;
    KVSTORE_TRY(body["conditions"],
                ask_for_part(editor, R"(Conditions, such as value("k") = "v")", parse_condition));
    KVSTORE_TRY(body["operations"],
                ask_for_part(editor, "Operations if they hold", parse_operation));
    KVSTORE_TRY(body["otherwise"], ask_for_part(editor, "Operations otherwise", parse_operation));
    if (body["conditions"].as_array().empty() && body["operations"].as_array().empty()) {
        return usage_error("nothing was sent");
    }
    return body;
}

Result<json::object> load_transaction(const Arguments& arguments) {
    if (arguments.words().empty() && is_input_terminal()) {
        return ask_for_transaction();
    }
    const std::string path = arguments.words().empty() ? "-" : arguments.words().front();
    KVSTORE_TRY(TextSource source, TextSource::open(path));
    auto body = read_txn_script(std::move(source));
    KVSTORE_TRY_OK(body.status().with_context(path == "-" ? "stdin" : shown_text(path)));
    return body;
}

std::string result_line(const json::object& operation, const json::object& result) {
    const std::string key = shown_text(bytes_of(result, "key").value_or(""));
    if (!truth_of(result, "ok")) {
        const auto detail = bytes_of(result, "detail");
        return "ERROR\t" + key + "\t" +
               shown_text(bytes_of(result, "error").value_or("") + (detail ? ": " + *detail : "")) +
               "\n";
    }
    const std::string name =
        upper_case(bytes_of(operation, "op").value_or(bytes_of(operation, "type").value_or("")));
    std::string line = shown_text(name) + "\t" + key;
    if (const auto value = bytes_of(result, "value"); value && name == "GET") {
        line += "\t" + shown_text(*value);
    } else if (result.contains("number")) {
        line += "\t" + std::to_string(number_of(result, "number"));
    }
    return line + "\n";
}

ExitCode print_outcome(const ClientSession& session,
                       const json::object& body,
                       const json::object& answer) {
    const bool held = truth_of(answer, "conditions_held");
    const auto operations = items_of(body, held ? "operations" : "otherwise");
    const auto results = items_of(answer, "results");
    std::string text = held ? "SUCCESS\n" : "FAILURE\n";
    std::size_t failed_count = 0;
    for (std::size_t i = 0; i < results.size() && i < operations.size(); ++i) {
        text += result_line(*operations[i], *results[i]);
        failed_count += truth_of(*results[i], "ok") ? 0U : 1U;
    }
    write_output(session.format == OutputFormat::kJson ? json_line(answer) : text);
    if (failed_count > 0) {
        write_error("kvstore txn: " + std::to_string(failed_count) + " of " +
                    std::to_string(results.size()) +
                    " operations failed, and the others were applied; " +
                    "use --all-or-nothing to apply none in that case\n");
    }
    return !held ? ExitCode::kConflict : failed_count > 0 ? ExitCode::kError : ExitCode::kOk;
}

CommandTask run_txn(ClientSession* session) {
    // Off the core, whose clock would stand still while the user types.
    Result<json::object> loaded = json::object();
    Callback<void()> work([&loaded, session] { loaded = load_transaction(session->arguments); });
    co_await session->env.disk.run_blocking(std::move(work));
    KVSTORE_CO_TRY(json::object body, std::move(loaded));
    if (session->arguments.has("all-or-nothing")) {
        body["all_or_nothing"] = true;
    }
    if (session->arguments.has("dry-run")) {
        write_output(json_line(body));
        co_return ExitCode::kOk;
    }
    const http::ClientRequest request = session->api.post_request("/v1/transaction", body);
    KVSTORE_CO_TRY(const auto answer,
                   co_await session->api.write(request, RetryMode::kFastFailover));
    co_return print_outcome(*session, body, answer);
}

}  // namespace

Commands txn_commands() {
    return {{
        .words = "txn",
        .group = CommandGroup::kKeys,
        .summary = "Run a transaction",
        .arguments = "[FILE]",
        .flags = {{"all-or-nothing", "", "change no key if an operation fails"},
                  {"dry-run", "", "print the transaction as JSON without sending it"},
                  {"i", "", "same as --interactive"},
                  {"interactive",
                   "",
                   "accepted for etcdctl users; a terminal always gets a prompt"}},
        .description =
            "Runs one transaction from FILE, from stdin or at a prompt. It has up to three parts, "
            "separated by empty lines: conditions, the operations to run if all of them hold, and "
            "the operations to run otherwise.\n"
            "  Conditions: value(\"k\") = \"v\", mod(\"k\") = 5, version(\"k\") = 1,\n"
            "              exists(\"k\"), !exists(\"k\")\n"
            "  Operations: put k v, get k, del k, incr k 1, append k v\n"
            "Input that starts with { is the JSON body of POST /v1/transaction. The exit code is 6 "
            "if the conditions did not hold. An operation that fails does not undo the others, "
            "unless you pass --all-or-nothing.",
        .examples = {{"Move an amount between two keys, or change neither.",
                      R"(printf 'incr a -5\nincr b 5\n' | kvstore txn --all-or-nothing)"},
                     {"Check a script without running it.", "kvstore txn order.txt --dry-run"}},
        .handler = with_client<run_txn>(),
    }};
}

}  // namespace kvstore::cli

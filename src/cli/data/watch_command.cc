// watch.

#include "base/text/ascii.h"
#include "cli/client/client_command.h"
#include "cli/client/watch_stream.h"
#include "cli/data/commands.h"
#include "cli/data/summary.h"
#include "cli/data/watch_output.h"
#include "cli/terminal/output.h"
#include "cli/terminal/shown_text.h"

namespace kvstore::cli {
namespace {

Result<WatchOptions> read_watch_options(const Arguments& arguments) {
    WatchOptions options{.key = arguments.words().empty() ? "" : arguments.words().front(),
                         .is_prefix = arguments.has("prefix"),
                         .position = arguments.value("position").value_or("")};
    if (options.key.empty() && !options.is_prefix) {
        return usage_error("name a KEY, or give --prefix to watch all keys");
    }
    if (arguments.has("position") && options.position.empty()) {
        return usage_error("--position is empty; leave it out to start now");
    }
    if (arguments.has("after-revision")) {
        if (arguments.has("position")) {
            return usage_error("give --position or --after-revision, not both");
        }
        KVSTORE_TRY(options.after_revision, number_flag(arguments, "after-revision", 0));
    }
    return options;
}

std::string change_line(const boost::json::object& event) {
    std::string line = shown_text(bytes_of(event, "type").value_or(""));
    const bool is_put = line == "put";
    const bool is_clear = line == "clear";
    line = upper_case(line);
    line += "\t" + shown_text(bytes_of(event, "key").value_or(""));
    if (is_put || is_clear) {
        line += "\t" +
                shown_text(is_put ? value_or_summary(event) : bytes_of(event, "end").value_or(""));
    }
    return line + "\n";
}

std::string watch_text(const ClientSession& session, const boost::json::object& message) {
    const auto events = items_of(message, "events");
    const bool shows_positions = session.arguments.has("show-positions");
    if (session.format == OutputFormat::kJson) {
        return events.empty() && !shows_positions ? "" : json_line(message);
    }
    std::string text;
    for (const boost::json::object* event : events) {
        text += change_line(*event);
    }
    if (shows_positions) {
        text += "POSITION\t" + shown_text(bytes_of(message, "position").value_or("")) + "\n";
    }
    return text;
}

CommandTask run_watch(ClientSession* session) {
    const auto options = read_watch_options(session->arguments);
    const auto count = number_flag(session->arguments, "count", ~0ULL);
    if (!options.ok() || !count.ok()) {
        co_return report_usage(*session,
                               (count.ok() ? options.status() : count.status()).message());
    }
    WatchStream stream(session->env, session->api.options(), *options);
    WatchOutput output(*session, stream);
    std::uint64_t seen = 0;
    do {
        const auto message = co_await stream.next();
        if (!message.ok()) {
            co_return output.end(message.status());
        }
        if (!write_output(watch_text(*session, *message))) {
            break;
        }
        seen += items_of(*message, "events").size();
    } while (seen < *count);
    co_return ExitCode::kOk;
}

}  // namespace

Commands watch_commands() {
    return {
        {.words = "watch",
         .group = CommandGroup::kKeys,
         .summary = "Print changes to keys as they happen",
         .arguments = "[KEY]",
         .flags = {{"prefix", "", "watch all keys that start with KEY; without KEY, all keys"},
                   {"position", "P", "start after this position [now]"},
                   {"after-revision", "N", "start after this revision (one shard only)"},
                   {"count", "N", "exit after N changes, but finish their transaction"},
                   {"show-positions", "", "also print positions, from which a watch can resume"}},
         .description = "Prints each change once: its type, the key and the value, separated by "
                        "tabs. If a node fails, the watch resumes at another of --endpoints.",
         .examples = {{"Follow all changes under config/.", "kvstore watch config/ --prefix"}},
         .handler = with_client<run_watch>()}};
}

}  // namespace kvstore::cli

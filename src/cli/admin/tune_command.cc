// kvstore tune.
#include <chrono>
#include <string>

#include "cli/admin/commands.h"
#include "cli/admin/operation_command.h"

namespace kvstore::cli {
namespace {

constexpr ClientTraits kTuneTraits{.timeout = std::chrono::seconds(40)};

std::string tuning_text(const boost::json::object& response) {
    std::string text;
    for (const boost::json::object* const advice : items_of(response, "advice")) {
        const std::string command = text_of(*advice, "command");
        text += text_of(*advice, "subject") + ": " + text_of(*advice, "evidence") + "\n  " +
                text_of(*advice, "action") + (command.empty() ? "" : ":\n    " + command) + "\n";
    }
    if (text.empty()) {
        text = "no advice\n";
    }
    for (const std::string& node : texts_of(response, "missing")) {
        text += "node " + node + " did not respond, and is left out\n";
    }
    return text;
}

}  // namespace

Commands tune_commands() {
    return {
        {.words = "tune",
         .group = CommandGroup::kDiagnostics,
         .summary = "Advise on memory, indexes, compression and disks",
         .description = "Prints what would make the cluster faster or smaller, with the evidence "
                        "and the command. It changes nothing. Run it under the usual load.",
         .examples = {{"Get advice for the whole cluster.", "kvstore tune"}},
         .handler = with_operation<tuning_text, kTuneTraits>()},
    };
}

}  // namespace kvstore::cli

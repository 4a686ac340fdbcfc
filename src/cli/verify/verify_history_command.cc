// verify: checks a recorded history of operations.
#include <algorithm>
#include <filesystem>
#include <map>
#include <optional>
#include <utility>

#include "base/parse.h"
#include "cli/terminal/output.h"
#include "cli/terminal/progress_bar.h"
#include "cli/verify/commands.h"
#include "cli/verify/history_file.h"
#include "cli/verify/history_report.h"
#include "history/checks/expiry.h"
#include "history/checks/verify.h"

namespace kvstore::cli {
namespace {

constexpr std::size_t kLinesBetweenProgress = 20'000;
constexpr std::size_t kKeysBetweenProgress = 16;

// What nobody needs an hour for.
constexpr Duration kOutageMax = std::chrono::minutes(30);

struct Plan {
    std::string file;
    history::VerifyOptions options;
    std::optional<Duration> outage_max = kOutageMax;
    Duration clock_skew{};
    bool is_json = false;
};

// Nullopt: the flag is not there.
Result<std::optional<Duration>> time_flag(const Arguments& arguments, const std::string& name) {
    const auto text = arguments.value(name);
    if (!text) {
        return std::optional<Duration>();
    }
    const auto time = parse_duration(*text);
    if (!time) {
        return usage_error("--" + name + " must be a time such as 5s, not '" + *text + "'");
    }
    return time;
}

Result<Plan> read_plan(const Arguments& arguments) {
    Plan plan;
    plan.file = arguments.words().front();
    const std::string level = arguments.value("consistency").value_or("linearizable");
    const auto consistency = history::find_consistency(level);
    if (!consistency) {
        return usage_error(
            "--consistency must be linearizable, causal, bounded or eventual, not '" + level + "'");
    }
    plan.options.consistency = *consistency;
    KVSTORE_TRY(plan.options.budget, number_flag(arguments, "budget", plan.options.budget));
    KVSTORE_TRY(plan.options.staleness_max, time_flag(arguments, "staleness-max"));
    KVSTORE_TRY(plan.options.answers.answer_max, time_flag(arguments, "answer-max"));
    KVSTORE_TRY(const auto skew, time_flag(arguments, "clock-skew"));
    plan.clock_skew = skew.value_or(Duration(0));
    if (arguments.value("outage-max") == "none") {
        plan.outage_max.reset();
    } else if (arguments.has("outage-max")) {
        KVSTORE_TRY(plan.outage_max, time_flag(arguments, "outage-max"));
    }
    const std::string format = arguments.value("o").value_or("table");
    if (format != "table" && format != "json") {
        return usage_error("-o must be table or json, not '" + format + "'");
    }
    plan.is_json = format == "json";
    return plan;
}

// A line on stderr that the next one replaces; nothing where stderr is no terminal.
void show_progress(const std::string& text) {
    if (is_error_terminal()) {
        write_progress(text);
    }
}

Result<HistoryFile> read_file(const std::string& path) {
    std::error_code error;
    if (path != "-" && std::filesystem::is_directory(path, error)) {
        return usage_error("this is a directory; `kvstore verify-data` checks a data directory");
    }
    KVSTORE_TRY(LineReader reader, LineReader::open(path));
    auto file = read_history(reader, [](const HistoryFile& so_far) {
        if (so_far.history.size() % kLinesBetweenProgress == 0) {
            show_progress("read " + with_thousands(so_far.history.size()) + " operations");
        }
    });
    show_progress("");
    if (file.ok() && file->history.empty() && file->judged.is_empty()) {
        return usage_error("the file contains no operations");
    }
    return file;
}

// Times of a file may be anything: none runs over.
void widen(history::Expiry& expiry, Duration skew) {
    expiry.earliest = expiry.earliest < MonotonicTime::min() + skew ? MonotonicTime::min()
                                                                    : expiry.earliest - skew;
    expiry.latest =
        expiry.latest > MonotonicTime::max() - skew ? MonotonicTime::max() : expiry.latest + skew;
}

// Says when outcomes are settled, and what the faults of the file excuse.
void apply_faults(HistoryFile& file, Plan& plan) {
    history::Patience& patience = plan.options.patience;
    history::AnswerOptions& answers = plan.options.answers;
    if (file.faults) {
        patience.last_fault =
            std::ranges::max_element(*file.faults, {}, &history::Fault::until)->until;
        answers.outage_max = patience.recovery_max;
    } else {
        patience.outage_max = plan.outage_max;
        answers.outage_max = plan.outage_max;
    }
    answers.faults = file.faults;
    history::settle(file.history, patience);
}

// Adds the ends of values that run out.
void apply_expiries(HistoryFile& file, const Plan& plan) {
    using history::Operation;
    if (std::ranges::none_of(file.history, [](const Operation& operation) {
            return operation.expiry.has_value();
        })) {
        return;
    }
    std::map<std::pair<ByteView, history::MaybeValue>, std::size_t> lines;
    for (std::size_t at = 0; at < file.recorded_count; ++at) {
        Operation& operation = file.history[at];
        if (operation.expiry) {
            widen(*operation.expiry, plan.clock_skew);
            lines.emplace(std::pair(ByteView(operation.key), operation.argument), file.lines[at]);
        }
        if (operation.kind == history::OperationKind::kRead && !operation.consistency) {
            operation.consistency = plan.options.consistency;
        }
    }
    history::History all = history::with_expiries(
        file.history,
        plan.clock_skew > Duration(0) ? history::Clocks::kDiffer : history::Clocks::kAgree);
    for (std::size_t at = file.recorded_count; at < all.size(); ++at) {
        file.lines.push_back(lines.at(std::pair(ByteView(all[at].key), all[at].expected)));
    }
    file.history = std::move(all);
}

history::Verification check(const history::History& history,
                            const history::VerifyOptions& options) {
    history::Verifier verifier(history, options);
    while (!verifier.is_done()) {
        if (verifier.keys_done() % kKeysBetweenProgress == 0) {
            show_progress("checked " + with_thousands(verifier.keys_done()) + " of " +
                          with_thousands(verifier.key_count()) + " keys");
        }
        verifier.check_next_key();
    }
    show_progress("");
    return verifier.verification();
}

history::LeaseOptions lease_options(const HistoryFile& file, const Plan& plan) {
    history::LeaseOptions options{.doubt = plan.clock_skew};
    if (file.faults) {
        options.faults = *file.faults;
    } else {
        options.late_max = std::max(options.late_max, plan.outage_max.value_or(Duration::max()));
    }
    return options;
}

ExitCode exit_code(history::Verdict verdict) {
    switch (verdict) {
        case history::Verdict::kHolds: return ExitCode::kOk;
        case history::Verdict::kViolated: return ExitCode::kError;
        case history::Verdict::kUndecided: return ExitCode::kUndecided;
    }
    return ExitCode::kError;
}

ExitCode run_verify_history(const Invocation& call) {
    auto plan = read_plan(call.arguments);
    if (!plan.ok()) {
        return report_usage(call.command,
                            std::string(plan.status().message()) +
                                "\n  `kvstore verify --help` shows flags and examples");
    }
    auto file = read_file(plan->file);
    if (!file.ok()) {
        write_error("kvstore verify: " + plan->file + ": " + std::string(file.status().message()) +
                    "\n  docs/reference/history-format.md describes the format\n");
        return ExitCode::kUsage;
    }
    if (plan->options.answers.answer_max && !file->faults) {
        write_error(
            "kvstore verify: --answer-max needs a history that lists its faults, or states that "
            "there were none\n  docs/reference/history-format.md describes the format\n");
        return ExitCode::kUsage;
    }
    apply_faults(*file, *plan);
    apply_expiries(*file, *plan);
    const history::Verification verification = check(file->history, plan->options);
    const std::vector<Judgement> judgements = file->judged.judge(lease_options(*file, *plan));
    write_output(plan->is_json ? verification_json(*file, verification, judgements)
                               : verification_text(*file, verification, judgements));
    return exit_code(verdict_of(verification, judgements));
}

}  // namespace

Commands verify_history_commands() {
    return {{
        .words = "verify",
        .group = CommandGroup::kTesting,
        .summary = "Check a recorded history of operations",
        .arguments = "FILE|-",
        .flags =
            {{.name = "consistency",
              .value = "LEVEL",
              .help =
                  "default consistency level of reads: linearizable, causal, bounded or eventual "
                  "[linearizable]",
              .choices = "linearizable|causal|bounded|eventual"},
             {"budget", "N", "states to search for each key before giving up [1000000]"},
             {"staleness-max", "TIME", "how stale bounded reads may be"},
             {"outage-max", "TIME|none", "longest fault that FILE does not list [30m]"},
             {"answer-max", "TIME", "longest response time outside the faults in FILE"},
             {"clock-skew", "TIME", "largest difference between clocks, for expiry [0]"},
             {"o", "table|json", "output format [table]"}},
        .description =
            "Reads the requests and responses that clients recorded, one JSON object per line, and "
            "checks them against the consistency guarantees. See "
            "docs/reference/history-format.md.\n"
            "Exit codes:\n"
            "  1 a guarantee was violated\n"
            "  2 invalid arguments, or FILE is not a history\n"
            "  7 undecided within the budget",
        .examples = {{"Check a history.", "kvstore verify history.jsonl"}},
        .handler = {.run = run_verify_history},
    }};
}

}  // namespace kvstore::cli

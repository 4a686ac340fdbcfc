#include "cli/verify/history_report.h"

#include <algorithm>
#include <array>
#include <cstddef>
#include <set>
#include <span>
#include <string_view>
#include <utility>

#include <boost/json/array.hpp>
#include <boost/json/object.hpp>
#include <boost/json/parse.hpp>
#include <boost/json/serialize.hpp>

#include "cli/client/api_client.h"
#include "cli/terminal/progress_bar.h"
#include "cli/terminal/shown_text.h"
#include "http/json.h"

namespace kvstore::cli {
namespace {

namespace json = boost::json;

using history::CheckReport;
using history::Operation;
using history::Verdict;
using history::Verification;
using history::Violation;

constexpr std::size_t kUndecidedShownMax = 5;
// Of a window, counted from its end: what came just before is what matters.
constexpr std::size_t kWindowShownMax = 20;

struct NamedReport {
    std::string_view name;
    const CheckReport& report;
};

std::array<NamedReport, 9> named_reports(const Verification& verification) {
    return {NamedReport{"linearizability", verification.linearizability},
            NamedReport{"durability", verification.durability},
            NamedReport{"counters", verification.counters},
            NamedReport{"sessions", verification.sessions},
            NamedReport{"weak reads", verification.weak_reads},
            NamedReport{"expiry", verification.expiry},
            NamedReport{"revisions", verification.revisions},
            NamedReport{"transactions", verification.transactions},
            NamedReport{"answers", verification.answers}};
}

// Nothing of a kind was in the history, so that "holds" would say too much.
bool had_nothing_to_do(const CheckReport& report) {
    return report.verdict() == Verdict::kHolds && report.operation_count == 0;
}

std::string_view verdict_text(const CheckReport& report) {
    return had_nothing_to_do(report) ? "nothing to check" : verdict_name(report.verdict());
}

void append_cell(std::string& text, std::string cell, std::size_t width) {
    cell.resize(std::max(cell.size() + 2, width), ' ');
    text += cell;
}

std::string summary_text(const HistoryFile& file) {
    std::set<history::ClientId> clients;
    std::set<ByteView> keys;
    std::uint64_t unknown = 0;
    for (const Operation& operation : std::span(file.history).first(file.recorded_count)) {
        clients.insert(operation.client);
        keys.insert(operation.key);
        unknown += operation.outcome == history::Outcome::kUnknown ? 1 : 0;
    }
    return with_thousands(file.recorded_count) + " operations on " + with_thousands(keys.size()) +
           " keys by " + with_thousands(clients.size()) + " clients, " + with_thousands(unknown) +
           " of unknown outcome\n\n";
}

std::string report_line(const NamedReport& named) {
    std::string line;
    append_cell(line, std::string(named.name), 17);
    append_cell(line, std::string(verdict_text(named.report)), 18);
    append_cell(line, with_thousands(named.report.key_count) + " keys", 14);
    append_cell(line, with_thousands(named.report.operation_count) + " answers", 18);
    append_cell(line, with_thousands(named.report.violation_count) + " violations", 14);
    if (named.report.skipped_count > 0) {
        line += with_thousands(named.report.skipped_count) + " could not be checked";
    }
    line.resize(line.find_last_not_of(' ') + 1);
    return line + "\n";
}

std::string what_happened(const HistoryFile& file, std::size_t place) {
    const Operation& operation = file.history[place];
    if (place >= file.recorded_count) {
        return history::value_text(operation.expected) + " may expire from then on";
    }
    std::string text = history::operation_text(operation);
    if (operation.outcome == history::Outcome::kUnknown &&
        operation.settled != MonotonicTime::max()) {
        text +=
            ": by " + std::to_string(operation.settled.time_since_epoch().count()) + " or never";
    }
    return text;
}

std::string window_text(const HistoryFile& file, const Violation& violation) {
    std::string text;
    std::span<const std::size_t> window = violation.window;
    if (window.size() > kWindowShownMax) {
        const std::size_t hidden = window.size() - kWindowShownMax;
        text += "    " + with_thousands(hidden) + " earlier ones; -o json has them\n";
        window = window.subspan(hidden);
    }
    for (const std::size_t place : window) {
        const Operation& operation = file.history[place];
        std::string line = place == violation.culprit ? "  > " : "    ";
        append_cell(line, "line " + std::to_string(file.lines[place]), 16);
        append_cell(line, "client " + std::to_string(operation.client.value()), 12);
        const std::string called = std::to_string(operation.called.time_since_epoch().count());
        const bool is_ok = operation.outcome == history::Outcome::kOk;
        append_cell(line,
                    called + " .. " +
                        (is_ok ? std::to_string(operation.returned.time_since_epoch().count())
                               : std::string("?")),
                    24);
        text += line + what_happened(file, place) + "\n";
    }
    return text;
}

std::string findings_text(const HistoryFile& file,
                          const Verification& verification,
                          const NamedReport& named) {
    std::string text;
    for (const Violation& violation : named.report.violations) {
        text += "\n" + std::string(named.name) + ", key " + history::value_text(violation.key) +
                ": " + violation.reason + "\n" + window_text(file, violation);
    }
    const std::uint64_t shown = named.report.violations.size();
    if (named.report.violation_count > shown) {
        text += "\n" + std::string(named.name) + ": " +
                with_thousands(named.report.violation_count - shown) + " more\n";
    }
    const std::size_t undecided = named.report.undecided.size();
    if (undecided > 0) {
        text += "\n" + std::string(named.name) + " is undecided for " + with_thousands(undecided) +
                (&named.report == &verification.counters
                     ? " keys, with too many increments of unknown outcome:"
                     : " keys; a larger --budget may decide them:");
        for (std::size_t i = 0; i < std::min(undecided, kUndecidedShownMax); ++i) {
            text += " " + history::value_text(named.report.undecided[i]);
        }
        text += undecided > kUndecidedShownMax ? " ...\n" : "\n";
    }
    return text;
}

// A judge's reason has several lines, and quotes keys as they are.
std::string reason_text(const Violation& violation) {
    std::string text;
    for (std::string_view rest = violation.reason; !rest.empty();) {
        const std::size_t end = std::min(rest.find("\n  "), rest.size());
        text += (text.empty() ? "" : "\n") + shown_text(rest.substr(0, end));
        rest.remove_prefix(std::min(end + 1, rest.size()));
    }
    return text;
}

std::string judgement_text(const Judgement& judgement) {
    std::string text;
    for (const Violation& violation : judgement.report.violations) {
        text += "\n" + std::string(judgement.name);
        for (const std::size_t line : violation.window) {
            text += ", line " + std::to_string(line);
        }
        text += ": " + reason_text(violation) + "\n";
    }
    return text;
}

json::object key_object(ByteView key) {
    json::object body;
    http::put_bytes(body, "key", key);
    return body;
}

json::object violation_object(const HistoryFile& file, const Violation& violation) {
    json::object body = key_object(violation.key);
    body["reason"] = violation.reason;
    json::array& window = body["operations"].emplace_array();
    for (const std::size_t place : violation.window) {
        json::object item;
        item["line"] = file.lines[place];
        item["explained"] = place != violation.culprit;
        item["operation"] = json::parse(format_history_line(file.history[place]));
        window.push_back(std::move(item));
    }
    return body;
}

// Its explanations are still empty.
json::object report_object(const NamedReport& named) {
    const CheckReport& report = named.report;
    json::object body;
    body["check"] = named.name;
    body["verdict"] = verdict_text(report);
    body["keys"] = report.key_count;
    body["answers"] = report.operation_count;
    body["skipped"] = report.skipped_count;
    body["configurations"] = report.configuration_count;
    body["violations"] = report.violation_count;
    body["explanations"].emplace_array();
    json::array& undecided = body["undecided"].emplace_array();
    for (const Bytes& key : report.undecided) {
        undecided.push_back(key_object(key));
    }
    return body;
}

bool has_checked_nothing(const Verification& verification, std::span<const Judgement> judgements) {
    const auto is_idle = [](const auto& named) {
        return had_nothing_to_do(named.report);
    };
    return std::ranges::all_of(named_reports(verification), is_idle) &&
           std::ranges::all_of(judgements, is_idle);
}

}  // namespace

Verdict verdict_of(const Verification& verification, std::span<const Judgement> judgements) {
    const auto is_violated = [](const Judgement& judgement) {
        return judgement.report.verdict() == Verdict::kViolated;
    };
    if (std::ranges::any_of(judgements, is_violated)) {
        return Verdict::kViolated;
    }
    return has_checked_nothing(verification, judgements) ? Verdict::kUndecided
                                                         : verification.verdict();
}

std::string verification_text(const HistoryFile& file,
                              const Verification& verification,
                              std::span<const Judgement> judgements) {
    std::string text;
    if (file.recorded_count > 0) {
        text = summary_text(file);
        for (const NamedReport& named : named_reports(verification)) {
            text += report_line(named);
        }
    }
    for (const Judgement& judgement : judgements) {
        text += report_line({judgement.name, judgement.report});
    }
    for (const Judgement& judgement : judgements) {
        text += judgement_text(judgement);
    }
    for (const NamedReport& named : named_reports(verification)) {
        text += findings_text(file, verification, named);
    }
    if (const std::uint64_t unread = verification.durability.skipped_count; unread > 0) {
        text += "\n" + with_thousands(unread) + (unread == 1 ? " key was" : " keys were") +
                " not read after the last write: a lost write would not be detected\n";
    }
    switch (verdict_of(verification, judgements)) {
        case Verdict::kHolds: return text + "\nall checks hold\n";
        case Verdict::kViolated: return text + "\nVIOLATED\n";
        case Verdict::kUndecided:
            return text + (has_checked_nothing(verification, judgements)
                               ? "\nUNDECIDED: no operation has an outcome that can be checked\n"
                               : "\nUNDECIDED\n");
    }
    return text;
}

std::string verification_json(const HistoryFile& file,
                              const Verification& verification,
                              std::span<const Judgement> judgements) {
    json::object body;
    body["operations"] = file.recorded_count;
    body["verdict"] = verdict_name(verdict_of(verification, judgements));
    json::array& checks = body["checks"].emplace_array();
    for (const NamedReport& named : named_reports(verification)) {
        json::object check = report_object(named);
        for (const Violation& violation : named.report.violations) {
            check["explanations"].as_array().push_back(violation_object(file, violation));
        }
        checks.push_back(std::move(check));
    }
    for (const Judgement& judgement : judgements) {
        json::object check = report_object({judgement.name, judgement.report});
        for (const Violation& violation : judgement.report.violations) {
            json::object told = key_object(violation.key);
            told["reason"] = reason_text(violation);
            told["lines"] = json::array(violation.window.begin(), violation.window.end());
            check["explanations"].as_array().push_back(std::move(told));
        }
        checks.push_back(std::move(check));
    }
    return json::serialize(body) + "\n";
}

}  // namespace kvstore::cli

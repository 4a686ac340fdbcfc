#include "simulation/internal/judgement.h"

#include <algorithm>
#include <map>
#include <string_view>
#include <utility>

#include "base/hash.h"
#include "history/checks/expiry.h"
#include "history/checks/linearizability.h"
#include "history/checks/verify.h"

namespace kvstore::simulation::internal {
namespace {

// Keyspaces are split where the plan says, and `default` is not.
void name_shards(history::History& history, const Plan& plan) {
    std::map<std::string_view, std::pair<std::uint64_t, const KeyspacePlan*>> keyspaces;
    std::uint64_t next = 1;
    for (const KeyspacePlan& keyspace : plan.keyspaces) {
        keyspaces.emplace(keyspace.name, std::pair(next, &keyspace));
        next += keyspace.split_at.size() + 1;
    }
    for (history::Operation& operation : history) {
        const Place place = place_of(operation.key);
        const auto at = keyspaces.find(place.keyspace);
        // Where shards split, only each key by itself has an order.
        if (plan.has_splits) {
            operation.shard = hash64(operation.key);
            continue;
        }
        if (at == keyspaces.end()) {
            operation.shard = 0;
            continue;
        }
        const auto& [first, keyspace] = at->second;
        const auto behind = std::ranges::upper_bound(
            keyspace->split_at, place.key, {}, [](const Bytes& point) { return ByteView(point); });
        operation.shard = first + static_cast<std::uint64_t>(behind - keyspace->split_at.begin());
    }
}

std::string line_of(const history::Operation& operation, MonotonicTime begin) {
    const auto us = [begin](MonotonicTime time) -> std::string {
        return time == MonotonicTime::max()
                   ? "?"
                   : std::to_string((time - begin) / std::chrono::microseconds(1));
    };
    const bool is_ok = operation.outcome == history::Outcome::kOk;
    std::string text = "client " + std::to_string(operation.client.value());
    if (operation.node) {
        text += " at n" + std::to_string(operation.node->value());
    }
    text += ", " + us(operation.called) + " to " +
            us(is_ok ? operation.returned : MonotonicTime::max()) + " us: ";
    if (operation.consistency) {
        text += std::string(history::consistency_name(*operation.consistency)) + " ";
    }
    text += history::operation_text(operation);
    if (operation.revision) {
        text += " at revision " + std::to_string(operation.revision->value());
    }
    if (operation.expiry) {
        text += ", until " + us(operation.expiry->earliest) + " to " +
                us(operation.expiry->latest) + " us";
    }
    return text;
}

std::string text_of(const history::Violation& violation,
                    const history::History& history,
                    MonotonicTime begin) {
    std::string text = "key '" + violation.key + "': " + violation.reason;
    for (const std::size_t place : violation.window) {
        text += "\n  " + line_of(history[place], begin);
        if (place == violation.culprit) {
            text += "   <-- cannot be explained";
        }
    }
    return text;
}

}  // namespace

Judgement judge_history(history::History history,
                        const Plan& plan,
                        const Circumstances& circumstances) {
    history::VerifyOptions options;
    options.staleness_max = circumstances.staleness_max;
    options.patience.last_fault =
        circumstances.faults.empty() ? circumstances.begin : circumstances.faults.back().until;
    options.answers.faults = circumstances.faults;
    options.answers.answer_max = kAnswerMax;
    name_shards(history, plan);
    history::settle(history, options.patience);
    const history::History judged = history::with_expiries(
        std::move(history),
        plan.skew_max > Duration(0) ? history::Clocks::kDiffer : history::Clocks::kAgree);
    const history::Verification verification = history::verify(judged, options);

    Judgement judgement;
    const auto look_at = [&](std::string_view check, const history::CheckReport& report) {
        judgement.keys_undecided += report.undecided.size();
        if (judgement.violation.empty() && !report.violations.empty()) {
            judgement.violation = std::string(check) + " of " +
                                  text_of(report.violations.front(), judged, circumstances.begin);
        }
    };
    look_at("linearizability", verification.linearizability);
    look_at("durability", verification.durability);
    look_at("counters", verification.counters);
    look_at("sessions", verification.sessions);
    look_at("weak reads", verification.weak_reads);
    look_at("expiry", verification.expiry);
    look_at("revisions", verification.revisions);
    look_at("transactions", verification.transactions);
    look_at("answers", verification.answers);
    return judgement;
}

std::string judge_registers(const history::History& registers) {
    const history::CheckReport report = history::check_linearizability(registers);
    if (report.violations.empty()) {
        return report.undecided.empty() ? "" : "the order of a register was not decided";
    }
    return "'" + report.violations.front().key +
           "' is not linearizable: " + report.violations.front().reason;
}

}  // namespace kvstore::simulation::internal

#include "cli/verify/history_file.h"

#include <algorithm>
#include <array>
#include <cstdint>
#include <optional>
#include <utility>

#include <boost/json/object.hpp>
#include <boost/json/serialize.hpp>

#include "cli/client/api_client.h"
#include "cli/verify/history_line.h"
#include "http/json.h"

namespace kvstore::cli {
namespace {

namespace json = boost::json;

using history::MaybeValue;
using history::Operation;
using history::OperationKind;
using history::Outcome;

constexpr std::array<std::string_view, 25> kMembers{"client",
                                                    "operation",
                                                    "key",
                                                    "key_base64",
                                                    "value",
                                                    "expected",
                                                    "expected_base64",
                                                    "observed",
                                                    "observed_base64",
                                                    "value_base64",
                                                    "by",
                                                    "number",
                                                    "matched",
                                                    "outcome",
                                                    "call",
                                                    "return",
                                                    "node",
                                                    "revision",
                                                    "consistency",
                                                    "staleness_max",
                                                    "shard",
                                                    "transaction",
                                                    "time_to_live",
                                                    "patience",
                                                    "note"};
constexpr std::array<std::string_view, 4> kFaultMembers{"fault", "from", "until", "note"};

Status read_question(const LineMembers& members, Operation& operation) {
    KVSTORE_TRY(const auto client, members.number<std::uint64_t>("client"));
    operation.client = history::ClientId(client);
    KVSTORE_TRY(operation.kind, members.choice("operation", history::find_kind));
    KVSTORE_TRY(auto key, members.bytes("key"));
    if (!key || !*key) {
        return column_error(1, "'key' is missing");
    }
    operation.key = std::move(**key);
    KVSTORE_TRY(auto value, members.bytes("value"));
    KVSTORE_TRY(auto expected, members.bytes("expected"));
    if (operation.kind == OperationKind::kCompareAndSet && (!value || !expected)) {
        return column_error(1, "a compare-and-set needs 'expected' and 'value'");
    }
    operation.argument = std::move(value).value_or(std::nullopt);
    operation.expected = std::move(expected).value_or(std::nullopt);
    if (operation.kind == OperationKind::kIncrement || members.has("by")) {
        KVSTORE_TRY(operation.delta, members.number<std::int64_t>("by"));
    }
    return {};
}

Status read_answer(const LineMembers& members, Operation& operation) {
    KVSTORE_TRY(operation.outcome, members.choice("outcome", history::find_outcome));
    KVSTORE_TRY(operation.observed, members.bytes("observed"));
    KVSTORE_TRY(operation.number, members.optional_number<std::int64_t>("number"));
    const bool is_ok = operation.outcome == Outcome::kOk;
    const bool needs_match = is_ok && operation.kind == OperationKind::kCompareAndSet;
    if (members.has("matched") || needs_match) {
        KVSTORE_TRY(operation.is_matched, members.truth("matched"));
    }
    KVSTORE_TRY(const auto called, members.number<std::int64_t>("call"));
    operation.called = MonotonicTime(Duration(called));
    operation.returned = operation.called;
    if (is_ok || members.has("return")) {
        KVSTORE_TRY(const auto returned, members.number<std::int64_t>("return"));
        operation.returned = MonotonicTime(Duration(returned));
    }
    return {};
}

Status read_circumstances(const LineMembers& members, Operation& operation) {
    KVSTORE_TRY(operation.node, (members.optional_number<std::uint64_t, NodeId>("node")));
    KVSTORE_TRY(operation.revision, (members.optional_number<std::uint64_t, Revision>("revision")));
    KVSTORE_TRY(operation.shard, members.optional_number<std::uint64_t>("shard"));
    KVSTORE_TRY(operation.transaction, members.optional_number<std::uint64_t>("transaction"));
    KVSTORE_TRY(operation.patience, (members.optional_number<std::int64_t, Duration>("patience")));
    KVSTORE_TRY(operation.staleness_max,
                (members.optional_number<std::int64_t, Duration>("staleness_max")));
    if (members.has("consistency")) {
        KVSTORE_TRY(operation.consistency,
                    members.choice("consistency", history::find_consistency));
    }
    return {};
}

// When the value runs out, by the clock of the history.
Status read_life(const LineMembers& members, Operation& operation) {
    KVSTORE_TRY(const auto span, members.optional_number<std::int64_t>("time_to_live"));
    if (!span) {
        return {};
    }
    history::Expiry& expiry = operation.expiry.emplace();
    const MonotonicTime last = std::max(operation.called, operation.returned);
    if (*span < 0 || last > MonotonicTime::max() - Duration(*span)) {
        return members.fail("time_to_live", "must be a finite, non-negative duration");
    }
    expiry.earliest = operation.called + Duration(*span);
    if (operation.outcome == Outcome::kOk) {
        expiry.latest = last + Duration(*span);
    }
    return {};
}

void put_bytes(json::object& to, const std::string& name, const MaybeValue& value) {
    if (!value) {
        to[name] = nullptr;
    } else {
        http::put_bytes(to, name, *value);
    }
}

Status add_fault(HistoryFile& file, const LineMembers& members) {
    KVSTORE_TRY_OK(members.check_names(kFaultMembers, "a fault"));
    KVSTORE_TRY(const std::string_view what, members.text("fault"));
    KVSTORE_TRY(const auto from, members.number<std::int64_t>("from"));
    KVSTORE_TRY(const auto until, members.number<std::int64_t>("until"));
    if (until < from) {
        return members.fail("until", "must not be before 'from'");
    }
    history::Fault& fault = (file.faults ? *file.faults : file.faults.emplace()).emplace_back();
    fault.what = what;
    fault.from = MonotonicTime(Duration(from));
    fault.until = MonotonicTime(Duration(until));
    return {};
}

Status add_history_line(HistoryFile& file, std::string_view line, std::size_t number) {
    // Looked for in the text first: most lines are of operations, and parsed once.
    const bool may_be_fault = line.contains("\"fault\"");
    const bool may_be_judged = line.contains("\"judge\"");
    if (may_be_fault || may_be_judged) {
        KVSTORE_TRY(const json::object object, parse_line_object(line));
        const LineMembers members(line, object);
        if (may_be_fault && members.has("fault") && !members.has("operation")) {
            return add_fault(file, members);
        }
        if (may_be_judged && members.has("judge")) {
            return file.judged.add(members, number);
        }
    }
    KVSTORE_TRY(Operation operation, parse_history_line(line));
    file.history.push_back(std::move(operation));
    file.lines.push_back(number);
    ++file.recorded_count;
    return {};
}

}  // namespace

Result<Operation> parse_history_line(std::string_view line) {
    KVSTORE_TRY(const json::object object, parse_line_object(line));
    const LineMembers members(line, object);
    KVSTORE_TRY_OK(members.check_names(kMembers, "an operation"));
    Operation operation;
    KVSTORE_TRY_OK(read_question(members, operation));
    KVSTORE_TRY_OK(read_answer(members, operation));
    KVSTORE_TRY_OK(read_circumstances(members, operation));
    KVSTORE_TRY_OK(read_life(members, operation));
    if (const Status checked = history::check_operation(operation); !checked.ok()) {
        return column_error(column_of(line, "operation"), std::string(checked.message()));
    }
    return operation;
}

std::string format_history_line(const Operation& operation) {
    const OperationKind kind = operation.kind;
    const bool is_ok = operation.outcome == Outcome::kOk;
    json::object line;
    line["client"] = operation.client.value();
    line["operation"] = history::kind_name(kind);
    put_bytes(line, "key", operation.key);
    if (kind == OperationKind::kCompareAndSet) {
        put_bytes(line, "expected", operation.expected);
        put_bytes(line, "value", operation.argument);
    } else if (operation.argument) {
        put_bytes(line, "value", operation.argument);
    }
    if (kind == OperationKind::kIncrement) {
        line["by"] = operation.delta;
    }
    line["outcome"] = history::outcome_name(operation.outcome);
    if (is_ok && kind == OperationKind::kCompareAndSet) {
        line["matched"] = operation.is_matched;
    }
    if (operation.observed) {
        put_bytes(line, "observed", *operation.observed);
    }
    if (operation.number) {
        line["number"] = *operation.number;
    }
    line["call"] = operation.called.time_since_epoch().count();
    if (is_ok) {
        line["return"] = operation.returned.time_since_epoch().count();
    }
    if (operation.consistency) {
        line["consistency"] = history::consistency_name(*operation.consistency);
    }
    if (operation.patience) {
        line["patience"] = operation.patience->count();
    }
    if (operation.staleness_max) {
        line["staleness_max"] = operation.staleness_max->count();
    }
    if (operation.expiry) {
        line["time_to_live"] = (operation.expiry->earliest - operation.called).count();
    }
    if (operation.transaction) {
        line["transaction"] = *operation.transaction;
    }
    if (operation.shard) {
        line["shard"] = *operation.shard;
    }
    if (operation.revision) {
        line["revision"] = operation.revision->value();
    }
    if (operation.node) {
        line["node"] = operation.node->value();
    }
    return json::serialize(line);
}

Result<HistoryFile> read_history(LineReader& reader, Callback<void(const HistoryFile&)> on_line) {
    HistoryFile file;
    while (true) {
        KVSTORE_TRY(const auto line, reader.next());
        if (!line) {
            KVSTORE_TRY_OK(file.judged.check_whole());
            return file;
        }
        if (line->find_first_not_of(" \t\r") == std::string::npos) {
            continue;
        }
        const std::size_t count_before = file.recorded_count;
        if (const Status added = add_history_line(file, *line, reader.line_number()); !added.ok()) {
            return added.with_context("line " + std::to_string(reader.line_number()));
        }
        if (file.recorded_count != count_before) {
            on_line(file);
        }
    }
}

}  // namespace kvstore::cli

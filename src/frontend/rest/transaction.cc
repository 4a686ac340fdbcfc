// POST /v1/transaction and POST /v1/snapshot.
#include <algorithm>
#include <array>
#include <deque>
#include <string>
#include <utility>
#include <vector>

#include "base/text/ascii.h"
#include "frontend/rest/internal/answer.h"
#include "frontend/rest/internal/json_cost.h"
#include "frontend/rest/internal/keys.h"
#include "frontend/rest/internal/object_values.h"
#include "frontend/rest/internal/route.h"
#include "http/json_text.h"
#include "http/spelling.h"

namespace kvstore::rest {
namespace {

namespace json = boost::json;

// ---- the request ----

using mvcc::ConditionKind;
using mvcc::OperationKind;

constexpr std::array<std::pair<std::string_view, OperationKind>, 5> kOperationNames{{
    {"get", OperationKind::kGet},
    {"put", OperationKind::kPut},
    {"delete", OperationKind::kDelete},
    {"increment", OperationKind::kIncrement},
    {"append", OperationKind::kAppend},
}};

struct TransactionPlan {
    mvcc::Command command;
    bool is_all_or_nothing = false;
    std::deque<Bytes> bytes;  // that the command views
};

Result<ByteView> needed_bytes(const json::object& from,
                              const std::string& name,
                              TransactionPlan& plan) {
    KVSTORE_TRY(auto bytes, http::bytes_member(from, name));
    if (!bytes) {
        return invalid("needs '" + name + "' or '" + name + "_base64'");
    }
    return ByteView(plan.bytes.emplace_back(*std::move(bytes)));
}

Result<std::optional<bool>> bool_member(const json::object& from, const std::string& name) {
    const json::value* const value = from.if_contains(name);
    if (value == nullptr || value->is_null()) {
        return std::optional<bool>();
    }
    if (!value->is_bool()) {
        return invalid("'" + name + "' must be true or false");
    }
    return std::optional<bool>(value->as_bool());
}

Result<mvcc::KeyCondition> read_condition(const json::object& from, TransactionPlan& plan) {
    KVSTORE_TRY_OK(http::check_only_members(
        from, {"key", "present", "value", "mod_revision", "version_count"}));
    KVSTORE_TRY(const ByteView key, needed_bytes(from, "key", plan));
    KVSTORE_TRY(const auto present, bool_member(from, "present"));
    KVSTORE_TRY(auto value, http::bytes_member(from, "value"));
    KVSTORE_TRY(const auto revision, http::number_member(from, "mod_revision", 0, ~0ULL));
    KVSTORE_TRY(const auto count, http::number_member(from, "version_count", 0, ~0ULL));
    const std::array given{
        present.has_value(), value.has_value(), revision.has_value(), count.has_value()};
    if (std::ranges::count(given, true) != 1) {
        return invalid(
            "needs exactly one of 'present', 'value', 'mod_revision' and 'version_count'; a key "
            "may have several conditions");
    }
    mvcc::Condition condition;
    if (present) {
        condition.kind = *present ? ConditionKind::kPresent : ConditionKind::kAbsent;
    } else if (value) {
        condition.kind = ConditionKind::kValue;
        condition.value = plan.bytes.emplace_back(*std::move(value));
    } else {
        condition.kind = revision ? ConditionKind::kModRevision : ConditionKind::kVersionCount;
        condition.revision = Revision(revision ? *revision : *count);
    }
    return mvcc::KeyCondition{.key = key, .condition = condition};
}

Result<OperationKind> kind_of(const json::object& from) {
    if (from.contains("op") && from.contains("type")) {
        return invalid("give 'op' or 'type', not both");
    }
    const json::value* const named = from.if_contains(from.contains("op") ? "op" : "type");
    std::string name(named != nullptr && named->is_string() ? named->as_string().subview() : "");
    std::ranges::transform(name, name.begin(), to_lower);
    for (const auto& [known, kind] : kOperationNames) {
        if (name == known) {
            return kind;
        }
    }
    return invalid("'op' must be get, put, delete, increment or append");
}

// Refuses members that are for other operations, and says `where` they belong.
Status check_misplaced(const json::object& body,
                       std::initializer_list<std::string_view> names,
                       std::string_view where) {
    for (const std::string_view name : names) {
        if (body.contains(name)) {
            return {Code::kInvalidArgument,
                    "'" + std::string(name) + "' has no effect here: " + std::string(where)};
        }
    }
    return {};
}

Status check_members_fit(const json::object& from, OperationKind kind) {
    if (kind != OperationKind::kPut && kind != OperationKind::kAppend) {
        KVSTORE_TRY_OK(
            check_misplaced(from, {"value", "value_base64"}, "it applies to put and append"));
    }
    if (kind != OperationKind::kPut && kind != OperationKind::kIncrement) {
        KVSTORE_TRY_OK(check_misplaced(from, {"ttl_seconds"}, "it applies to put and increment"));
    }
    if (kind != OperationKind::kPut) {
        KVSTORE_TRY_OK(check_misplaced(from, {"lease", "keep_hash"}, "it applies to put"));
    }
    if (kind != OperationKind::kIncrement) {
        KVSTORE_TRY_OK(check_misplaced(from, {"by"}, "it applies to increment"));
    }
    if (kind == OperationKind::kGet) {
        KVSTORE_TRY_OK(
            check_misplaced(from, {"expected", "expected_base64"}, "it applies to writes"));
    }
    return {};
}

Result<mvcc::Operation> read_operation(const json::object& from, TransactionPlan& plan) {
    KVSTORE_TRY_OK(http::check_only_members(from,
                                            {"op",
                                             "type",
                                             "key",
                                             "value",
                                             "by",
                                             "ttl_seconds",
                                             "lease",
                                             "expected",
                                             "previous",
                                             "keep_hash"}));
    mvcc::Operation operation;
    KVSTORE_TRY(operation.kind, kind_of(from));
    KVSTORE_TRY_OK(check_members_fit(from, operation.kind));
    KVSTORE_TRY(operation.key, needed_bytes(from, "key", plan));
    if (operation.kind == OperationKind::kPut || operation.kind == OperationKind::kAppend) {
        KVSTORE_TRY(operation.argument, needed_bytes(from, "value", plan));
    }
    if (operation.kind == OperationKind::kIncrement) {
        KVSTORE_TRY(const auto by, http::integer_member(from, "by"));
        operation.delta = by.value_or(1);
    }
    if (operation.kind == OperationKind::kIncrement || operation.kind == OperationKind::kAppend) {
        operation.expiry_mode = mvcc::ExpiryMode::kKeep;
    }
    KVSTORE_TRY(const Lifetime lifetime, lifetime_of({}, from));
    lifetime.give_to(operation);
    KVSTORE_TRY(OwnedCondition expected, expected_condition(from));
    operation.condition.kind = expected.kind;
    if (expected.kind == ConditionKind::kValue) {
        operation.condition.value = plan.bytes.emplace_back(std::move(expected.value));
    }
    KVSTORE_TRY(const auto previous, bool_member(from, "previous"));
    operation.wants_previous = previous.value_or(false) && operation.kind != OperationKind::kGet;
    mvcc::accept_any_previous(operation);
    KVSTORE_TRY(const auto keeps_hash, bool_member(from, "keep_hash"));
    if (keeps_hash.value_or(false)) {
        if (operation.wants_previous || mvcc::is_lease(operation.lease)) {
            return invalid("'keep_hash' cannot be combined with 'previous' or 'lease'");
        }
        operation.delta = mvcc::kPutKeepsHash;
    }
    return operation;
}

template <typename Item>
Status read_list(const json::object& body,
                 const std::string& name,
                 Result<Item> (*read)(const json::object&, TransactionPlan&),
                 TransactionPlan& plan,
                 std::vector<Item>& to) {
    const json::value* const list = body.if_contains(name);
    if (list == nullptr || list->is_null()) {
        return {};
    }
    if (!list->is_array()) {
        return invalid("'" + name + "' must be an array");
    }
    to.reserve(list->as_array().size());
    for (const json::value& value : list->as_array()) {
        const Result<Item> item =
            value.is_object() ? read(value.as_object(), plan) : invalid("must be an object");
        if (!item.ok()) {
            return item.status().with_context(name + "[" + std::to_string(to.size()) + "]");
        }
        to.push_back(*item);
    }
    return {};
}

// Errors: kInvalidArgument that says where; kTooLarge: more than `count_max` conditions and
//         operations; kNoLease; those of take_json_body().
Status read_transaction(const http::Request& request,
                        std::size_t count_max,
                        TransactionPlan& plan) {
    KVSTORE_TRY(json::object body, take_json_body(request));
    stringify_object_values(body, request.body, "operations");
    stringify_object_values(body, request.body, "otherwise");
    std::size_t count = 0;
    for (const auto& member : body) {
        count += member.value().is_array() ? member.value().as_array().size() : 0;
    }
    if (count > count_max) {
        return {Code::kTooLarge,
                "a transaction has at most " + std::to_string(count_max) +
                    " conditions and operations (limits.batch_items_max)"};
    }
    KVSTORE_TRY(const auto all_or_nothing, bool_member(body, "all_or_nothing"));
    plan.is_all_or_nothing = all_or_nothing.value_or(false);
    mvcc::Command& command = plan.command;
    KVSTORE_TRY_OK(read_list(body, "conditions", read_condition, plan, command.conditions));
    KVSTORE_TRY_OK(read_list(body, "operations", read_operation, plan, command.operations));
    KVSTORE_TRY_OK(read_list(body, "otherwise", read_operation, plan, command.else_operations));
    if (plan.is_all_or_nothing) {
        mvcc::require_string_reads(command);
    }
    if (command.conditions.empty() && command.operations.empty()) {
        return invalid(R"(the body needs 'operations', such as [{"op":"get","key":"a"}])");
    }
    return {};
}

// ---- the response ----

// Of the values in one answer.
constexpr std::size_t kResultValuesBytesMax = 64U << 20U;

void put_failure(json::object& to, const Status& why) {
    to["ok"] = false;
    to["error"] = code_name(why.code());
    to["detail"] = why.message();
}

Status failure_of(const kv::OperationOutcome& outcome) {
    if (outcome.code == Code::kConflict) {
        return {outcome.code, "'expected' does not hold; the key was not changed"};
    }
    return operation_status(outcome);
}

// Appends the members of the result of a write that has succeeded.
void append_written(http::BufferedAppender& to,
                    const mvcc::Operation& operation,
                    const kv::OperationOutcome& outcome) {
    http::append_bytes_member(to, "key", operation.key);
    to.append(R"(,"ok":true)");
    if (outcome.revision != Revision()) {
        to.append(R"(,"revision":)");
        to.append_decimal(outcome.revision.value());
    }
    if (operation.kind != mvcc::OperationKind::kPut) {
        to.append(R"(,"number":)");
        to.append(std::to_string(outcome.number));
    }
}

// The other members of a result. `is_written`: append_written() gives the first.
json::object result_of(const mvcc::Operation& operation,
                       const kv::OperationOutcome& outcome,
                       bool is_written,
                       std::uint64_t now_ms) {
    const bool is_read = operation.kind == mvcc::OperationKind::kGet;
    json::object result;
    if (!is_written) {
        http::put_bytes(result, "key", operation.key);
        result["ok"] = true;
        if (const Status failed = failure_of(outcome); !failed.ok()) {
            put_failure(result, failed);
        } else {
            result["found"] = outcome.previous.has_value();
        }
    }
    if (!outcome.previous || !(is_read || operation.wants_previous)) {
        return result;
    }
    json::object& record = is_read ? result : result["previous"].emplace_object();
    put_record(record, outcome.previous->value, outcome.previous->record, now_ms);
    if (const mvcc::ValueKind kind = outcome.previous->record.kind;
        is_read && mvcc::is_collection(kind)) {
        record.erase("value");
        put_failure(result, kv::check_is_string(kind));
    } else if (outcome.lacks_value) {
        record.erase("value");
        const Status why(Code::kTooLarge,
                         "the response has no room for the value; request fewer values");
        if (is_read) {
            put_failure(result, why);
        } else {
            result.emplace("detail", why.message());  // `ok` tells whether it was written
        }
    }
    return result;
}

void append_result(Bytes& body,
                   const mvcc::Operation& operation,
                   const kv::OperationOutcome& outcome,
                   std::uint64_t now_ms) {
    const bool is_written = operation.kind != mvcc::OperationKind::kGet && failure_of(outcome).ok();
    {
        http::BufferedAppender to(body);
        to.append("{");
        if (is_written) {
            append_written(to, operation, outcome);
            to.append(",");
        }
        http::append_members(to, result_of(operation, outcome, is_written, now_ms));
    }
    body.back() = '}';
}

// The transaction has happened, so it is answered also where there is no memory for its values.
// Writes one result at a time and frees its record, so that the values are held only once.
http::Response transaction_response(const http::Request& request,
                                    const mvcc::Command& command,
                                    kv::CommandOutcome outcome,
                                    std::uint64_t now_ms) {
    const auto& operations = outcome.conditions_held ? command.operations : command.else_operations;
    http::Response response{.content_type = std::string(kJsonType)};
    response.body.append(R"({"conditions_held":)")
        .append(outcome.conditions_held ? "true" : "false")
        .append(R"(,"repeated":)")
        .append(outcome.is_repeat ? "true" : "false")
        .append(R"(,"results":[)");
    bool has_room = true;
    for (std::size_t i = 0; i < std::min(operations.size(), outcome.operations.size()); ++i) {
        kv::OperationOutcome done = std::move(outcome.operations[i]);
        if (done.previous && !done.previous->value.empty()) {
            const std::size_t size = response.body.size() + json_size_of(done.previous->value);
            has_room = has_room && request.make_room(size).ok();
            if (!has_room) {
                done.previous->value.clear();
                done.lacks_value = true;
            }
        }
        response.body += i > 0 ? "," : "";
        append_result(response.body, operations[i], done, now_ms);
    }
    response.body += "]}";
    return response;
}

// The problem of the operation that aborted the transaction, with its place.
http::Response aborted_response(const kv::CommandOutcome& outcome) {
    const char* const list = outcome.conditions_held ? "operations" : "otherwise";
    const std::size_t index = outcome.operations.size() - 1;
    const Status failure = failure_of(outcome.operations.back());
    http::Response response =
        problem({failure.code(), kv::aborted_message(list, index, failure.message())});
    response.body.back() = ',';
    response.body += R"("failed_operation":)";
    response.body += json::serialize(json::object{{"list", list}, {"index", index}}) + "}";
    return response;
}

Reply transact(const Backend* backend, http::Request request, kv::CallContext context) {
    TransactionPlan plan;
    KVSTORE_CO_TRY_OK(read_transaction(request, backend->access.limits().batch_items_max, plan));
    KVSTORE_CO_TRY(const kv::KeyspaceHandle keyspace, backend->keyspace_of(request));
    KVSTORE_CO_TRY_OK(keyspace->require(kv::Capability::kTransactions, "a transaction", "a batch"));
    context.previous_bytes_max = kResultValuesBytesMax;
    context.is_all_or_nothing = plan.is_all_or_nothing;
    KVSTORE_CO_TRY(auto outcome,
                   co_await backend->access.execute(std::move(context), keyspace, &plan.command));
    if (outcome.is_aborted) {
        co_return aborted_response(outcome);
    }
    co_return transaction_response(
        request, plan.command, std::move(outcome), backend->access.now_ms());
}

Reply take_snapshot(const Backend* backend, http::Request request, kv::CallContext context) {
    KVSTORE_CO_TRY(const kv::KeyspaceHandle keyspace, backend->keyspace_of(request));
    const Bytes prefix(request.parameter("prefix").value_or(""));
    KVSTORE_CO_TRY(const auto position,
                   co_await backend->access.take_snapshot(
                       std::move(context), keyspace, prefix, prefix_end(prefix)));
    co_return json_response(200, json::object{{"position", position.text()}});
}

}  // namespace

std::vector<Route> transaction_routes() {
    // clang-format off
    return {
        row("POST /v1/transaction", kKeys, transact, kRefused,
            {kData, "+ conditions operations otherwise all_or_nothing"}),
        as_read(row("POST /v1/snapshot", kKeys, take_snapshot, kRefused, {kData, "?prefix"})),
    };
    // clang-format on
}

}  // namespace kvstore::rest

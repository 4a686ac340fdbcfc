// What all nodes report together: health, shards, series, events, logs and audit logs.
#include "admin/operations/monitoring.h"

#include <algorithm>
#include <array>
#include <chrono>

#include "admin/internal/families.h"
#include "admin/monitor/health_bodies.h"
#include "admin/monitor/monitor.h"
#include "base/text/ascii.h"
#include "http/spelling.h"

namespace kvstore::admin {
namespace {

constexpr Duration kAuditTimeout = std::chrono::seconds(30);

Result<NodeId> find_member(const ClusterHealth& health, const std::string& node) {
    for (const bool is_by_name : {true, false}) {
        for (const MemberHealth& member : health.members) {
            if (node ==
                (is_by_name ? member.record.name : std::to_string(member.record.id.value()))) {
                return member.record.id;
            }
        }
    }
    return Status(Code::kNotFound, "there is no node '" + node + "'; see `kvstore member list`");
}

Reply show_health(Call* call) {
    KVSTORE_CO_TRY(Monitor* const monitor, monitor_of(*call));
    const auto health = co_await monitor->health();
    json::object body = health_body(*health);
    body["node"] = call->services().node.node_id;
    body["now_ms"] = to_unix_ms(call->env().clock.wall_now());
    co_return body;
}

Reply list_shard_health(Call* call) {
    constexpr std::array<std::string_view, 5> kOrders{"condition", "key", "size", "load", "lag"};
    const Fields& fields = call->fields();
    KVSTORE_CO_TRY(Monitor* const monitor, monitor_of(*call));
    ShardListQuery query{.keyspace = fields.text("keyspace"),
                         .only_problems = fields.is_true("problems"),
                         .offset = fields.number("offset").value_or(0)};
    query.limit = fields.number("limit").value_or(query.limit);
    KVSTORE_CO_TRY(query.order, choice_of<ShardOrder>(fields, "sort", kOrders));
    const auto health = co_await monitor->health();
    if (fields.has("node")) {
        KVSTORE_CO_TRY(query.node, find_member(*health, fields.text("node")));
    }
    co_return shard_list_body(*health, query, [call](const std::string& keyspace, ByteView key) {
        return may_list(*call, keyspace, key);
    });
}

Reply show_shard_map(Call* call) {
    constexpr std::array<std::string_view, 4> kMeasures{"none", "load", "size", "leader"};
    KVSTORE_CO_TRY(Monitor* const monitor, monitor_of(*call));
    KVSTORE_CO_TRY(const auto measure,
                   choice_of<ShardMeasure>(call->fields(), "measure", kMeasures));
    const auto health = co_await monitor->health();
    co_return shard_map_body(*health, measure);
}

// All of them if `list` is empty.
Result<std::vector<std::string>> series_names(std::string_view list) {
    std::vector<std::string_view> known(kSeriesSpecs.size());
    std::ranges::transform(kSeriesSpecs, known.begin(), &SeriesSpec::name);
    if (list.empty()) {
        return std::vector<std::string>(known.begin(), known.end());
    }
    std::vector<std::string> names;
    while (!list.empty()) {
        const std::string_view name = take_until(list, ',');
        if (find_series(name) == nullptr) {
            return http::refuse_name(name, "is no series; " + http::list_known(known));
        }
        if (std::ranges::count(names, name) == 0) {
            names.emplace_back(name);
        }
    }
    return names;
}

Reply show_series(Call* call) {
    const Fields& fields = call->fields();
    KVSTORE_CO_TRY(Monitor* const monitor, monitor_of(*call));
    const std::uint64_t window_ms = fields.duration_ms("window", 300'000);
    const std::uint64_t unit_ms = window_ms <= SeriesStore::kFineWindowMs
                                      ? SeriesStore::kFineStepMs
                                      : SeriesStore::kCoarseStepMs;
    // The end of the last step that all nodes have recorded.
    const std::uint64_t now_ms = to_unix_ms(call->env().clock.wall_now());
    const std::uint64_t until_ms = (now_ms - std::min<std::uint64_t>(now_ms, 500)) /
                                   SeriesStore::kFineStepMs * SeriesStore::kFineStepMs;
    SeriesQuery query{.steps = TimeSteps::before(until_ms, window_ms, unit_ms),
                      .names = {},
                      .wants_maxima = fields.is_true("maxima")};
    KVSTORE_CO_TRY(query.names, series_names(fields.text("names")));
    NodeId only;
    if (fields.has("node")) {
        const auto health = co_await monitor->health();
        KVSTORE_CO_TRY(only, find_member(*health, fields.text("node")));
    }
    auto answers = co_await monitor->load_series(query);
    json::array series;
    for (std::size_t at = 0; at < query.names.size(); ++at) {
        std::vector<NodeSeries> nodes;
        for (auto& [id, name, table] : answers.entries) {
            if ((only == NodeId() || id == only) && at < table.size() &&
                table[at].size() == query.steps.count) {
                nodes.push_back({.node = name, .values = std::move(table[at])});
            }
        }
        series.push_back(series_body(*find_series(query.names[at]), nodes, query.steps.count));
    }
    co_return json::object{{"from_ms", query.steps.from_ms},
                           {"step_ms", query.steps.step_ms},
                           {"series", std::move(series)},
                           {"missing", json::value_from(answers.missing)}};
}

Reply list_events(Call* call) {
    KVSTORE_CO_TRY(Monitor* const monitor, monitor_of(*call));
    const std::uint64_t now_ms = to_unix_ms(call->env().clock.wall_now());
    const std::uint64_t window_ms = call->fields().duration_ms("window");
    const EventsQuery query{.from_ms = window_ms != 0 ? now_ms - std::min(now_ms, window_ms) : 0,
                            .count_max = call->fields().number("limit").value_or(100)};
    auto answers = co_await monitor->ask<std::vector<ClusterEvent>>(Question::kEvents, query);
    std::vector<std::vector<ClusterEvent>> by_node;
    for (auto& entry : answers.entries) {
        std::ranges::reverse(entry.answer);
        by_node.push_back(std::move(entry.answer));
    }
    json::array events;
    for (const ClusterEvent& event : merge_events(std::move(by_node), query.count_max)) {
        events.push_back(json::object{{"at_ms", event.at_ms},
                                      {"kind", event.kind},
                                      {"text", event.text},
                                      {"problem", event.is_problem}});
    }
    co_return json::object{{"events", std::move(events)},
                           {"missing", json::value_from(answers.missing)}};
}

Reply show_member_log(Call* call) {
    KVSTORE_CO_TRY(Monitor* const monitor, monitor_of(*call));
    const std::string node = call->fields().text("node");
    const auto health = co_await monitor->health();
    KVSTORE_CO_TRY(const NodeId id, find_member(*health, node));
    const auto answers = co_await monitor->ask<std::string>(Question::kLog, id);
    for (const auto& entry : answers.entries) {
        if (entry.id == id) {
            co_return json::object{{"log", entry.answer}};
        }
    }
    co_return Status(
        Code::kUnavailable,
        "node '" + node + "' did not respond; it is down, or the upgrade is not finalized");
}

json::object audit_body(const NodeAnswers<AuditTail>& answers) {
    json::array nodes;
    for (const auto& [id, name, tail] : answers.entries) {
        json::object node{{"name", name},
                          {"line_count", tail.line_count},
                          {"lines", json::value_from(tail.lines)}};
        if (!tail.error.ok()) {
            node["error"] = tail.error.message();
        }
        nodes.push_back(std::move(node));
    }
    return {{"nodes", std::move(nodes)}, {"missing", json::value_from(answers.missing)}};
}

Reply show_cluster_audit(Call* call) {
    KVSTORE_CO_TRY_OK(security_of(*call).check_may_read());
    KVSTORE_CO_TRY(Monitor* const monitor, monitor_of(*call));
    const AuditTailQuery query{.user = call->fields().text("user"),
                               .count_max = call->fields().number("limit").value_or(100)};
    const auto answers = co_await monitor->ask<AuditTail>(Question::kAudit, query, kAuditTimeout);
    co_return audit_body(answers);
}

Reply verify_cluster_audit(Call* call) {
    KVSTORE_CO_TRY_OK(security_of(*call).check_may_read());
    KVSTORE_CO_TRY(Monitor* const monitor, monitor_of(*call));
    const auto answers =
        co_await monitor->ask<AuditTail>(Question::kAuditCheck, NoFields(), kAuditTimeout);
    co_return audit_body(answers);
}

}  // namespace

std::vector<Operation> monitoring_operations() {
    constexpr Field kNode{"node", kText, "only this node", kQuery};
    constexpr Field kLimit{.name = "limit",
                           .type = kNumber,
                           .help = "how many to return [100]",
                           .place = kQuery,
                           .min = 1,
                           .max = 1000};
    constexpr Field kWindow = window_field(SeriesStore::kWindowMsMax);
    // clang-format off
    return {
        {.name = "showHealth", .permission = kObserve, .handler = show_health,
         .route = "GET /v1/cluster/health", .help = "Show the findings of doctor, and the nodes",
         .http = kOwnNames},
        {.name = "listShardHealth", .permission = kObserve, .handler = list_shard_health,
         .route = "GET /v1/cluster/health/shards", .help = "List shards with their size and load",
         .fields = {{"keyspace", kText, "only this keyspace", kQuery}, kNode, kLimit,
                    {"problems", kBool, "only shards with a problem", kQuery},
                    {"sort", kText, "condition, key, size, load or lag", kQuery},
                    {"offset", kNumber, "how many to skip", kQuery}}, .http = kOwnNames},
        {.name = "showShardMap", .permission = kObserve, .handler = show_shard_map,
         .route = "GET /v1/cluster/health/map", .help = "Show all shards in a few bytes each",
         .fields = {{"measure", kText, "none, load, size or leader", kQuery}}, .http = kOwnNames},
        {.name = "showSeries", .permission = kObserve, .handler = show_series,
         .route = "GET /v1/cluster/series", .help = "Show the recent values of some metrics",
         .fields = {{"names", kText, "the series, with commas between them [all]", kQuery}, kWindow,
                    kNode, {"maxima", kBool, "the highest value of each step", kQuery}},
         .http = kOwnNames},
        {.name = "listEvents", .permission = kObserve, .handler = list_events,
         .route = "GET /v1/cluster/events", .help = "List recent events",
         .fields = {kWindow, kLimit}, .http = kOwnNames},
        {.name = "showMemberLog", .permission = kOperate, .handler = show_member_log,
         .route = "GET /v1/cluster/members/{node}/log", .help = "Show the recent log of any node",
         .fields = {{"node", kText, "the node's name or number", kPath}}, .http = kOwnNames},
        {.name = "showClusterAudit", .permission = kAudit, .handler = show_cluster_audit,
         .route = "GET /v1/cluster/audit", .help = "Read the newest audit records of all nodes",
         .fields = {{"user", kText, "only this user's records", kQuery}, kLimit},
         .audits_details = true, .http = kOwnNames},
        {.name = "verifyClusterAudit", .permission = kAudit, .handler = verify_cluster_audit,
         .route = "GET /v1/cluster/audit/verify", .help = "Check the audit logs of all nodes",
         .audits_details = true, .http = kOwnNames},
    };
    // clang-format on
}

}  // namespace kvstore::admin

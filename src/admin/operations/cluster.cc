// The members of the cluster, its upgrade, and where shards are stored and led.
#include "admin/operations/cluster.h"

#include <optional>

#include "admin/internal/families.h"

namespace kvstore::admin {
namespace {

std::string_view role_name(const cluster::NodeRecord& record) {
    return record.is_learner ? "learner" : "full";
}

json::object member_body(const cluster::MemberInfo& member) {
    json::object body{{"id", member.record.id.value()},
                      {"name", member.record.name},
                      {"state", cluster::node_state_name(member.record.state)},
                      {"liveness", liveness_name(member)},
                      {"role", role_name(member.record)},
                      {"zone", member.record.zone},
                      {"addresses",
                       json::object{{"peer", member.record.peer_address},
                                    {"http", member.record.http_address},
                                    {"grpc", member.record.grpc_address},
                                    {"resp", member.record.resp_address}}},
                      {"replicas", member.replicas},
                      {"leaders", member.leaders},
                      {"damaged", member.damaged},
                      {"disk", cluster::disk_state_name(member.disk)}};
    if (member.disk == cluster::DiskState::kWrongClock) {
        body["clock"] = "wrong";
    }
    return body;
}

json::object shard_body(const cluster::ShardInfo& shard) {
    json::object body{{"id", shard.record.id.value()},
                      {"keyspace", shard.record.keyspace},
                      {"epoch", shard.record.epoch.value()},
                      {"voters", numbers_of(shard.record.voters)},
                      {"learners", numbers_of(shard.record.learners)},
                      {"leader", shard.leader.value()},
                      {"preferred_leader", shard.record.preferred_leader.value()},
                      {"wanted", numbers_of(shard.record.wanted)}};
    http::put_bytes(body, "start", shard.record.range_start);
    http::put_bytes(body, "end", shard.record.range_end);
    const cluster::Resharding& resharding = shard.record.resharding;
    if (resharding.bytes != 0) {
        body["bytes"] = resharding.bytes;
    }
    if (resharding.load != 0) {
        body["load"] = resharding.load;
    }
    if (!resharding.refusal.empty()) {
        body["refusal"] = resharding.refusal;
    }
    return body;
}

// {"members": [...]}, and why they may be out of date where the cluster could not be asked.
template <typename Info>
json::object list_body(std::string_view name,
                       const std::vector<Info>& all,
                       json::object (*body_of)(const Info&)) {
    json::object body{{name, array_of(all, body_of)}};
    if (!all.empty() && !all.front().doubt.empty()) {
        body["unconfirmed"] = all.front().doubt;
    }
    return body;
}

json::object upgrade_body(const cluster::Upgrade& upgrade) {
    json::array members;
    for (const cluster::MemberProgram& member : upgrade.members) {
        members.push_back(json::object{{"id", member.record.id.value()},
                                       {"name", member.record.name},
                                       {"version", member.program.version},
                                       {"level", member.program.newest.value()},
                                       {"error", member.trouble.message()}});
    }
    return {{"level", upgrade.level.value()},
            {"next_level", upgrade.next.value()},
            {"can_end", upgrade.level < upgrade.next && upgrade.hindrances.empty()},
            {"done", upgrade.is_ended()},
            {"left", json::value_from(steps_left(upgrade))},
            {"members", std::move(members)}};
}

json::object progress_body(const cluster::Progress& progress, json::object body) {
    if (progress.node != NodeId()) {
        body["node"] = progress.node.value();
    }
    body["done"] = progress.is_done();
    body["left"] = json::value_from(progress.left);
    return body;
}

Duration wait_of(const Call& call) {
    return call.fields().duration("wait").value_or(Duration());
}

// A node's name, or its number as text or as a number. Returns: nullopt if the field is absent.
Result<std::optional<std::string>> node_field(const Fields& fields, std::string_view name) {
    if (!fields.has(name)) {
        return std::optional<std::string>();
    }
    if (fields.json().at(name).is_string()) {
        return std::optional(fields.text(name));
    }
    if (const auto number = fields.number(name)) {
        return std::optional(std::to_string(*number));
    }
    return bad_request("'" + std::string(name) + "' must be a node's name or number");
}

Status check_automatic(const Fields& fields) {
    const std::size_t alone_count = fields.has("wait") ? 3 : 2;  // with `id`
    if (fields.has("automatic") &&
        (!fields.is_true("automatic") || fields.json().size() != alone_count)) {
        return bad_request("'automatic' must be true, and cannot be combined with other fields");
    }
    return {};
}

Reply list_members(Call* call) {
    KVSTORE_CO_TRY(const auto members, co_await call->services().cluster.members());
    co_return list_body("members", members, &member_body);
}

Reply show_stoppable(Call* call) {
    KVSTORE_CO_TRY(const auto reasons,
                   co_await call->services().cluster.judge_stop(call->fields().text("node")));
    co_return json::object{{"stoppable", reasons.empty()}, {"reasons", json::value_from(reasons)}};
}

Reply add_member(Call* call) {
    using cluster::MemberRole;
    const auto role = call->fields().is_true("learner") ? MemberRole::kLearner : MemberRole::kFull;
    KVSTORE_CO_TRY(const cluster::NewMember added,
                   co_await call->services().cluster.add_member(call->fields().text("name"), role));
    co_return json::object{{"id", added.record.id.value()},
                           {"name", added.record.name},
                           {"role", role_name(added.record)},
                           {"join", json::value_from(added.join)}};
}

template <cluster::MemberChange Change>
Reply change_member(Call* call) {
    const std::string node = call->fields().text("node");
    KVSTORE_CO_TRY(const cluster::Progress progress,
                   co_await call->services().cluster.change_member(node, Change, wait_of(*call)));
    co_return progress_body(progress, {});
}

Reply show_upgrade(Call* call) {
    KVSTORE_CO_TRY(const cluster::Upgrade upgrade, co_await call->services().cluster.upgrade());
    co_return upgrade_body(upgrade);
}

Reply end_upgrade(Call* call) {
    KVSTORE_CO_TRY(const cluster::Upgrade upgrade,
                   co_await call->services().cluster.end_upgrade(wait_of(*call)));
    co_return upgrade_body(upgrade);
}

Reply list_shards(Call* call) {
    KVSTORE_CO_TRY(auto shards, co_await call->services().cluster.shards());
    const auto is_closed = [](const cluster::ShardInfo& shard) {
        return shard.record.resharding.is_closed();
    };
    json::array closed;
    for (const cluster::ShardInfo& shard : shards) {
        if (is_closed(shard)) {
            closed.push_back(shard_body(shard));
        }
    }
    std::erase_if(shards, is_closed);
    json::object body = list_body("shards", shards, &shard_body);
    if (!closed.empty()) {
        body["closed"] = std::move(closed);
    }
    co_return body;
}

Reply move_shard(Call* call) {
    const Fields& fields = call->fields();
    KVSTORE_CO_TRY_OK(check_automatic(fields));
    KVSTORE_CO_TRY(const auto from, node_field(fields, "from"));
    KVSTORE_CO_TRY(const auto to, node_field(fields, "to"));
    std::optional<cluster::Administration::Move> move;
    if (from && to) {
        move = {.from = *from, .to = *to};
    } else if (!fields.has("automatic")) {
        co_return bad_request("the request needs 'from' and 'to', or 'automatic'");
    }
    const ShardId shard(fields.number("id").value_or(0));
    KVSTORE_CO_TRY(const cluster::Progress progress,
                   co_await call->services().cluster.move_shard(shard, move, wait_of(*call)));
    co_return progress_body(progress, json::object{{"shard", shard.value()}});
}

Reply lead_shard(Call* call) {
    const Fields& fields = call->fields();
    KVSTORE_CO_TRY_OK(check_automatic(fields));
    KVSTORE_CO_TRY(const auto node, node_field(fields, "node"));
    if (!node && !fields.has("automatic")) {
        co_return bad_request("the request needs 'node', or 'automatic'");
    }
    const ShardId shard(fields.number("id").value_or(0));
    KVSTORE_CO_TRY(const cluster::Progress progress,
                   co_await call->services().cluster.move_leader(shard, node, wait_of(*call)));
    co_return progress_body(progress, json::object{{"shard", shard.value()}});
}

}  // namespace

std::string_view liveness_name(const cluster::MemberInfo& member) {
    if (!cluster::is_member(member.record.state)) {
        return "unknown";
    }
    switch (member.liveness) {
        case cluster::Liveness::kAlive: return "alive";
        case cluster::Liveness::kSuspected: return "suspected";
        case cluster::Liveness::kDead: break;
    }
    return "dead";
}

std::vector<std::string> steps_left(const cluster::Upgrade& upgrade) {
    std::vector<std::string> left = upgrade.hindrances;
    if (left.empty() && upgrade.level < upgrade.next) {
        left.emplace_back("all nodes run the new version; finalize the upgrade");
    }
    if (upgrade.shards_below > 0) {
        left.push_back(std::to_string(upgrade.shards_below) + " shards are not upgraded yet");
    }
    return left;
}

// NOLINTNEXTLINE(readability-function-size): one table
std::vector<Operation> cluster_operations() {
    using enum cluster::MemberChange;
    constexpr Field kNode{"node", kText, "the node's name or number", kPath};
    constexpr Field kShard{"id", kNumber, "the shard's number", kPath};
    constexpr Field kAutomatic{"automatic", kBool, "let the cluster choose again"};
    constexpr Field kWait{.name = "wait",
                          .type = kDuration,
                          .help = "how long to wait for the change; it continues afterwards",
                          .place = kQuery,
                          .max = kChangeWaitMax.count()};
    // clang-format off
    return {
        {.name = "listMembers", .permission = kObserve, .handler = list_members,
         .route = "GET /v1/cluster/members", .command = "member list", .help = "List the nodes",
         .http = kLenient},
        {.name = "addMember", .permission = kOperate, .handler = add_member,
         .route = "POST /v1/cluster/members", .command = "member add",
         .help = "Reserve a name for a new node",
         .fields = {required({"name", kText, "the new node's name"}),
                    {"learner", kBool, "give it no replicas until it is promoted"}},
         .http = {.status = 201, .ignores_unknown = true, .ignored_parameter = "wait"}},
        {.name = "showStoppable", .permission = kObserve, .handler = show_stoppable,
         .route = "GET /v1/cluster/members/{node}/stoppable",
         .help = "Show whether a node can stop safely", .fields = {kNode}, .http = kLenient},
        {.name = "drainMember", .permission = kOperate, .handler = change_member<kDrain>,
         .route = "POST /v1/cluster/members/{node}/drain", .command = "node drain",
         .help = "Move all leaders off a node", .fields = {kNode, kWait}, .http = kLenient},
        {.name = "undrainMember", .permission = kOperate, .handler = change_member<kUndrain>,
         .route = "POST /v1/cluster/members/{node}/undrain", .command = "node undrain",
         .help = "Let a drained node lead again", .fields = {kNode, kWait}, .http = kLenient},
        {.name = "decommissionMember", .permission = kOperate,
         .handler = change_member<kDecommission>,
         .route = "POST /v1/cluster/members/{node}/decommission", .command = "node decommission",
         .help = "Move all replicas off a node, then remove it", .fields = {kNode, kWait},
         .http = kLenient},
        {.name = "recommissionMember", .permission = kOperate,
         .handler = change_member<kRecommission>,
         .route = "POST /v1/cluster/members/{node}/recommission", .command = "node recommission",
         .help = "Cancel a decommission", .fields = {kNode, kWait}, .http = kLenient},
        {.name = "promoteMember", .permission = kOperate, .handler = change_member<kPromote>,
         .route = "POST /v1/cluster/members/{node}/promote", .command = "member promote",
         .help = "Let a learner hold replicas", .fields = {kNode, kWait}, .http = kLenient},
        {.name = "removeMember", .permission = kOperate, .handler = change_member<kRemove>,
         .route = "DELETE /v1/cluster/members/{node}", .command = "member remove",
         .help = "Remove a dead node", .fields = {kNode, kWait}, .http = kLenient},
        {.name = "showUpgrade", .permission = kObserve, .handler = show_upgrade,
         .route = "GET /v1/cluster/upgrade", .command = "cluster status",
         .help = "Show the versions of the nodes", .http = kLenient},
        {.name = "endUpgrade", .permission = kOperate, .handler = end_upgrade,
         .route = "POST /v1/cluster/upgrade", .command = "cluster upgrade",
         .help = "Finalize an upgrade", .fields = {kWait}, .http = kLenient},
        {.name = "listShards", .permission = kObserve, .handler = list_shards,
         .route = "GET /v1/cluster/shards", .command = "shard list", .help = "List the shards",
         .http = kLenient},
        {.name = "moveShard", .permission = kOperate, .handler = move_shard,
         .route = "POST /v1/cluster/shards/{id}/move", .command = "shard move",
         .help = "Move a replica to another node",
         .fields = {kShard, kWait, {"from", kJson, "the node that has the replica"},
                    {"to", kJson, "the node that gets it"}, kAutomatic}, .http = kLenient},
        {.name = "leadShard", .permission = kOperate, .handler = lead_shard,
         .route = "POST /v1/cluster/shards/{id}/leader", .command = "move-leader",
         .help = "Choose the leader of a shard",
         .fields = {kShard, kWait, {"node", kJson, "the new leader"}, kAutomatic},
         .http = kLenient},
    };
    // clang-format on
}

}  // namespace kvstore::admin

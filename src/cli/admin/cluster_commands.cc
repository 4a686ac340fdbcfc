// cluster, member, node, shard and move-leader: administer a cluster through any of its nodes.
#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include <boost/json/serialize.hpp>

#include "base/json_escape.h"
#include "base/reason.h"
#include "cli/admin/commands.h"
#include "cli/admin/response.h"
#include "cli/admin/wait_flag.h"
#include "cli/terminal/output.h"
#include "cli/terminal/text_table.h"
#include "http/json.h"

namespace kvstore::cli {
namespace {

namespace json = boost::json;

constexpr std::string_view kUpgrade = "/v1/cluster/upgrade";
constexpr std::string_view kMembers = "/v1/cluster/members";
constexpr std::string_view kShards = "/v1/cluster/shards";
constexpr Duration kWaitDefault = std::chrono::minutes(1);
// The longest wait in one request. The next one goes to another node if this one has gone.
constexpr Duration kStepMax = std::chrono::seconds(5);

constexpr FlagSpec kWaitFlag{
    .name = "wait",
    .value = "TIME",
    .help = "how long to wait for the change to finish; 0 returns at once [1m]"};

JsonAnswer ask(ClientSession* session, std::string_view path) {
    return call_admin_api(session, http::Method::kGet, std::string(path));
}

std::string unconfirmed_warning(const json::object& answer) {
    const std::string doubt = text_of(answer, "unconfirmed");
    return doubt.empty() ? "" : "kvstore: " + doubt + "\n";
}

// ---- changes that take time ----

// An idempotent request.
struct Change {
    http::Method method = http::Method::kPost;
    std::string_view prefix;  // of the path
    std::string subject{};    // a node or a shard
    std::string suffix{};
    json::object body{};
};

http::ClientRequest request_of(const Change& change, Duration wait) {
    const auto milliseconds = std::chrono::duration_cast<std::chrono::milliseconds>(wait).count();
    const std::string subject =
        change.subject.empty() ? "" : "/" + http::percent_encode(change.subject);
    Target target(std::string(change.prefix) + subject + change.suffix);
    target.add("wait", std::to_string(std::max<std::int64_t>(0, milliseconds)) + "ms");
    return {.method = change.method,
            .target = target.text(),
            .body = change.method == http::Method::kPost ? json::serialize(change.body) : ""};
}

// Asks until it is done or the time is over. Returns: the last response.
JsonAnswer carry_out(ClientSession* session, Change change, Duration wait) {
    const MonotonicTime end = session->env.clock.now() + wait;
    const Duration step = std::min(kStepMax, session->api.options().timeout / 2);
    for (;;) {
        const Duration left = end - session->env.clock.now();
        auto asked = co_await session->api.call_json(request_of(change, std::min(step, left)));
        KVSTORE_CO_TRY(json::object answer, std::move(asked));
        if (const json::value* done = answer.if_contains("done");
            done == nullptr || !done->is_bool() || done->as_bool() ||
            session->env.clock.now() >= end) {
            co_return answer;
        }
        // Its name may be another's by the time it has left.
        if (answer.contains("node") && change.prefix == kMembers) {
            change.subject = text_of(answer, "node");
        }
    }
}

// Version 0.1.0 has no upgrade routes, and reports only that the route is unknown.
Result<json::object> explained(Result<json::object> answer) {
    if (answer.status().reason() == Reason::kUnknownRoute) {
        return Status(Code::kUnimplemented,
                      "this node runs an older version; use --url to connect to one that runs the "
                      "new version");
    }
    return answer;
}

CommandTask run_change(ClientSession* session, Change change) {
    const Result<Duration> wait = read_wait_flag(session->arguments, kWaitDefault);
    if (!wait.ok()) {
        co_return report_usage(*session, wait.status().message());
    }
    auto asked = co_await carry_out(session, std::move(change), *wait);
    KVSTORE_CO_TRY(const json::object answer, explained(std::move(asked)));
    const std::string left = joined(texts_of(answer, "left"), "\n  ");
    print_text_or_json(
        *session,
        answer,
        truth_of(answer, "done")
            ? "OK\n"
            : "in progress, and continues in the background; remaining:\n  " + left + "\n");
    co_return truth_of(answer, "done") || *wait == Duration(0) ? ExitCode::kOk
                                                               : ExitCode::kUnavailable;
}

// ---- cluster ----

CommandTask show_upgrade(ClientSession* session) {
    auto asked = co_await ask(session, kUpgrade);
    KVSTORE_CO_TRY(const json::object answer, explained(std::move(asked)));
    TextTable table({"ID", "NAME", "VERSION", "UNDERSTANDS", "ERROR"});
    for (const json::object* const member : items_of(answer, "members")) {
        table.add({text_of(*member, "id"),
                   text_of(*member, "name"),
                   or_dash(text_of(*member, "version")),
                   "level " + text_of(*member, "level"),
                   or_dash(text_of(*member, "error"))});
    }
    const std::string left = joined(texts_of(answer, "left"), "\n  ");
    write_error(unconfirmed_warning(answer));
    co_return print_text_or_json(
        *session,
        answer,
        table.text() + "the cluster version is level " + text_of(answer, "level") +
            (left.empty() ? "; nothing is left to do\n" : "; remaining:\n  " + left + "\n"));
}

CommandTask finalize_upgrade(ClientSession* session) {
    return run_change(session, {.prefix = kUpgrade});
}

// ---- member, node ----

// What an operator should look at, in a few words.
std::string trouble_of(const json::object& member) {
    const std::string disk = text_of(member, "disk");
    if (!disk.empty() && disk != "ok") {
        return "disk " + disk;
    }
    if (const std::string clock = text_of(member, "clock"); !clock.empty()) {
        return "clock " + clock;
    }
    const std::string damaged = text_of(member, "damaged");
    return damaged.empty() || damaged == "0"
               ? ""
               : damaged + (damaged == "1" ? " replica damaged" : " replicas damaged");
}

std::string members_text(const std::vector<const json::object*>& members) {
    TextTable table({"ID",
                     "NAME",
                     "STATE",
                     "LIVENESS",
                     "ROLE",
                     "ZONE",
                     "REPLICAS",
                     "LEADERS",
                     "TROUBLE",
                     "HTTP",
                     "PEER"});
    for (const json::object* const each : members) {
        const json::object& member = *each;
        const json::object addresses = object_of(member, "addresses");
        table.add({text_of(member, "id"),
                   text_of(member, "name"),
                   text_of(member, "state"),
                   text_of(member, "liveness"),
                   text_of(member, "role"),
                   or_dash(text_of(member, "zone")),
                   text_of(member, "replicas"),
                   text_of(member, "leaders"),
                   or_dash(trouble_of(member)),
                   or_dash(text_of(addresses, "http")),
                   or_dash(text_of(addresses, "peer"))});
    }
    return table.text();
}

// Looks for a name first and then for an ID, as the servers do. Errors: kNotFound.
Result<const json::object*> find_member(const json::object& answer, const std::string& called) {
    for (const std::string_view by : {"name", "id"}) {
        for (const json::object* const member : items_of(answer, "members")) {
            if (text_of(*member, by) == called) {
                return member;
            }
        }
    }
    return Status(Code::kNotFound, "there is no node named '" + called + "'");
}

CommandTask show_members(ClientSession* session) {
    KVSTORE_CO_TRY(const json::object answer, co_await ask(session, kMembers));
    write_error(unconfirmed_warning(answer));
    co_return print_text_or_json(*session, answer, members_text(items_of(answer, "members")));
}

// All members, or the one that the argument names. Errors: kNotFound.
Result<std::vector<const json::object*>> select_members(const ClientSession& session,
                                                        const json::object& answer) {
    if (session.arguments.words().empty()) {
        return items_of(answer, "members");
    }
    KVSTORE_TRY(const json::object* const member, find_member(answer, session.word(0)));
    return std::vector{member};
}

PollTask poll_node_status(ClientSession* session) {
    KVSTORE_CO_TRY(const json::object answer, co_await ask(session, kMembers));
    KVSTORE_CO_TRY(const auto members, select_members(*session, answer));
    std::vector<std::string> pending;
    for (const json::object* const member : members) {
        const std::string state = text_of(*member, "state");
        const std::string liveness = text_of(*member, "liveness");
        if (state != "active" || liveness != "alive") {
            pending.push_back(text_of(*member, "name") + " is " +
                              (state != "active" ? state : liveness));
        }
    }
    const bool shows_all = session->arguments.words().empty();
    co_return PollResult{.answer = shows_all ? answer : *members.front(),
                         .text = members_text(members),
                         .pending = joined(pending, "; "),
                         .warning = shows_all ? unconfirmed_warning(answer) : ""};
}

// Up to 0.3.0 `node status` accepted --wait with any value.
constexpr PollOptions kNodeStatusPolling{.retried = Code::kNotFound, .tolerates_bad_time = true};

PollTask poll_stoppable(ClientSession* session) {
    KVSTORE_CO_TRY(const json::object listed, co_await ask(session, kMembers));
    KVSTORE_CO_TRY(const auto members, select_members(*session, listed));
    TextTable table({"NAME", "STOPPABLE", "REASONS"});
    json::array nodes;
    std::vector<std::string> pending;
    for (const json::object* const member : members) {
        const std::string name = text_of(*member, "name");
        const std::string path =
            std::string(kMembers) + "/" + http::percent_encode(name) + "/stoppable";
        KVSTORE_CO_TRY(json::object verdict, co_await ask(session, path));
        const bool is_stoppable = truth_of(verdict, "stoppable");
        table.add({name,
                   is_stoppable ? "true" : "false",
                   or_dash(joined(texts_of(verdict, "reasons"), "; "))});
        if (!is_stoppable) {
            pending.push_back(name + " is not stoppable");
        }
        verdict["name"] = name;
        nodes.push_back(std::move(verdict));
    }
    const json::object answer{{"nodes", std::move(nodes)}};
    co_return PollResult{.answer = answer,
                         .text = table.text(),
                         .pending = joined(pending, "; "),
                         .code = pending.empty() ? ExitCode::kOk : ExitCode::kError};
}

// A node that is being replaced may leave the cluster between two requests.
constexpr PollOptions kStoppablePolling{.retried = Code::kNotFound};

// Empty unless the session has a login or TLS.
std::string invitation_advice(const ClientSession& session) {
    const ApiOptions& options = session.api.options();
    if (options.authorization.empty() && options.tls == nullptr) {
        return {};
    }
    return "a secured cluster also requires --tls-cert, or a token from `kvstore node invite " +
           session.word(0) + "`\n";
}

CommandTask add_member(ClientSession* session) {
    const std::string name = session->word(0);
    const bool is_learner = session->arguments.has("learner");
    const json::object body{{"name", name}, {"learner", is_learner}};
    KVSTORE_CO_TRY(
        const json::object answer,
        co_await call_admin_api(session, http::Method::kPost, std::string(kMembers), body));
    co_return print_text_or_json(*session,
                                 answer,
                                 "node " + text_of(answer, "id") + " (" + name + ") is expected" +
                                     (is_learner ? " as a learner" : "") +
                                     "; start it with\n  kvstore server --id " + name + " --join " +
                                     joined(texts_of(answer, "join"), ",") + "\n" +
                                     invitation_advice(*session));
}

CommandTask remove_member(ClientSession* session) {
    return run_change(
        session,
        {.method = http::Method::kDelete, .prefix = kMembers, .subject = session->word(0)});
}

// The name of the subcommand is also the end of its route.
CommandTask change_member(ClientSession* session) {
    return run_change(session,
                      {.prefix = kMembers,
                       .subject = session->word(0),
                       .suffix = "/" + std::string(session->row.last_word())});
}

// ---- shard, move-leader ----

// A bound of a range, safe to print.
std::string bound_of(const json::object& shard, std::string_view name) {
    std::string text;
    append_json_escaped(text, bytes_of(shard, name).value_or(""));
    return or_dash(text);
}

std::string number_or_dash(const json::object& from, std::string_view name) {
    const std::string text = text_of(from, name);
    return text == "0" ? "-" : or_dash(text);
}

std::string shard_list_text(const json::object& answer) {
    write_error(unconfirmed_warning(answer));
    TextTable table({"ID",
                     "KEYSPACE",
                     "START",
                     "END",
                     "EPOCH",
                     "LEADER",
                     "VOTERS",
                     "LEARNERS",
                     "PREFERRED",
                     "WANTED"});
    for (const json::object* const each : items_of(answer, "shards")) {
        const json::object& shard = *each;
        table.add({text_of(shard, "id"),
                   text_of(shard, "keyspace"),
                   bound_of(shard, "start"),
                   bound_of(shard, "end"),
                   text_of(shard, "epoch"),
                   number_or_dash(shard, "leader"),
                   or_dash(joined(texts_of(shard, "voters"), ",")),
                   or_dash(joined(texts_of(shard, "learners"), ",")),
                   number_or_dash(shard, "preferred_leader"),
                   or_dash(joined(texts_of(shard, "wanted"), ","))});
    }
    std::string text = table.text();
    for (const json::object* const shard : items_of(answer, "shards")) {
        if (shard->contains("refusal")) {
            text += "shard " + text_of(*shard, "id") +
                    " was not split or merged: " + text_of(*shard, "refusal") + "\n";
        }
    }
    if (const std::size_t count = items_of(answer, "closed").size(); count > 0) {
        text += "closed shards that keep their history: " + std::to_string(count) + "\n";
    }
    return text;
}

std::string shard_count_text(const json::object& keyspace) {
    return "shards of keyspace " + text_of(keyspace, "name") + ": " +
           std::to_string(texts_of(keyspace, "shards").size()) + "\n";
}

// Only those of one keyspace if the command has --keyspace.
JsonAnswer load_shards(ClientSession* session) {
    KVSTORE_CO_TRY(json::object answer, co_await ask(session, kShards));
    const std::optional<std::string> keyspace = session->arguments.value("keyspace");
    if (!keyspace) {
        co_return answer;
    }
    for (const std::string_view list : {"shards", "closed"}) {
        json::array kept;
        for (const json::object* const shard : items_of(answer, list)) {
            if (bytes_of(*shard, "keyspace") == keyspace) {
                kept.push_back(*shard);
            }
        }
        if (kept.empty()) {
            answer.erase(list);
        } else {
            answer[list] = std::move(kept);
        }
    }
    if (!answer.contains("shards")) {
        co_return Status(Code::kNotFound,
                         "no strong keyspace '" + *keyspace + "'; see `kvstore keyspace list`");
    }
    co_return answer;
}

CommandTask list_shards(ClientSession* session) {
    return print_response(session, load_shards(session), shard_list_text);
}

// The name of the subcommand is also the end of its route.
CommandTask change_bound(ClientSession* session, std::string_view keyspace, ByteView key) {
    json::object body;
    http::put_bytes(body, "key", key);
    std::string path = "/v1/keyspaces/" + http::percent_encode(keyspace) + "/" +
                       std::string(session->row.last_word());
    return print_response(session,
                          call_admin_api(session, http::Method::kPost, std::move(path), body),
                          shard_count_text);
}

CommandTask split_shard(ClientSession* session) {
    return change_bound(session, session->api.options().keyspace, session->word(0));
}

CommandTask merge_shards(ClientSession* session) {
    const std::optional<std::string> id = session->arguments.value("shard");
    if (id.has_value() != session->arguments.words().empty()) {
        co_return report_usage(*session, "use either KEY or --shard ID");
    }
    if (!id) {
        co_return co_await change_bound(session, session->api.options().keyspace, session->word(0));
    }
    KVSTORE_CO_TRY(const json::object answer, co_await load_shards(session));
    for (const json::object* const shard : items_of(answer, "shards")) {
        if (text_of(*shard, "id") != *id) {
            continue;
        }
        const Bytes start = bytes_of(*shard, "start").value_or("");
        if (start.empty()) {
            co_return usage_error("shard " + *id +
                                  " is the first of its keyspace; name the one after it");
        }
        co_return co_await change_bound(session, bytes_of(*shard, "keyspace").value_or(""), start);
    }
    const std::optional<std::string> keyspace = session->arguments.value("keyspace");
    co_return Status(Code::kNotFound,
                     "no shard " + *id + (keyspace ? " in keyspace '" + *keyspace + "'" : "") +
                         "; see `kvstore shard list`");
}

CommandTask move_shard(ClientSession* session) {
    const auto from = session->arguments.value("from");
    const auto to = session->arguments.value("to");
    Change change{.prefix = kShards, .subject = session->word(0), .suffix = "/move"};
    const bool is_automatic = session->arguments.has("automatic");
    if (is_automatic && !from && !to) {
        change.body["automatic"] = true;
    } else if (!is_automatic && from && to) {
        change.body["from"] = *from;
        change.body["to"] = *to;
    } else {
        co_return report_usage(*session, "use either --from NODE --to NODE, or --automatic");
    }
    co_return co_await run_change(session, std::move(change));
}

Change leader_change(std::string shard, const std::string& node) {
    Change change{.prefix = kShards, .subject = std::move(shard), .suffix = "/leader"};
    if (node.empty()) {
        change.body["automatic"] = true;
    } else {
        change.body["node"] = node;
    }
    return change;
}

// The shards that `node` has a vote in, by their numbers.
async::Task<Result<std::vector<std::string>>> shards_voted_by(ClientSession* session,
                                                              std::string node) {
    KVSTORE_CO_TRY(const json::object members, co_await ask(session, kMembers));
    KVSTORE_CO_TRY(const json::object* const member, find_member(members, node));
    KVSTORE_CO_TRY(const json::object shards, co_await ask(session, kShards));
    std::vector<std::string> ids;
    for (const json::object* const shard : items_of(shards, "shards")) {
        const std::vector<std::string> voters = texts_of(*shard, "voters");
        if (std::ranges::find(voters, text_of(*member, "id")) != voters.end()) {
            ids.push_back(text_of(*shard, "id"));
        }
    }
    if (ids.empty()) {
        co_return Status(Code::kConflict, "it has no voting replica, so it cannot be a leader");
    }
    co_return ids;
}

CommandTask run_move_leader(ClientSession* session) {
    const bool is_automatic = session->arguments.has("automatic");
    const auto one = session->arguments.value("shard");
    if (is_automatic != session->arguments.words().empty() || (is_automatic && !one)) {
        co_return report_usage(*session, "use NODE [--shard ID], or --shard ID --automatic");
    }
    const std::string node = is_automatic ? "" : session->word(0);
    if (one) {
        co_return co_await run_change(session, leader_change(*one, node));
    }
    KVSTORE_CO_TRY(const std::vector<std::string> shards, co_await shards_voted_by(session, node));
    ExitCode worst = ExitCode::kOk;
    for (const std::string& shard : shards) {
        const auto moved = co_await run_change(session, leader_change(shard, node));
        const ExitCode code = moved.ok() ? *moved : report_failure(*session, moved.status());
        worst = worst == ExitCode::kOk ? code : worst;
    }
    co_return worst;
}

Commands upgrade_commands() {
    return {
        {.words = "cluster",
         .group = CommandGroup::kCluster,
         .summary = "Show or finalize a version upgrade",
         .description = "A cluster uses the features of a new version only after you have "
                        "upgraded every node and finalized the upgrade.",
         .tolerated_flags = {"wait"}},
        {.words = "cluster status",
         .summary = "Show the version of each node",
         .description = "Shows each node's version, the cluster version (level), and what must "
                        "happen before an upgrade can be finalized.",
         .examples = {{"Check that every node is upgraded.", "kvstore cluster status"}},
         .handler = with_client<show_upgrade>()},
        {.words = "cluster upgrade",
         .aliases = {"finalize-upgrade"},
         .summary = "Finalize an upgrade",
         .flags = {kWaitFlag},
         .description = "Enables the features of the new version, once every node runs it. After "
                        "this you cannot go back to an older version.",
         .examples = {{"Finalize the upgrade.", "kvstore cluster finalize-upgrade"}},
         .handler = with_client<finalize_upgrade>()},
    };
}

Commands member_commands() {
    return {
        {.words = "member",
         .group = CommandGroup::kCluster,
         .summary = "List, add, remove or promote nodes",
         .description = "Changes which nodes belong to the cluster. NODE is a node's name or ID.",
         .tolerated_flags = {"learner", "wait"}},
        {.words = "member list",
         .summary = "List the nodes of the cluster",
         .description = "Lists each node with its state, role, zone, replicas and addresses. STATE "
                        "is its membership, and LIVENESS is whether the other nodes can reach it "
                        "now. TROUBLE names problems of its disk, clock or replicas.",
         .examples = {{"List all nodes.", "kvstore member list"}},
         .handler = with_client<show_members>()},
        {.words = "member add",
         .summary = "Reserve a name for a new node",
         .arguments = "NAME",
         .flags = {{"learner", "", "give the node no replicas until it is promoted"}},
         .description = "Reserves a name, and prints the command that starts the new node.",
         .examples = {{"Prepare for a fourth node.", "kvstore member add n4"}},
         .handler = with_client<add_member>()},
        {.words = "member remove",
         .summary = "Remove a node that has failed permanently",
         .arguments = "NODE",
         .flags = {kWaitFlag},
         .description = "Removes a dead node, and rebuilds its replicas on other nodes. For a "
                        "running node, use `kvstore node decommission`.",
         .examples = {{"Remove a dead node.", "kvstore member remove n3"}},
         .handler = with_client<remove_member>()},
        {.words = "member promote",
         .summary = "Make a learner a full member",
         .arguments = "NODE",
         .flags = {kWaitFlag},
         .description = "Promotes a learner, which then receives its share of the replicas.",
         .examples = {{"Promote a learner.", "kvstore member promote n4"}},
         .handler = with_client<change_member>()},
    };
}

Commands node_commands() {
    return {
        {.words = "node",
         .group = CommandGroup::kCluster,
         .summary = "Show, invite, drain or decommission nodes",
         .description = "Manages single nodes. NODE is a node's name or ID.",
         .tolerated_flags = {"wait"}},
        {.words = "node status",
         .summary = "Show one node, or all",
         .arguments = "[NODE]",
         .flags = {{"wait",
                    "TIME",
                    "wait until the node, or every node, is active and alive; exit with 4 after "
                    "this time"}},
         .description = "Shows a node's state, role, zone, replicas and addresses.",
         .examples = {{"Show one node.", "kvstore node status n2"}},
         .handler = with_client<run_polling<poll_node_status, kNodeStatusPolling>>()},
        {.words = "node stoppable",
         .summary = "Check whether a node can stop safely",
         .arguments = "[NODE]",
         .flags =
             {{"wait",
               "TIME",
               "wait until the node, or every node, is stoppable; exit with 4 after this time"}},
         .description = "Checks that every shard and quorum keyspace stays available without the "
                        "node, and exits with 1 if not. Without NODE it checks each node "
                        "separately, which shows whether the cluster can survive one failure.",
         .examples = {{"Wait before you restart a node.", "kvstore node stoppable n2 --wait 5m"}},
         .handler = with_client<run_polling<poll_stoppable, kStoppablePolling>>()},
        {.words = "node invite",
         .summary = "Create a join token for a new node",
         .arguments = "NAME",
         .description = "Prints the command that joins a new node to a secured cluster. The "
                        "command contains a secret token, which expires after one hour.",
         .examples = {{"Invite a fourth node.", "kvstore node invite n4"}},
         .handler = with_client<invite_node>()},
        {.words = "node drain",
         .summary = "Move all leaders off a node",
         .arguments = "NODE",
         .flags = {kWaitFlag},
         .description = "Transfers the node's leaderships to other nodes. It keeps its replicas.",
         .examples = {{"Prepare a node for a restart.", "kvstore node drain n2"}},
         .handler = with_client<change_member>()},
        {.words = "node undrain",
         .summary = "Let a drained node lead again",
         .arguments = "NODE",
         .flags = {kWaitFlag},
         .description = "Reverses `kvstore node drain`.",
         .examples = {{"Let a node lead again after maintenance.", "kvstore node undrain n2"}},
         .handler = with_client<change_member>()},
        {.words = "node decommission",
         .summary = "Move all data off a node, and remove it",
         .arguments = "NODE",
         .flags = {kWaitFlag},
         .description = "Moves the node's replicas to other nodes, and then removes it from the "
                        "cluster. The move continues if this command stops waiting.",
         .examples = {{"Retire a node.", "kvstore node decommission n4 --wait 30m"}},
         .handler = with_client<change_member>()},
        {.words = "node recommission",
         .summary = "Cancel a decommission",
         .arguments = "NODE",
         .flags = {kWaitFlag},
         .description = "Keeps a node in the cluster, if its decommission has not finished.",
         .examples = {{"Keep a node after all.", "kvstore node recommission n4"}},
         .handler = with_client<change_member>()},
    };
}

Commands shard_commands() {
    return {
        {.words = "shard",
         .group = CommandGroup::kCluster,
         .summary = "List, split, merge or move shards",
         .description = "A shard is a range of keys that one Raft group replicates.",
         .tolerated_flags = {"from", "to", "automatic", "wait"}},
        {.words = "shard list",
         .summary = "List the shards",
         .description = "Lists each shard with its key range, leader and replicas. Nodes appear as "
                        "numbers, which `kvstore member list` shows with their names. The flag "
                        "--keyspace selects one keyspace; KVSTORE_KEYSPACE does not.",
         .examples = {{"List all shards.", "kvstore shard list"},
                      {"List those of one keyspace.", "kvstore shard list --keyspace default"}},
         .handler = with_client<list_shards>()},
        {.words = "shard split",
         .summary = "Split a shard at a key",
         .arguments = "KEY",
         .description = "Splits the shard that contains KEY, so that a shard begins at KEY. The "
                        "keyspace must have `--split auto`. This bound stays until you merge it.",
         .examples = {{"Split at the key m.", "kvstore shard split m --keyspace orders"}},
         .handler = with_client<split_shard>()},
        {.words = "shard merge",
         .summary = "Merge a shard with the one before it",
         .arguments = "[KEY]",
         .flags = {{"shard", "ID", "name the shard by its ID instead, as for a binary KEY"}},
         .description = "Merges the shard that begins at KEY with the one before it. Together they "
                        "may hold up to 256 MiB and 250,000 keys.",
         .examples = {{"Remove the bound at m.", "kvstore shard merge m --keyspace orders"},
                      {"Merge shard 18 with the one before it.", "kvstore shard merge --shard 18"}},
         .handler = with_client<merge_shards>()},
        {.words = "shard move",
         .summary = "Move a replica to another node",
         .arguments = "ID",
         .flags = {{"from", "NODE", "the node that has the replica now"},
                   {"to", "NODE", "the node that receives it"},
                   {"automatic", "", "let the cluster place this shard's replicas again"},
                   kWaitFlag},
         .description = "Moves one replica of a shard. It stays there until you use --automatic.",
         .examples = {{"Move a replica.", "kvstore shard move 2 --from n1 --to n4"},
                      {"Return to automatic placement.", "kvstore shard move 2 --automatic"}},
         .handler = with_client<move_shard>()},
        {.words = "move-leader",
         .group = CommandGroup::kCluster,
         .summary = "Choose the leader of a shard",
         .arguments = "[NODE]",
         .flags = {{"shard", "ID", "only this shard [all in which NODE is a voter]"},
                   {"automatic", "", "let the cluster choose the leader of --shard again"},
                   kWaitFlag},
         .description = "Makes NODE the preferred leader. It then leads whenever it is available.",
         .examples = {{"Make n2 the leader of shard 3.", "kvstore move-leader n2 --shard 3"},
                      {"Remove the preference.", "kvstore move-leader --shard 3 --automatic"}},
         .handler = with_client<run_move_leader>()},
    };
}

}  // namespace

Commands cluster_commands() {
    return concatenate({member_commands(), node_commands(), shard_commands(), upgrade_commands()});
}

}  // namespace kvstore::cli

// kvstore security and kvstore audit.
#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include <boost/json/parse.hpp>

#include "cli/admin/breakages.h"
#include "cli/admin/commands.h"
#include "cli/admin/response.h"
#include "cli/admin/wait_flag.h"
#include "cli/client/login.h"
#include "cli/client/security_calls.h"
#include "cli/terminal/output.h"
#include "cli/terminal/shown_text.h"
#include "cli/terminal/text_table.h"

namespace kvstore::cli {
namespace {

namespace json = boost::json;

struct NodeAnswer {
    std::string node;
    Result<json::object> answer;
};

// The node that was asked stands under the address by which it was reached.
std::vector<std::pair<std::string, std::optional<env::Address>>> nodes_of(
    const json::object& status) {
    std::vector<std::pair<std::string, std::optional<env::Address>>> nodes;
    for (const json::object* const node : items_of(status, "nodes")) {
        const auto address = env::Address::parse(bytes_of(*node, "http").value_or(""));
        const bool is_asked = bytes_of(*node, "name") == bytes_of(status, "node");
        if (is_asked || address.ok()) {
            nodes.emplace_back(shown_member(*node, "name"),
                               is_asked ? std::nullopt : std::optional(*address));
        }
    }
    return nodes;
}

JsonAnswer ask_node(ClientSession* session, std::optional<env::Address> node, std::string path) {
    const http::ClientRequest request{.target = std::move(path)};
    if (!node) {
        co_return co_await session->api.call_json(request);
    }
    // The owner's key is good on its own node alone, and is not sent elsewhere.
    if (session->arguments.has("data-dir")) {
        co_return Status(Code::kPermissionDenied,
                         "--data-dir queries only one node; log in to query all nodes");
    }
    ApiClient client = client_of_node(*session, *node);
    co_return co_await client.call_json(request);
}

// Errors: those of asking which nodes there are.
async::Task<Result<std::vector<NodeAnswer>>> ask_every_node(ClientSession* session,
                                                            std::string path) {
    KVSTORE_CO_TRY(const json::object status,
                   co_await call_admin_api(session, http::Method::kGet, "/v1/security"));
    std::vector<NodeAnswer> answers;
    for (const auto& [name, address] : nodes_of(status)) {
        auto answer = co_await ask_node(session, address, path);
        answers.insert(address ? answers.end() : answers.begin(),
                       {.node = name, .answer = std::move(answer)});
    }
    co_return answers;
}

// ---- security ----

std::string tls_text(const json::object& answer) {
    const json::object tls = object_of(answer, "tls");
    return "  certificates  " + std::to_string(number_of(tls, "certificates")) + " of " +
           std::to_string(items_of(tls, "nodes").size()) + " nodes\n  peers         TLS on " +
           std::to_string(number_of(tls, "tls_links")) + " of " +
           std::to_string(number_of(tls, "links")) + " links\n";
}

// Returns: the end of the line that shows the password, and a line about the authority.
std::string keep_login(ClientSession& session,
                       const json::object& enabled,
                       const json::object& members) {
    SavedContext context{.name = session.arguments.value("save-as").value_or(
                             session.api.options().endpoints.front().to_string()),
                         .endpoints = session.api.options().endpoints,
                         .user = bytes_of(enabled, "user").value_or(""),
                         .password = bytes_of(enabled, "password").value_or("")};
    for (const auto& [name, address] : nodes_of(members)) {
        if (address) {
            context.endpoints.push_back(*address);
        }
    }
    // The operator's own certificates need not name the endpoints.
    if (number_of(object_of(enabled, "tls"), "generation") > 0) {
        context.ca = bytes_of(object_of(enabled, "tls"), "ca").value_or("");
    }
    const std::string authority = "\n  authority     for --cacert of other clients: ";
    const std::string unsaved = context.ca.empty() ? "" : authority + "`kvstore cert ca` prints it";
    if (context.name == "none") {
        return "(shown once)" + unsaved;
    }
    const Result<std::string> backup = back_up_context(context.name);
    const Result<std::string> path = backup.ok() ? save_context(context) : backup;
    if (!path.ok()) {
        return "(shown once, and NOT saved: " + std::string(path.status().message()) + ")" +
               unsaved;
    }
    return "(shown once; saved as context \"" + context.name + "\" in " + *path + ")" +
           (backup->empty() ? "" : "\n  old context   had the same name; a copy is in " + *backup) +
           (context.ca.empty() ? "" : authority + context_ca_path(context.name));
}

CommandTask run_enable(ClientSession* session) {
    // Afterwards this needs a login.
    const auto members = co_await call_admin_api(session, http::Method::kGet, "/v1/security");
    const auto enabled =
        co_await call_admin_api(session, http::Method::kPost, "/v1/security/enable");
    if (!enabled.ok()) {
        const Status why = enabled.status();
        co_return why.code() == Code::kPermissionDenied
            ? why.with_context("security is already enabled")
            : why;
    }
    std::string text = "  rules         " + spread_text(*enabled) + "\n" + tls_text(*enabled);
    text += "  user          " + shown_member(*enabled, "user") + " / " +
            shown_member(*enabled, "password") + "  " +
            keep_login(*session, *enabled, members.ok() ? *members : json::object()) + "\n";
    text += "  clients       with and without TLS; anonymous clients keep their current access\n";
    text += "Next: give each client a user, then run `kvstore security status`.\n";
    co_return print_text_or_json(*session, *enabled, text);
}

std::string stage_text(const json::object& status) {
    const std::string stage = shown_member(status, "stage");
    if (status.contains("try_ends_at_ms")) {
        return stage + " until " + utc_text(number_of(status, "try_ends_at_ms")) +
               ", unless `kvstore security confirm` is run";
    }
    return stage + (stage == "open"      ? ": any client may do anything"
                    : stage == "enabled" ? ": anonymous clients may still read, write and operate"
                                         : ": every client must log in");
}

std::string stragglers_text(const std::vector<NodeAnswer>& answers) {
    TextTable table({"NODE", "ADDRESS", "PROTOCOL", "USER", "TLS", "LAST SEEN"});
    std::string text;
    std::size_t count = 0;
    for (const auto& [node, answer] : answers) {
        if (!answer.ok()) {
            text += "  " + node +
                    " could not be queried: " + std::string(answer.status().message()) + "\n";
            continue;
        }
        if (shown_member(*answer, "audit") != "ok") {
            text += "  " + node + " cannot write its audit log: " + shown_member(*answer, "audit") +
                    "\n";
        }
        for (const json::object* const client : items_of(*answer, "clients")) {
            table.add({node,
                       shown_member(*client, "address"),
                       shown_member(*client, "protocol"),
                       or_dash(shown_member(*client, "user")),
                       truth_of(*client, "tls") ? "yes" : "no",
                       utc_text(number_of(*client, "seen_at_ms"))});
            ++count;
        }
    }
    text +=
        (count == 0 ? "No client has connected without a login or without TLS.\n"
                    : "Clients that connected without a login or without TLS:\n" + table.text());
    return text +
           "Only requests count: an idle client may still be connected. Check `CLIENT LIST` on "
           "each node.\n";
}

// A node that has taken the context's login is of its cluster.
void keep_members(const ApiOptions& options, const json::object& status) {
    if (!options.has_context_login || shown_member(status, "stage") == "open") {
        return;
    }
    std::vector<env::Address> members;
    if (options.endpoints.size() == 1) {
        members = options.endpoints;  // of several, only one has answered
    }
    for (const auto& [name, address] : nodes_of(status)) {
        if (address) {
            members.push_back(*address);
        }
    }
    if (const Status saved = save_context_endpoints(options.context, members); !saved.ok()) {
        write_error("warning: cannot add the new members to the saved context: " +
                    std::string(saved.message()) + "\n");
    }
}

// Empty once every node has the newest rules and a certificate, and uses TLS with its peers.
std::string pending_security_step(const json::object& status) {
    if (shown_member(status, "stage") == "open") {
        return "security is not enabled; run `kvstore security enable`";
    }
    for (const json::object* const node : items_of(status, "nodes")) {
        if (!truth_of(*node, "has_newest_rules")) {
            return shown_member(*node, "name") + " does not have the newest rules";
        }
    }
    const json::object tls = object_of(status, "tls");
    const bool has_tls = number_of(tls, "certificates") == std::ssize(items_of(tls, "nodes")) &&
                         number_of(tls, "tls_links") == number_of(tls, "links");
    return has_tls ? "" : "a node is down or does not use TLS yet; `kvstore cert list` shows which";
}

PollTask poll_security_status(ClientSession* session) {
    KVSTORE_CO_TRY(const auto answers, co_await ask_every_node(session, "/v1/security"));
    if (answers.empty()) {
        co_return Status(Code::kUnavailable, "the node does not know any cluster members");
    }
    KVSTORE_CO_TRY(json::object status, answers.front().answer);
    keep_members(session->api.options(), status);
    const std::vector<const json::object*> nodes = items_of(status, "nodes");
    const auto current = std::ranges::count_if(
        nodes, [](const json::object* node) { return truth_of(*node, "has_newest_rules"); });
    std::string text = "  stage         " + stage_text(status) + "\n";
    if (shown_member(status, "stage") != "open") {
        text += "  rules         on " + std::to_string(current) + " of " +
                std::to_string(nodes.size()) + " nodes\n";
        text += tls_text(status) + stragglers_text(answers);
        text += breakages_text(status, "requiring logins");
    }
    json::array& clients = status["clients"].emplace_array();
    for (const auto& [node, answer] : answers) {
        for (const json::object* const client :
             answer.ok() ? items_of(*answer, "clients") : std::vector<const json::object*>()) {
            clients.emplace_back(*client).as_object()["node"] = node;
        }
    }
    co_return PollResult{.answer = status, .text = text, .pending = pending_security_step(status)};
}

PollTask try_stage_change(ClientSession* session) {
    const std::string verb(session->row.last_word());
    json::object body;
    if (const auto span = session->arguments.value("try")) {
        body["try"] = *span;
    }
    KVSTORE_CO_TRY(
        const json::object answer,
        co_await call_admin_api(session, http::Method::kPost, "/v1/security/" + verb, body));
    std::string text =
        (verb == "relax" ? "anonymous clients are accepted " : "logins are required ") +
        spread_text(answer) + "\n";
    if (answer.contains("try_ends_at_ms")) {
        text += "This will be reverted at " + utc_text(number_of(answer, "try_ends_at_ms")) +
                ", unless you run `kvstore security confirm`.\n";
    } else if (verb != "relax") {
        text +=
            "Remove --insecure from every node that has it: a node with that flag will refuse to "
            "restart.\n";
    } else {
        text += "A node that listens beyond loopback needs --insecure again at its next start.\n";
    }
    co_return PollResult{.answer = answer, .text = text + breakages_text(answer)};
}

async::Task<bool> is_cluster_open(ClientSession* session) {
    const auto status = co_await call_admin_api(session, http::Method::kGet, "/v1/security");
    co_return status.ok() && shown_member(*status, "stage") == "open";
}

constexpr PollOptions kStagePolling{.retried = Code::kConflict, .is_final = is_cluster_open};

// ---- audit ----

// `audit show --user NAME` is the older spelling of --filter-user, and scripts rely on it. It logs
// in only where it cannot be the filter.
bool is_user_flag_a_filter(const Arguments& arguments) {
    const bool needs_user = arguments.has("password-file") && !arguments.has("data-dir") &&
                            !has_login_besides_user_flag(arguments);
    return !arguments.has("filter-user") && !needs_user;
}

constexpr ClientTraits kAuditShowTraits{.timeout = kRulesTimeout,
                                        .owns_user_flag = is_user_flag_a_filter};

// Prints the lines as they are stored, with the node's name in front.
async::Task<Status> print_audit_of(ClientSession* session,
                                   std::string name,
                                   std::optional<env::Address> node) {
    const char* const filter = is_user_flag_a_filter(session->arguments) ? "user" : "filter-user";
    for (std::int64_t after = 0;;) {
        Target target("/v1/audit");
        target.add("after", std::to_string(after))
            .add("user", session->arguments.value(filter).value_or(""));
        KVSTORE_CO_TRY(const json::object page, co_await ask_node(session, node, target.text()));
        const json::value* const lines = page.if_contains("lines");
        for (const json::value& line :
             lines != nullptr && lines->is_array() ? lines->as_array() : json::array()) {
            boost::system::error_code error;
            const json::value event = json::parse(line.is_string() ? line.as_string() : "", error);
            json::object shown{{"node", name}, {"damaged", line}};
            if (event.is_object()) {
                shown.erase("damaged");
                shown.insert(event.as_object().begin(), event.as_object().end());
            }
            if (!write_output(json_line(shown))) {
                co_return Status();
            }
        }
        if (number_of(page, "next") <= std::exchange(after, number_of(page, "next"))) {
            co_return Status();
        }
    }
}

CommandTask run_audit_show(ClientSession* session) {
    KVSTORE_CO_TRY(const json::object status,
                   co_await call_admin_api(session, http::Method::kGet, "/v1/security"));
    ExitCode code = ExitCode::kOk;
    for (const auto& [name, address] : nodes_of(status)) {
        const Status shown = co_await print_audit_of(session, name, address);
        code = shown.ok() ? code : report_failure(*session, shown.with_context(name));
    }
    co_return code;
}

CommandTask run_audit_verify(ClientSession* session) {
    KVSTORE_CO_TRY(const auto answers, co_await ask_every_node(session, "/v1/audit/verify"));
    ExitCode code = ExitCode::kOk;
    for (const auto& [node, answer] : answers) {
        if (answer.ok()) {
            const std::int64_t lines = number_of(*answer, "lines");
            const json::object told{{"node", node}, {"lines", lines}};
            const std::string text = node + ": " + std::to_string(lines) + " lines, unchanged\n";
            print_text_or_json(*session, told, text);
        } else {
            code = std::max(code, report_failure(*session, answer.status().with_context(node)));
        }
    }
    co_return code;
}

CommandTask run_audit_keyspace(ClientSession* session) {
    const json::object body{{"level", session->word(1)}};
    const std::string path = "/v1/audit/keyspaces/" + http::percent_encode(session->word(0));
    return run_change(session, call_admin_api(session, http::Method::kPut, path, body), "set");
}

Commands audit_commands() {
    return {
        {.words = "audit",
         .group = CommandGroup::kSecurity,
         .summary = "Show, verify or configure the audit log",
         .flags = {kDataDirFlag},
         .description = "Each node of a secured cluster keeps its own audit log."},
        {.words = "audit show",
         .summary = "Print the audit logs of all nodes",
         .flags = {{"filter-user", "NAME", "only the events of this user"}},
         .description = "Prints the audit logs of all nodes as JSON lines. --user also filters, "
                        "unless you give --filter-user or --password-file needs it for the login.",
         .examples = {{"Show what one user did.", "kvstore audit show --filter-user alice"}},
         .handler = with_client<run_audit_show, kAuditShowTraits>()},
        {.words = "audit verify",
         .summary = "Check that the audit logs are unmodified",
         .description = "Checks the audit log of every node. Exits with 12 if one was modified.",
         .examples = {{"Check all nodes.", "kvstore audit verify"}},
         .handler = with_client<run_audit_verify, kPolicyTraits>()},
        {.words = "audit keyspace",
         .summary = "Choose which requests to a keyspace are logged",
         .arguments = "NAME off|writes|all",
         .description = "Logs only denied requests to the keyspace (off), also its writes, or also "
                        "its reads (all).",
         .examples = {{"Log every write to orders.", "kvstore audit keyspace orders writes"}},
         .handler = with_client<run_audit_keyspace, kPolicyTraits>()},
    };
}

}  // namespace

Commands security_commands() {
    const Commands commands{
        {.words = "security",
         .group = CommandGroup::kSecurity,
         .summary = "Turn on authentication and TLS, step by step",
         .flags = {kDataDirFlag},
         .description = "Secures a running cluster without downtime. Run `enable`, give each "
                        "client a login, check them with `status`, and then run `require`.",
         .tolerated_flags = {"save-as"}},
        {.words = "security enable",
         .summary = "Create the first user and the certificates",
         .flags = {{"save-as",
                    "NAME",
                    "name of the context that stores the login; none saves nothing [the first "
                    "endpoint]"}},
         .description = "Creates an administrator and a CA, and prints the password once. Clients "
                        "without a login or TLS keep working.",
         .examples = {{"Enable security.", "kvstore security enable --save-as production"}},
         .handler = with_client<run_enable, kPolicyTraits>()},
        {.words = "security status",
         .summary = "Show the stage, and clients without a login or TLS",
         .flags = {{"wait",
                    "TIME",
                    "wait until every node has the newest rules and uses TLS; exit with 4 after "
                    "this time"}},
         .description = "Shows the security stage, and lists the clients that `require` would "
                        "reject because they have no login or do not use TLS, and the feeds that "
                        "it would stop.",
         .examples = {{"Find clients that still need a login.", "kvstore security status"}},
         .handler = with_client<run_polling<poll_security_status>, kPolicyTraits>()},
        {.words = "security require",
         .summary = "Reject clients without a login or TLS",
         .flags = {{"try", "TIME", "revert after this time, unless `security confirm` is run"},
                   {"wait",
                    "TIME",
                    "retry while the cluster refuses the change; exit with 4 after this time"}},
         .description = "Requires every client to log in and to use TLS.",
         .examples = {{"Try it for ten minutes.", "kvstore security require --try 10m"}},
         .handler = with_client<run_polling<try_stage_change, kStagePolling>, kPolicyTraits>()},
        {.words = "security confirm",
         .summary = "Make `require --try` permanent",
         .description = "Keeps the requirement that `kvstore security require --try` started.",
         .examples = {{"Confirm once all clients work.", "kvstore security confirm"}},
         .handler = with_client<run_polling<try_stage_change, kStagePolling>, kPolicyTraits>()},
        {.words = "security relax",
         .summary = "Accept clients without a login or TLS again",
         .description = "Reverses `kvstore security require`. Users and certificates are kept.",
         .examples = {{"Relax on a node's machine, without a password.",
                       "kvstore security relax --data-dir /var/lib/kvstore"}},
         .handler = with_client<run_polling<try_stage_change, kStagePolling>, kPolicyTraits>()},
    };
    return concatenate({commands, audit_commands()});
}

}  // namespace kvstore::cli

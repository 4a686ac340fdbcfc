// kvstore erase: a prefix leaves the keyspace, its history, and the files of every node.
#include <algorithm>
#include <chrono>
#include <string>

#include <boost/json/serialize.hpp>

#include "cli/admin/backup_job.h"
#include "cli/admin/backup_text.h"
#include "cli/admin/breakages.h"
#include "cli/admin/commands.h"
#include "cli/admin/response.h"
#include "cli/client/security_calls.h"
#include "cli/offline/encryption_command.h"
#include "cli/terminal/output.h"
#include "cli/terminal/text_table.h"
#include "http/json.h"

namespace kvstore::cli {
namespace {

namespace json = boost::json;

// The only member is asked where it was reached.
Result<ApiClient> client_of_member(const ClientSession& session,
                                   const json::object& member,
                                   bool is_only_one) {
    if (is_only_one) {
        return ApiClient(session.env, session.api.options());
    }
    const Bytes text = bytes_of(object_of(member, "addresses"), "http").value_or("");
    KVSTORE_TRY(const env::Address address, env::Address::parse(text));
    return client_of_node(session, address);
}

// Adds the feeds and links that a node has found broken, unless `told` has them.
void add_breakages(const json::object& response, json::object& told) {
    json::value& known = told["breaks"];
    json::array& list = known.is_array() ? known.as_array() : known.emplace_array();
    for (const json::object* const broken : items_of(response, "breaks")) {
        if (std::ranges::count(list, json::value(*broken)) == 0) {
            list.push_back(*broken);
        }
    }
}

// Returns: whether its key was rotated too.
async::Task<Result<bool>> erase_on_node(ClientSession* session,
                                        const json::object* member,
                                        bool is_only_one,
                                        json::object* told) {
    json::object body{{"position", bytes_of(*told, "position").value_or("")}};
    if (session->arguments.has("keep-feeds")) {
        body["keep_feeds"] = true;
    }
    KVSTORE_CO_TRY(ApiClient node, client_of_member(*session, *member, is_only_one));
    const http::ClientRequest scrub{
        .method = http::Method::kPost, .target = "/v1/erase/files", .body = json::serialize(body)};
    KVSTORE_CO_TRY(const json::object scrubbed, co_await node.call_json(scrub));
    add_breakages(scrubbed, *told);
    const http::ClientRequest look{.target = "/v1/encryption"};
    KVSTORE_CO_TRY(const json::object encryption, co_await node.call_json(look));
    if (!truth_of(encryption, "encrypted")) {
        co_return false;
    }
    const Result<json::object> rotated = co_await rotate_node_key(&node);
    if (!rotated.ok() || truth_of(*rotated, "rotating")) {
        const Status why = rotated.ok()
                               ? Status(Code::kUnavailable, shown_member(*rotated, "trouble"))
                               : rotated.status();
        co_return why.with_context("its files were rewritten, but its key is not rotated");
    }
    co_return true;
}

// The keys are deleted by now, so no failure may say that nothing was changed.
ExitCode report_unfinished(const ClientSession& session, const Status& why) {
    if (why.code() != Code::kUnavailable) {
        return report_failure(session, why);
    }
    write_error("kvstore erase: " + why.to_string() + "\n");
    return client_exit_code(why);
}

// Prints a line for each node, and adds it to `told`.
CommandTask erase_on_nodes(ClientSession* session, json::object* told) {
    KVSTORE_CO_TRY(const json::object listed,
                   co_await call_admin_api(session, http::Method::kGet, "/v1/cluster/members"));
    std::vector<const json::object*> members = items_of(listed, "members");
    std::erase_if(members, [](const json::object* member) {
        return shown_member(*member, "state") == "removed" ||
               shown_member(*member, "state") == "expected";
    });
    json::array nodes;
    ExitCode code = ExitCode::kOk;
    for (const json::object* const member : members) {
        const std::string name = shown_member(*member, "name");
        const auto done = co_await erase_on_node(session, member, members.size() == 1, told);
        nodes.push_back(json::object{
            {"node", name}, {"erased", done.ok()}, {"key_rotated", done.ok() && *done}});
        if (!done.ok()) {
            code = std::max(code, report_unfinished(*session, done.status().with_context(name)));
        } else if (session->format != OutputFormat::kJson) {
            write_output("  files     rewritten on " + name +
                         (*done ? ", and its key rotated\n" : "\n"));
        }
    }
    (*told)["nodes"] = std::move(nodes);
    co_return code;
}

// Prints the job, and adds it to `told`.
async::Task<ExitCode> erase_in_backups(ClientSession* session, json::object* told) {
    const auto job = co_await run_job(session, std::string(kBackupPath) + "/rewrite");
    if (!job.ok()) {
        co_return report_unfinished(*session, job.status());
    }
    (*told)["rewrite"] = *job;
    if (session->format != OutputFormat::kJson) {
        json::object summary = *job;
        summary.erase("notes");
        write_output("  backups   " + job_text(summary));
    }
    co_return report_job(*session, *job);
}

// Each note of a rewrite names something that the store still holds.
std::string remains_in_backups(const json::object& told) {
    std::string text;
    for (const std::string& note : texts_of(object_of(told, "rewrite"), "notes")) {
        text += "            " + note + "\n";
    }
    return text;
}

std::string feeds_and_links_text(const json::object& told) {
    std::string text;
    if (const auto feeds = texts_of(told, "feeds"); !feeds.empty()) {
        text += "  feeds     " + joined(feeds, ", ") + " may have delivered the keys\n";
    }
    if (const auto links = texts_of(told, "links"); !links.empty()) {
        text +=
            "  links     " + joined(links, ", ") +
            " keep the keys' names for their --keep-deletes; erase them on the other sites too\n";
    }
    for (const json::object* const broken : items_of(told, "breaks")) {
        text += "  broken    " + shown_member(*broken, "kind") + " '" +
                shown_member(*broken, "name") + "' lost its unread changes; " +
                shown_member(*broken, "remedy") + "\n";
    }
    return text;
}

CommandTask erase_prefix(ClientSession* session, json::object body) {
    const std::string target = session->api.target("/v1/erase").text();
    KVSTORE_CO_TRY(json::object told,
                   co_await call_admin_api(session, http::Method::kPost, target, body));
    if (session->format != OutputFormat::kJson) {
        write_output("  deleted   " + std::to_string(number_of(told, "deleted")) +
                     " keys, and the history of their shards\n");
    }
    const Result<ExitCode> asked = co_await erase_on_nodes(session, &told);
    ExitCode code = asked.ok() ? *asked : report_unfinished(*session, asked.status());
    if (session->format != OutputFormat::kJson) {
        write_output(feeds_and_links_text(told));
    }
    if (truth_of(told, "has_backups") && session->arguments.has("backups")) {
        const ExitCode rewritten = co_await erase_in_backups(session, &told);
        code = std::max(code, rewritten);
    } else if (truth_of(told, "has_backups") && session->format != OutputFormat::kJson) {
        write_output(
            "  backups   still contain the keys, but a restore skips them; --backups removes "
            "them\n");
    } else if (session->arguments.has("backups")) {
        write_error("kvstore erase: the cluster has no repository, so no backup was rewritten\n");
    }
    print_text_or_json(
        *session,
        told,
        "  remains   a few key names and indexed values in the engines' file lists, until each "
        "node "
        "restarts\n"
        "            responses cached for request IDs in the last 5 minutes; erase again after "
        "that time\n"
        "            keys and values in the Redis slow log, until SLOWLOG RESET on each node\n"
        "            exports, saved files, copies of data directories, and disks of removed "
        "nodes\n" +
            remains_in_backups(told));
    if (code != ExitCode::kOk) {
        write_error("The erasure is not complete. Fix the cause, and run the command again.\n");
    }
    co_return code;
}

CommandTask run_erase(ClientSession* session) {
    const std::string prefix = session->arguments.value("prefix").value_or("");
    if (prefix.empty()) {
        co_return report_usage(*session, "--prefix is required, and must not be empty");
    }
    json::object body;
    http::put_bytes(body, "prefix", prefix);
    if (session->arguments.has("keep-feeds")) {
        body["keep_feeds"] = true;
    }
    const http::ClientRequest check{.method = http::Method::kPost,
                                    .target = session->api.target("/v1/erase/check").text(),
                                    .body = json::serialize(body)};
    co_return co_await run_with_impact(session, check, erase_prefix(session, body));
}

constexpr ClientTraits kEraseTraits{.timeout = std::chrono::hours(1)};

}  // namespace

Commands erase_commands() {
    return {{
        .words = "erase",
        .group = CommandGroup::kKeyspaces,
        .summary = "Permanently remove a prefix from data, history and files",
        .flags = {{"prefix", "TEXT", "erase the keys with this prefix (required)"},
                  {"backups", "", "also rewrite the backups without these keys"},
                  {"keep-feeds",
                   "",
                   "fail after the deletes if a feed or link has not read them or earlier changes"},
                  kImpactFlag},
        .description = "Deletes the keys, and removes them from the history and from the files of "
                       "every node. The shards that contain the prefix lose their entire history. "
                       "This cannot be undone. It names the feeds and links that this breaks.",
        .examples = {{"Erase one customer's data.",
                      "kvstore erase --prefix customer:42: --keyspace shop --backups"}},
        .handler = with_client<run_erase, kEraseTraits>(),
    }};
}

}  // namespace kvstore::cli

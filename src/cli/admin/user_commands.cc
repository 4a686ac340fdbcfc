// kvstore user, role and key.
#include <utility>

#include "cli/admin/breakages.h"
#include "cli/admin/commands.h"
#include "cli/admin/operation_command.h"
#include "cli/client/login.h"
#include "cli/client/security_calls.h"
#include "cli/terminal/output.h"
#include "cli/terminal/shown_text.h"
#include "cli/terminal/text_table.h"
#include "http/json.h"
#include "security/caller.h"

namespace kvstore::cli {
namespace {

namespace json = boost::json;

constexpr FlagSpec kRoleFlag{
    .name = "role",
    .value = "A,B",
    .help = "roles: reader, writer, operator, auditor, backup, admin, or your own"};
constexpr FlagSpec kPrefixFlag{
    .name = "prefix",
    .value = "TEXT",
    .help = "only for keys with this prefix; --keyspace likewise selects one keyspace"};
constexpr FlagSpec kExactKeyFlag{
    .name = "exact-key", .value = "KEY", .help = "only for this one key, in place of --prefix"};
constexpr FlagSpec kChannelFlag{
    .name = "channel",
    .value = "PATTERN",
    .help = "for publish and subscribe: only the Redis channels that match, such as 'news.*'"};
constexpr FlagSpec kPasswordStdinFlag{
    .name = "password-stdin",
    .value = "",
    .help = "read the password from stdin instead of generating one"};
constexpr FlagSpec kNoPasswordFlag{
    .name = "no-password", .value = "", .help = "allow logins with a client certificate only"};

constexpr FlagSpec kSpiffeFlag{
    .name = "spiffe",
    .value = "ID",
    .help = "the SPIFFE id that logs in as this user; no password is generated"};

json::array listed_words(std::string_view list) {
    json::array words;
    for (std::size_t at = 0; (at = list.find_first_not_of(", ", at)) != std::string_view::npos;) {
        const std::string_view word = list.substr(at, list.find_first_of(", ", at) - at);
        words.emplace_back(word);
        at += word.size();
    }
    return words;
}

// By the flags alone: KVSTORE_KEYSPACE does not narrow a right.
json::object scope_of(const Arguments& arguments) {
    json::object scope;
    for (const std::string_view name : {"keyspace", "prefix"}) {
        if (const auto value = arguments.value(name)) {
            http::put_bytes(scope, name, *value);
        }
    }
    return scope;
}

json::array assignments_of(const Arguments& arguments) {
    json::array assignments;
    for (const json::value& role : listed_words(arguments.value("role").value_or(""))) {
        assignments.emplace_back(scope_of(arguments)).as_object()["role"] = role;
    }
    return assignments;
}

// "writer in shop on cart:*; reader".
std::string permissions_text(const json::object& from, std::string_view name) {
    std::string text;
    for (const json::object* const each : items_of(from, name)) {
        text += (text.empty() ? "" : "; ") + shown_member(*each, "role") +
                joined(texts_of(*each, "verbs"), ",");
        text +=
            shown_member(*each, "keyspace") == "*" ? "" : " in " + shown_member(*each, "keyspace");
        text += shown_member(*each, "prefix").empty()
                    ? ""
                    : " on " + shown_member(*each, "prefix") +
                          (truth_of(*each, "exact") ? " (one key)" : "*");
        const std::string channel = shown_member(*each, "channel");
        text += channel.empty() ? "" : " on channels " + channel;
    }
    return text.empty() ? "-" : text;
}

CommandTask refuse_usage(ClientSession* session, std::string why) {
    co_return report_usage(*session, why);
}

// Such a grant is valid, since keys and keyspaces may come later, but it is more often a slip.
async::Task<void> warn_of_scope(ClientSession* session) {
    if (session->row.last_word() == "revoke") {
        co_return;
    }
    if (session->arguments.value("prefix").value_or("").ends_with('*')) {
        write_error("note: --prefix is not a pattern, so * matches only a literal *\n");
    }
    const std::string keyspace = session->arguments.value("keyspace").value_or("*");
    if (!keyspace.ends_with('*')) {
        const auto found = co_await call_admin_api(
            session, http::Method::kGet, "/v1/keyspaces/" + http::percent_encode(keyspace));
        if (found.status().code() == Code::kNotFound) {
            write_error("note: there is no keyspace '" + shown_text(keyspace) + "' yet\n");
        }
    }
}

// Or the next command would come with the old password.
void keep_password(const ClientSession& session,
                   const json::object& asked,
                   const json::object& answer) {
    const auto drawn = bytes_of(answer, "password");
    const auto password = drawn ? drawn : bytes_of(asked, "password");
    if (!password) {
        return;
    }
    const auto name =
        save_context_password(session.arguments, session.api.options(), session.word(0), *password);
    if (!name.ok()) {
        write_error("note: the context keeps the old password: " +
                    std::string(name.status().message()) + "\n");
    } else if (!name->empty()) {
        write_error("note: the saved context '" + *name + "' has the new password\n");
    }
}

JsonAnswer ask_with_notes(ClientSession* session,
                          http::Method method,
                          std::string path,
                          json::object body) {
    KVSTORE_CO_TRY(json::object answer,
                   co_await call_admin_api(session, method, std::move(path), body));
    co_await warn_of_scope(session);
    if (session->row.words == "user passwd") {
        keep_password(*session, body, answer);
    }
    if (truth_of(answer, "created")) {
        write_error(
            "note: there was no user '" + shown_text(session->word(0)) +
            "'; tokens with this subject are now refused, until `kvstore user remove`. So is "
            "an LDAP user with this value in its name attribute\n");
    }
    if (session->command == "user" && method == http::Method::kDelete) {
        write_error(
            "note: its certificates would log in a new user of this name; revoke them with "
            "`kvstore cert revoke`\n");
    }
    co_return answer;
}

// Runs `Change`, which ends the access of the user or key that the first argument names.
template <CommandTask (*Change)(ClientSession*)>
CommandTask end_access(ClientSession* session) {
    const std::string login = session->command == "user"
                                  ? session->word(0)
                                  : security::Credential::label_of_key(session->word(0));
    return run_with_impact(session, impact_request("remove-login", login), Change(session));
}

// Changes the user, role or key that the first argument names.
CommandTask change_named(ClientSession* session,
                         http::Method method,
                         json::object body,
                         std::string done) {
    // It may come from an unset variable, and would grant access to every key.
    if (session->arguments.value("prefix") == "") {
        return refuse_usage(session, "--prefix is empty; leave it out to mean every key");
    }
    std::string path = "/v1/security/" + std::string(session->command) + "s";
    if (method == http::Method::kPost) {
        body["name"] = session->word(0);
    } else {
        path += "/" + http::percent_encode(session->word(0));
    }
    return run_change(session,
                      ask_with_notes(session, method, std::move(path), std::move(body)),
                      std::move(done));
}

// ---- user ----

std::string whoami_text(const json::object& response) {
    const std::string user = shown_member(response, "user");
    return (user.empty() ? "(no name)" : user) + "\n";
}

CommandTask run_whoami(ClientSession* session) {
    return print_response(
        session, call_admin_api(session, http::Method::kGet, "/v1/security/whoami"), whoami_text);
}

std::string users_text(const json::object& response) {
    TextTable table({"USER", "STATE", "ROLES", "RIGHTS"});
    std::string spiffe_ids;
    for (const json::object* const user : items_of(response, "users")) {
        std::string rules;
        for (const json::object* const each : items_of(*user, "command_rules")) {
            rules += " (" + shown_member(*each, "commands") + ": " +
                     permissions_text(*each, "grants") + ")";
        }
        const std::string state = truth_of(*user, "disabled") ? "disabled" : "enabled";
        table.add({shown_member(*user, "name"),
                   truth_of(*user, "nopass") ? state + ",nopass" : state,
                   permissions_text(*user, "roles"),
                   rules.empty() ? permissions_text(*user, "grants") : "Redis only" + rules});
        if (const std::string id = shown_member(*user, "spiffe_id"); !id.empty()) {
            spiffe_ids += "  " + shown_member(*user, "name") + ": " + id + "\n";
        }
    }
    return table.text() + (spiffe_ids.empty() ? "" : "\nSPIFFE ids:\n" + spiffe_ids);
}

CommandTask set_password(ClientSession* session, bool is_new) {
    json::object body;
    body["password"] = !session->arguments.has("no-password");
    if (const auto id = session->arguments.value("spiffe")) {
        if (id->empty()) {
            return refuse_usage(session, "--spiffe is empty; give spiffe://TRUST-DOMAIN/PATH");
        }
        body["spiffe_id"] = *id;
        body["password"] = false;
    }
    if (session->arguments.has("password-stdin")) {
        const Result<std::string> password = read_secret("-");
        if (!password.ok()) {
            return refuse_usage(session, std::string(password.status().message()));
        }
        body["password"] = *password;
    }
    if (is_new) {
        body["roles"] = assignments_of(session->arguments);
        return change_named(session, http::Method::kPost, body, "added");
    }
    return change_named(session, http::Method::kPatch, body, "the old password is no longer valid");
}

CommandTask change_user(ClientSession* session) {
    const Arguments& arguments = session->arguments;
    const std::string_view verb = session->row.last_word();
    const bool names_roles = arguments.has("role") || !scope_of(arguments).empty();
    const bool changes_roles = verb == "grant" || verb == "revoke";
    if (names_roles && !changes_roles && verb != "add") {
        return refuse_usage(session,
                            "--role, --keyspace and --prefix apply only to add, grant and revoke");
    }
    if ((names_roles || changes_roles) && assignments_of(arguments).empty()) {
        return refuse_usage(session, "name a role with --role; `kvstore role list` shows them");
    }
    if (verb == "add" || verb == "passwd") {
        return set_password(session, verb == "add");
    }
    json::object body;
    if (verb == "remove") {
        return change_named(session, http::Method::kDelete, body, "removed");
    }
    if (changes_roles) {
        body[verb] = assignments_of(arguments);
        return change_named(
            session, http::Method::kPatch, body, verb == "grant" ? "granted" : "revoked");
    }
    if (verb == "spiffe") {
        if (session->word(1).empty()) {
            return refuse_usage(session,
                                "the id is empty; give spiffe://TRUST-DOMAIN/PATH or none");
        }
        body["spiffe_id"] = session->word(1) == "none" ? "" : session->word(1);
        return change_named(session, http::Method::kPatch, body, "changed");
    }
    body["disabled"] = verb == "disable";
    return change_named(
        session, http::Method::kPatch, body, verb == "disable" ? "no access" : "enabled");
}

Commands user_access_commands() {
    return {
        {.words = "user grant",
         .summary = "Give roles to a user",
         .arguments = "NAME",
         .flags = {kRoleFlag, kPrefixFlag},
         .description =
             "Adds roles. They apply to all keys, unless you give --keyspace or --prefix.",
         .examples = {{"Allow writes to one prefix.",
                       "kvstore user grant alice --role writer --keyspace shop --prefix cart:"}},
         .handler = with_client<change_user, kPolicyTraits>()},
        {.words = "user revoke",
         .summary = "Remove roles from a user",
         .arguments = "NAME",
         .flags = {kRoleFlag, kPrefixFlag},
         .description = "Removes roles. Give the same --keyspace and --prefix as for the grant.",
         .examples = {{"Remove a role.", "kvstore user revoke alice --role reader"}},
         .handler = with_client<change_user, kPolicyTraits>()},
        {.words = "user spiffe",
         .summary = "Set or remove a user's SPIFFE id",
         .arguments = "NAME ID",
         .description = "Lets the workload with this SPIFFE id log in as the user, on nodes with "
                        "security.mesh_identity. The ID `none` removes it.",
         .examples = {{"Name a Kubernetes service account.",
                       "kvstore user spiffe shop spiffe://cluster.local/ns/shop/sa/cart"}},
         .handler = with_client<change_user, kPolicyTraits>()},
        {.words = "user disable",
         .summary = "Block a user",
         .arguments = "NAME",
         .flags = {kImpactFlag},
         .description = "Rejects all requests of a user, but keeps the user's password and roles.",
         .examples = {{"Block a user.", "kvstore user disable alice"}},
         .handler = with_client<end_access<change_user>, kPolicyTraits>()},
        {.words = "user enable",
         .summary = "Unblock a user",
         .arguments = "NAME",
         .description = "Lets a disabled user log in again.",
         .examples = {{"Unblock a user.", "kvstore user enable alice"}},
         .handler = with_client<change_user, kPolicyTraits>()},
        {.words = "user remove",
         .aliases = {"delete"},
         .summary = "Delete a user",
         .arguments = "NAME",
         .flags = {kImpactFlag},
         .description =
             "Deletes a user. Revoke the user's certificates with `kvstore cert revoke`.",
         .examples = {{"Delete a user.", "kvstore user remove alice"}},
         .handler = with_client<end_access<change_user>, kPolicyTraits>()},
    };
}

// ---- role ----

std::string roles_text(const json::object& response) {
    TextTable table({"ROLE", "BUILT IN", "RIGHTS"});
    for (const json::object* const role : items_of(response, "roles")) {
        table.add({shown_member(*role, "name"),
                   truth_of(*role, "built_in") ? "yes" : "no",
                   permissions_text(*role, "grants")});
    }
    return table.text();
}

CommandTask change_role(ClientSession* session) {
    const std::string_view verb = session->row.last_word();
    json::object grant = scope_of(session->arguments);
    grant["verbs"] = listed_words(session->word(1));
    if (const auto key = session->arguments.value("exact-key")) {
        if (session->arguments.has("prefix")) {
            return refuse_usage(session, "give either --exact-key or --prefix");
        }
        http::put_bytes(grant, "prefix", *key);
        grant["exact"] = true;
    }
    if (const auto channel = session->arguments.value("channel")) {
        http::put_bytes(grant, "channel", *channel);
    }
    json::object body;
    body[verb].emplace_array().emplace_back(std::move(grant));
    return change_named(
        session, http::Method::kPatch, body, verb == "grant" ? "granted" : "revoked");
}

CommandTask remove_role(ClientSession* session) {
    if (!scope_of(session->arguments).empty()) {
        return refuse_usage(session, "--keyspace and --prefix apply only to grant and revoke");
    }
    return change_named(session, http::Method::kDelete, {}, "removed");
}

Commands role_commands() {
    return {
        {.words = "role",
         .group = CommandGroup::kSecurity,
         .summary = "List or change roles",
         .flags = {kDataDirFlag},
         .description = "A role is a named set of permissions for users and API keys.",
         .tolerated_flags = {"prefix"}},
        {.words = "role list",
         .summary = "List all roles",
         .description = "Lists the built-in roles and your own, with their permissions.",
         .examples = {{"List all roles.", "kvstore role list"}},
         .handler = with_operation<roles_text, kPolicyTraits>()},
        {.words = "role grant",
         .summary = "Add permissions to a role",
         .arguments = "NAME ACTIONS",
         .flags = {kPrefixFlag, kExactKeyFlag, kChannelFlag},
         .description =
             "Adds permissions to a role, and creates the role if necessary. ACTIONS is "
             "a comma-separated list: list, read, write and link apply to keys; observe, "
             "operate, secure, backup and audit apply to the cluster; publish and "
             "subscribe apply to Redis channels.",
         .examples = {{"Create a role for one prefix.",
                       "kvstore role grant carts read,write --keyspace shop --prefix cart:"},
                      {"Let it use some channels.",
                       "kvstore role grant carts publish,subscribe --channel 'cart.*'"}},
         .handler = with_client<change_role, kPolicyTraits>()},
        {.words = "role revoke",
         .summary = "Remove permissions from a role",
         .arguments = "NAME ACTIONS",
         .flags = {kPrefixFlag, kExactKeyFlag, kChannelFlag},
         .description = "Removes permissions. Give the same --keyspace, --prefix, --exact-key and "
                        "--channel as for the grant.",
         .examples = {{"Make a role read-only.",
                       "kvstore role revoke carts write --keyspace shop --prefix cart:"}},
         .handler = with_client<change_role, kPolicyTraits>()},
        {.words = "role remove",
         .aliases = {"delete"},
         .summary = "Delete a role",
         .arguments = "NAME",
         .description = "Deletes a role that you created.",
         .examples = {{"Delete a role.", "kvstore role remove carts"}},
         .handler = with_client<remove_role, kPolicyTraits>()},
    };
}

// ---- key ----

std::string api_keys_text(const json::object& response) {
    TextTable table({"KEY", "EXPIRES", "ROLES"});
    for (const json::object* const key : items_of(response, "keys")) {
        const std::int64_t expiry = number_of(*key, "expires_at_ms");
        table.add({shown_member(*key, "name"),
                   expiry != 0 ? utc_text(expiry) : "never",
                   permissions_text(*key, "roles")});
    }
    return table.text();
}

CommandTask create_api_key(ClientSession* session) {
    json::object body;
    body["roles"] = assignments_of(session->arguments);
    if (const auto span = session->arguments.value("expires")) {
        body["expires"] = *span;
    }
    return change_named(session, http::Method::kPost, body, "created");
}

CommandTask revoke_api_key(ClientSession* session) {
    return change_named(session, http::Method::kDelete, {}, "no access");
}

Commands api_key_commands() {
    return {
        {.words = "key",
         .aliases = {"api-key"},
         .group = CommandGroup::kSecurity,
         .summary = "List, create or revoke API keys",
         .flags = {kDataDirFlag},
         .description = "An API key lets a program log in without a user name and password.",
         .tolerated_flags = {"role", "prefix", "expires"}},
        {.words = "key list",
         .summary = "List all API keys",
         .description =
             "Lists the name, expiry time and roles of each API key, but not its secret.",
         .examples = {{"List all API keys.", "kvstore api-key list"}},
         .handler = with_operation<api_keys_text, kPolicyTraits>()},
        {.words = "key create",
         .summary = "Create an API key",
         .arguments = "NAME",
         .flags = {kRoleFlag, kPrefixFlag, {"expires", "TIME", "time until it expires [never]"}},
         .description = "Creates an API key with the roles of --role, and prints it once.",
         .examples = {{"Create a read-only key for 90 days.",
                       "kvstore api-key create reports --role reader --expires 90d"}},
         .handler = with_client<create_api_key, kPolicyTraits>()},
        {.words = "key revoke",
         .summary = "Revoke an API key",
         .arguments = "NAME",
         .flags = {kImpactFlag},
         .description = "Deletes an API key. Requests that use it are rejected from then on.",
         .examples = {{"Revoke a key.", "kvstore api-key revoke reports"}},
         .handler = with_client<end_access<revoke_api_key>, kPolicyTraits>()},
    };
}

}  // namespace

Commands user_commands() {
    const Commands commands{
        {.words = "user",
         .group = CommandGroup::kSecurity,
         .summary = "Manage users and their roles",
         .flags = {kDataDirFlag},
         .description = "The same users apply to the Redis, gRPC and HTTP protocols.",
         .tolerated_flags = {"role", "prefix", "password-stdin", "no-password"}},
        {.words = "user list",
         .summary = "List all users",
         .description = "Lists each user with its state, roles and permissions.",
         .examples = {{"List all users.", "kvstore user list"}},
         .handler = with_operation<users_text, kPolicyTraits>()},
        {.words = "user whoami",
         .summary = "Show who you are logged in as",
         .description = "Prints the name under which the server knows this client.",
         .examples = {{"Test a password.", "kvstore user whoami --user alice"}},
         .handler = with_client<run_whoami, kPolicyTraits>()},
        {.words = "user add",
         .summary = "Create a user",
         .arguments = "NAME",
         .flags = {kRoleFlag, kPrefixFlag, kPasswordStdinFlag, kNoPasswordFlag, kSpiffeFlag},
         .description = "Creates a user, and prints the generated password once. Its roles apply "
                        "to all keys, unless you give --keyspace or --prefix.",
         .examples = {{"Create a user who can read one keyspace.",
                       "kvstore user add alice --role reader --keyspace shop"}},
         .handler = with_client<change_user, kPolicyTraits>()},
        {.words = "user passwd",
         .summary = "Change a user's password",
         .arguments = "NAME",
         .flags = {kPasswordStdinFlag, kNoPasswordFlag},
         .description = "Replaces a user's password, and prints the generated one once.",
         .examples = {{"Set a password from a file.",
                       "kvstore user passwd alice --password-stdin < password.txt"}},
         .handler = with_client<change_user, kPolicyTraits>()},
    };
    return concatenate({commands, user_access_commands(), role_commands(), api_key_commands()});
}

}  // namespace kvstore::cli

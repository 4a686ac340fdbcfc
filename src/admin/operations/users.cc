// Users, roles and API keys. A member that is not known is refused, since a misspelt `prefix`
// would grant every key.
#include <algorithm>
#include <optional>

#include "admin/internal/families.h"
#include "admin/operations/impact.h"
#include "crypto/digest.h"
#include "http/spelling.h"
#include "security/secrets.h"

namespace kvstore::admin {
namespace {

using security::Assignment;
using security::Grant;
using security::Policy;

// ---- bodies ----

Result<security::Scope> read_scope(const json::object& from) {
    KVSTORE_TRY(const auto keyspace, http::bytes_member(from, "keyspace"));
    KVSTORE_TRY(const auto prefix, http::bytes_member(from, "prefix"));
    return security::Scope{.keyspace = keyspace.value_or(Bytes(security::kEveryKeyspace)),
                           .prefix = prefix.value_or("")};
}

Result<Assignment> read_assignment(const json::object& from) {
    KVSTORE_TRY_OK(http::check_only_members(from, {"role", "keyspace", "prefix", "prefix_base64"}));
    KVSTORE_TRY(const auto role, http::bytes_member(from, "role"));
    if (!role) {
        return bad_request("'role' is missing");
    }
    KVSTORE_TRY(const security::Scope scope, read_scope(from));
    return Assignment{.role = *role, .scope = scope};
}

Result<Grant> read_grant_item(const json::object& from) {
    KVSTORE_TRY_OK(http::check_only_members(
        from,
        {"verbs", "keyspace", "prefix", "prefix_base64", "exact", "channel", "channel_base64"}));
    KVSTORE_TRY(const json::array* const verbs,
                http::array_member(from, "verbs", security::kGrantsMax));
    Grant grant;
    KVSTORE_TRY(grant.scope, read_scope(from));
    if (const json::value* const exact = from.if_contains("exact")) {
        if (!exact->is_bool()) {
            return bad_request("'exact' must be true or false");
        }
        grant.scope.is_exact = exact->as_bool();
    }
    for (const json::value& name : *verbs) {
        const auto verb = name.is_string() ? security::parse_verb(name.as_string()) : std::nullopt;
        if (!verb) {
            return bad_request(json::serialize(name).substr(0, 64) +
                               " is not a valid action; expected list, read, write, observe, "
                               "operate, secure, backup, audit, publish, subscribe or link");
        }
        grant.verbs |= security::verbs_of(*verb);
    }
    KVSTORE_TRY(const auto channel, http::bytes_member(from, "channel"));
    const bool is_on_channels = (grant.verbs & security::kChannelVerbs) != 0;
    if (channel && !is_on_channels) {
        return bad_request("only publish and subscribe accept a channel");
    }
    grant.channel = is_on_channels ? channel.value_or(Bytes(security::kEveryChannel)) : Bytes();
    return grant;
}

std::vector<Grant>::iterator find_same_target(std::vector<Grant>& grants, const Grant& like) {
    return std::ranges::find_if(grants, [&like](const Grant& grant) {
        return grant.scope == like.scope && grant.channel == like.channel;
    });
}

// An array of objects, or nothing.
template <typename Item>
Result<std::vector<Item>> read_list(const json::object& body,
                                    std::string_view name,
                                    Result<Item> (*read)(const json::object&)) {
    std::vector<Item> items;
    const json::value* const list = body.if_contains(name);
    if (list == nullptr) {
        return items;
    }
    if (!list->is_array() || !std::ranges::all_of(list->as_array(), &json::value::is_object)) {
        return bad_request("'" + std::string(name) + "' must be an array of objects");
    }
    for (const json::value& each : list->as_array()) {
        KVSTORE_TRY(items.emplace_back(), read(each.as_object()));
    }
    return items;
}

json::object scope_body(const security::Scope& scope) {
    json::object body;
    body["keyspace"] = scope.keyspace;
    http::put_bytes(body, "prefix", scope.prefix);
    if (scope.is_exact) {
        body["exact"] = true;
    }
    return body;
}

json::array assignments_body(const std::vector<Assignment>& assignments) {
    json::array list;
    for (const Assignment& each : assignments) {
        list.emplace_back(scope_body(each.scope)).as_object()["role"] = each.role;
    }
    return list;
}

json::array grants_body(const std::vector<Grant>& grants) {
    json::array list;
    for (const Grant& grant : grants) {
        json::object& item = list.emplace_back(scope_body(grant.scope)).as_object();
        if (!grant.channel.empty()) {
            http::put_bytes(item, "channel", grant.channel);
        }
        json::array& verbs = item["verbs"].emplace_array();
        for (const std::string_view name : security::kVerbNames) {
            if ((grant.verbs & security::verbs_of(*security::parse_verb(name))) != 0) {
                verbs.emplace_back(name);
            }
        }
    }
    return list;
}

json::array command_rules_body(const security::User& user) {
    json::array list;
    for (const security::Selector& selector : user.selectors) {
        if (user.has_command_rules) {
            list.push_back(
                json::object{{"commands", selector.command_rules},
                             {"grants", grants_body(selector.pattern_grants(selector.commands))}});
        }
    }
    return list;
}

// ---- changes ----

Status no_such(std::string_view kind, const std::string& name) {
    return {Code::kNotFound, "there is no " + std::string(kind) + " '" + name + "'"};
}

template <typename T>
Status add_named(Policy::Named<T>& to,
                 std::string_view kind,
                 const std::string& name,
                 const T& entry) {
    return to.emplace(name, entry).second
               ? Status()
               : Status(Code::kAlreadyExists,
                        "there is a " + std::string(kind) + " '" + name + "' already");
}

json::object breakages_without(const Call& call, std::string login) {
    return known_breakages(call,
                           {.kind = feeds::Action::Kind::kRemoveLogin, .login = std::move(login)});
}

template <typename T>
Reply remove_named(Call* call,
                   std::string kind,
                   Policy::Named<T> Policy::* entries,
                   Status (*check_may_go)(const Policy&, const std::string&) = nullptr) {
    const Bytes name = call->fields().text("name");
    const auto edit = [&](Policy& policy) -> Status {
        KVSTORE_TRY_OK(check_may_go != nullptr ? check_may_go(policy, name) : Status());
        return (policy.*entries).erase(name) > 0 ? Status() : no_such(kind, name);
    };
    const json::object breaks =
        kind == "role"
            ? json::object()
            : breakages_without(*call,
                                kind == "key" ? security::Credential::label_of_key(name) : name);
    co_return co_await change_rules(call, kind + " remove " + name, edit, breaks);
}

template <typename T>
Status check_none_holds(const Policy::Named<T>& holders,
                        const std::string& kind,
                        const std::string& role) {
    const auto holder = std::ranges::find_if(holders, [&role](const auto& entry) {
        return std::ranges::count(entry.second.roles, role, &Assignment::role) > 0;
    });
    if (holder == holders.end()) {
        return {};
    }
    return bad_request("the " + kind + " '" + holder->first + "' has the role '" + role +
                       "'; revoke it first with `kvstore " + kind + " revoke`");
}

Status check_role_may_go(const Policy& policy, const std::string& role) {
    if (security::built_in_roles().contains(role)) {
        return bad_request("the role '" + role + "' is built in and cannot be removed");
    }
    KVSTORE_TRY_OK(check_none_holds(policy.users, "user", role));
    return check_none_holds(policy.keys, "key", role);
}

// A string is the password. True generates one and puts it into `answer`. False means none.
async::Task<Result<std::vector<crypto::PasswordHash>>> read_passwords(Call* call,
                                                                      json::value asked,
                                                                      json::object* answer) {
    std::vector<crypto::PasswordHash> hashes;
    if (asked.is_bool() && asked.as_bool()) {
        asked = (*answer)["password"] = security::draw_password(call->env().entropy);
    }
    if (asked.is_string()) {
        KVSTORE_CO_TRY(crypto::PasswordHash hash,
                       co_await security_of(*call).hash_password(Bytes(asked.as_string())));
        hashes.push_back(std::move(hash));
    } else if (!asked.is_bool()) {
        co_return bad_request(
            "'password' must be a string, true to generate one, or false for none");
    }
    co_return hashes;
}

// For the audit log.
std::string roles_text(const std::vector<Assignment>& assignments) {
    std::string text;
    for (const Assignment& each : assignments) {
        text += " " + each.role + "(" + each.scope.keyspace + " " + each.scope.prefix + "*)";
    }
    return text;
}

struct UserChange {
    std::optional<bool> is_disabled;
    std::optional<std::vector<crypto::PasswordHash>> passwords;
    std::vector<Assignment> granted;
    std::vector<Assignment> revoked;
    std::optional<std::string> spiffe_id;

    static Result<UserChange> read(const Fields& fields) {
        UserChange change;
        KVSTORE_TRY(change.granted, read_list(fields.json(), "grant", read_assignment));
        KVSTORE_TRY(change.revoked, read_list(fields.json(), "revoke", read_assignment));
        KVSTORE_TRY(change.spiffe_id, http::bytes_member(fields.json(), "spiffe_id"));
        if (fields.has("disabled")) {
            change.is_disabled = fields.is_true("disabled");
        }
        return change;
    }

    [[nodiscard]] std::string text() const {
        std::string told = !is_disabled ? "" : *is_disabled ? " disable" : " enable";
        told += passwords ? " password" : "";
        told += spiffe_id ? " spiffe '" + *spiffe_id + "'" : "";
        told += granted.empty() ? "" : " grant" + roles_text(granted);
        return told + (revoked.empty() ? "" : " revoke" + roles_text(revoked));
    }

    Status apply(security::User& user) const {
        user.is_disabled = is_disabled.value_or(user.is_disabled);
        user.passwords = passwords.value_or(user.passwords);
        user.spiffe_id = spiffe_id.value_or(user.spiffe_id);
        user.takes_any_password = user.takes_any_password && !passwords;
        for (const Assignment& each : revoked) {
            if (std::erase(user.roles, each) == 0) {
                return {Code::kNotFound,
                        "the user has no role" + roles_text({each}) +
                            "; `kvstore user list` shows its roles"};
            }
        }
        for (const Assignment& each : granted) {
            if (std::ranges::count(user.roles, each) == 0) {
                user.roles.push_back(each);
            }
        }
        return {};
    }
};

// ---- users ----

Reply list_users(Call* call) {
    KVSTORE_CO_TRY(const auto policy, co_await security_of(*call).policy());
    json::object body;
    json::array& list = body["users"].emplace_array();
    for (const auto& [name, user] : policy->users) {
        list.push_back(json::object{{"name", name},
                                    {"disabled", user.is_disabled},
                                    {"passwords", user.passwords.size()},
                                    {"nopass", user.takes_any_password},
                                    {"spiffe_id", user.spiffe_id},
                                    {"roles", assignments_body(user.roles)},
                                    {"grants", grants_body(policy->grants_of(user))},
                                    {"command_rules", command_rules_body(user)}});
    }
    co_return body;
}

Reply add_user(Call* call) {
    const json::object& body = call->fields().json();
    const Bytes name = call->fields().text("name");
    KVSTORE_CO_TRY(UserChange change, UserChange::read(call->fields()));
    KVSTORE_CO_TRY(change.granted, read_list(body, "roles", read_assignment));
    json::object answer;
    answer["user"] = name;
    const bool needs_password = change.spiffe_id.value_or("").empty();
    const json::value asked =
        body.contains("password") ? body.at("password") : json::value(needs_password);
    KVSTORE_CO_TRY(change.passwords, co_await read_passwords(call, asked, &answer));
    security::User user;
    KVSTORE_CO_TRY_OK(change.apply(user));
    const auto edit = [&](Policy& policy) {
        return add_named(policy.users, "user", name, user);
    };
    co_return co_await change_rules(call, "user add " + name + change.text(), edit, answer);
}

Reply change_user(Call* call) {
    const Bytes name = call->fields().text("name");
    const json::object& body = call->fields().json();
    KVSTORE_CO_TRY(UserChange change, UserChange::read(call->fields()));
    json::object answer =
        change.is_disabled == true ? breakages_without(*call, name) : json::object();
    answer["user"] = name;
    if (body.contains("password")) {
        KVSTORE_CO_TRY(change.passwords,
                       co_await read_passwords(call, body.at("password"), &answer));
    }
    // The subject of a token, or an LDAP account, has no user until it is disabled.
    const bool may_create = call->services().node.has_outside_users && change.is_disabled == true &&
                            body.size() == 2;  // with `name`
    bool is_created = false;
    const auto edit = [&](Policy& policy) {
        is_created = may_create && policy.users.try_emplace(name).second;
        const auto user = policy.users.find(name);
        return user != policy.users.end() ? change.apply(user->second) : no_such("user", name);
    };
    KVSTORE_CO_TRY(
        answer, co_await change_rules(call, "user change " + name + change.text(), edit, answer));
    if (is_created) {
        answer["created"] = true;
    }
    co_return answer;
}

Reply remove_user(Call* call) {
    return remove_named(call, "user", &Policy::users);
}

// ---- roles ----

Reply list_roles(Call* call) {
    KVSTORE_CO_TRY(const auto policy, co_await security_of(*call).policy());
    json::object body;
    json::array& list = body["roles"].emplace_array();
    for (const auto* const roles : {&security::built_in_roles(), &policy->roles}) {
        for (const auto& [name, grants] : *roles) {
            list.push_back(json::object{{"name", name},
                                        {"built_in", roles != &policy->roles},
                                        {"grants", grants_body(grants)}});
        }
    }
    co_return body;
}

// Sets all grants, or adds and removes some. Either creates the role if it does not exist.
template <bool Replaces>
Reply set_role(Call* call) {
    const Bytes name = call->fields().text("name");
    json::object body = call->fields().json();
    body.erase("name");
    KVSTORE_CO_TRY(const auto granted,
                   read_list(body, Replaces ? "grants" : "grant", read_grant_item));
    KVSTORE_CO_TRY(const auto revoked, read_list(body, "revoke", read_grant_item));
    const auto edit = [&](Policy& policy) -> Status {
        std::vector<Grant>& grants = policy.roles[name];
        grants.resize(Replaces ? 0 : grants.size());
        for (const Grant& each : revoked) {
            const auto held = find_same_target(grants, each);
            if (held == grants.end() || (held->verbs & each.verbs) != each.verbs) {
                return {Code::kNotFound,
                        "the role has no such grant; `kvstore role list` shows its grants"};
            }
            held->verbs &= ~each.verbs;
        }
        for (const Grant& each : granted) {
            const auto held = find_same_target(grants, each);
            (held != grants.end() ? *held : grants.emplace_back(each)).verbs |= each.verbs;
        }
        std::erase_if(grants, [](const Grant& grant) { return grant.verbs == 0; });
        return {};
    };
    co_return co_await change_rules(
        call, "role change " + name + " " + json::serialize(body), edit, json::object());
}

Reply remove_role(Call* call) {
    return remove_named(call, "role", &Policy::roles, check_role_may_go);
}

// ---- API keys ----

Reply list_api_keys(Call* call) {
    KVSTORE_CO_TRY(const auto policy, co_await security_of(*call).policy());
    json::object body;
    json::array& list = body["keys"].emplace_array();
    for (const auto& [name, key] : policy->keys) {
        list.push_back(json::object{{"name", name},
                                    {"expires_at_ms", key.expires_at_ms},
                                    {"roles", assignments_body(key.roles)}});
    }
    co_return body;
}

Reply create_api_key(Call* call) {
    const json::object& body = call->fields().json();
    const Bytes name = call->fields().text("name");
    const std::uint64_t span_ms = call->fields().duration_ms("expires");
    const std::string text = security::draw_api_key(call->env().entropy);
    security::ApiKey key{
        .digest = crypto::sha256(text),
        .expires_at_ms = span_ms != 0 ? to_unix_ms(call->env().clock.wall_now()) + span_ms : 0,
        .roles = {}};
    KVSTORE_CO_TRY(key.roles, read_list(body, "roles", read_assignment));
    if (key.roles.empty()) {
        co_return bad_request("a key needs a role, which cannot be added later");
    }
    const auto edit = [&](Policy& policy) {
        return add_named(policy.keys, "key", name, key);
    };
    const json::object answer{{"name", name}, {"key", text}, {"expires_at_ms", key.expires_at_ms}};
    co_return co_await change_rules(
        call, "key create " + name + roles_text(key.roles), edit, answer);
}

Reply revoke_api_key(Call* call) {
    return remove_named(call, "key", &Policy::keys);
}

}  // namespace

std::vector<Operation> user_operations() {
    constexpr Field kUser{"name", kText, "the user", kPath};
    constexpr Field kRole{"name", kText, "the role", kPath};
    constexpr Field kPassword{"password", kJson, "a string; true generates one, false sets none"};
    constexpr Field kDisabled{"disabled", kBool, "refuse the user's logins"};
    constexpr Field kSpiffeId{"spiffe_id", kJson, "the SPIFFE id that names the user; empty: none"};
    constexpr Field kRoles{"roles", kJson, "objects with `role`, `keyspace` and `prefix`"};
    // clang-format off
    return {
        {.name = "listUsers", .permission = kAudit, .handler = list_users,
         .route = "GET /v1/security/users", .command = "user list", .help = "List the users",
         .audits_details = true, .http = kLenient},
        {.name = "addUser", .permission = kSecure, .handler = add_user,
         .route = "POST /v1/security/users", .command = "user add", .help = "Add a user",
         .fields = {required({"name", kText, "the user"}), kPassword, kRoles, kDisabled, kSpiffeId},
         .audits_details = true},
        {.name = "changeUser", .permission = kSecure, .handler = change_user,
         .route = "PATCH /v1/security/users/{name}", .help = "Change a user",
         .fields = {kUser, kDisabled, kPassword, kSpiffeId, {"grant", kJson, "roles to add"},
                    {"revoke", kJson, "roles to remove"}}, .audits_details = true},
        {.name = "removeUser", .permission = kSecure, .handler = remove_user,
         .route = "DELETE /v1/security/users/{name}", .command = "user remove",
         .help = "Remove a user", .fields = {kUser}, .audits_details = true, .http = kLenient},
        {.name = "listRoles", .permission = kAudit, .handler = list_roles,
         .route = "GET /v1/security/roles", .command = "role list", .help = "List the roles",
         .audits_details = true, .http = kLenient},
        {.name = "setRole", .permission = kSecure, .handler = set_role<true>,
         .route = "PUT /v1/security/roles/{name}", .help = "Replace all grants of a role",
         .fields = {kRole, {"grants", kJson, "objects with `verbs`, and `keyspace`, `prefix` and `exact`, or `channel`"}},
         .audits_details = true},
        {.name = "changeRole", .permission = kSecure, .handler = set_role<false>,
         .route = "PATCH /v1/security/roles/{name}", .help = "Add or remove grants of a role",
         .fields = {kRole, {"grant", kJson, "grants to add"},
                    {"revoke", kJson, "grants to remove"}}, .audits_details = true},
        {.name = "removeRole", .permission = kSecure, .handler = remove_role,
         .route = "DELETE /v1/security/roles/{name}", .command = "role remove",
         .help = "Remove a role", .fields = {kRole}, .audits_details = true, .http = kLenient},
        {.name = "listApiKeys", .permission = kAudit, .handler = list_api_keys,
         .route = "GET /v1/security/keys", .command = "key list", .help = "List the API keys",
         .audits_details = true, .http = kLenient},
        {.name = "createApiKey", .permission = kSecure, .handler = create_api_key,
         .route = "POST /v1/security/keys", .command = "key create", .help = "Create an API key",
         .fields = {required({"name", kText, "its name"}), required(kRoles),
                    span_field("expires", "how long it is valid")}, .audits_details = true},
        {.name = "revokeApiKey", .permission = kSecure, .handler = revoke_api_key,
         .route = "DELETE /v1/security/keys/{name}", .command = "key revoke",
         .help = "Revoke an API key", .fields = {{"name", kText, "its name", kPath}},
         .audits_details = true, .http = kLenient},
    };
    // clang-format on
}

}  // namespace kvstore::admin

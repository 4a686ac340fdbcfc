// The Auth service, on kvstore's own users and roles.
#include <algorithm>
#include <string>
#include <utility>

#include "admin/security_service.h"
#include "frontend/etcd/internal/methods.h"
#include "security/login_tokens.h"

namespace kvstore::etcd {
namespace {

using security::Grant;
using security::Policy;
using PolicyHandle = std::shared_ptr<const Policy>;

constexpr security::Verbs kReadVerbs = security::verbs_of(Verb::kList, Verb::kRead);
constexpr security::Verbs kWriteVerbs = security::verbs_of(Verb::kWrite);

std::string own_role(const std::string& role) {
    return role == "root" ? "admin" : role;
}

std::string etcd_role(const std::string& role) {
    return role == "admin" ? "root" : role;
}

// A script for etcd may mean a role of its own by such a name, with far fewer permissions.
Status check_not_built_in(const std::string& role) {
    return security::built_in_roles().contains(role)
               ? Status(Code::kConflict,
                        "'" + role +
                            "' is a built-in role of kvstore; choose another name, or "
                            "assign it with `kvstore user grant`")
               : Status();
}

admin::SecurityService rules_of(const Call& call) {
    // A change that takes permissions away may have to wait for a silent node.
    kv::CallContext context = call.context();
    context.deadline = call.exchange().deadline();
    return {call.access(), &call.shared().admin, std::move(context)};
}

Done change_rules(Call* call,
                  std::string action,
                  access::RulesEdit edit,
                  pb::ResponseHeader* header) {
    admin::SecurityService rules = rules_of(*call);
    const auto spread = co_await rules.change(std::move(action), std::move(edit));
    call->put_header(*header);
    co_return spread.status();
}

async::Task<Result<PolicyHandle>> read_rules(Call* call, pb::ResponseHeader* header) {
    admin::SecurityService rules = rules_of(*call);
    call->put_header(*header);
    co_return co_await rules.policy();
}

Status no_such_user() {
    return failed_precondition("user name not found");
}

Status no_such_role() {
    return failed_precondition("role name not found");
}

template <typename Edit>
access::RulesEdit edit_user(const std::string& name, const Edit& edit) {
    return [&name, edit](Policy& policy) {
        const auto user = policy.users.find(name);
        return user != policy.users.end() ? edit(policy, user->second) : no_such_user();
    };
}

template <typename Edit>
access::RulesEdit edit_role(const std::string& name, Edit edit) {
    return [&name, edit](Policy& policy) -> Status {
        KVSTORE_TRY_OK(check_not_built_in(name));
        if (name == "root") {
            return invalid("invalid auth management");
        }
        const auto role = policy.roles.find(name);
        return role != policy.roles.end() ? edit(policy, role->second) : no_such_role();
    };
}

async::Task<Result<crypto::PasswordHash>> hash_password(Call* call,
                                                        Bytes password,
                                                        const std::string* hashed) {
    if (!hashed->empty()) {
        co_return Status(Code::kInvalidArgument,
                         "kvstore cannot use etcd's password hashes; send the password");
    }
    admin::SecurityService rules = rules_of(*call);
    co_return co_await rules.hash_password(std::move(password));
}

// A permission is never widened to the prefix that contains it.
Result<security::Scope> scope_of(const Call& call, const Bytes& key, const Bytes& end) {
    const std::string& keyspace = call.keyspace()->info().name;
    if (key.empty() && end.empty()) {
        return invalid("invalid auth management");
    }
    if (is_one_key(range_of(key, end))) {
        return security::Scope{.keyspace = keyspace, .prefix = key, .is_exact = true};
    }
    const std::optional<Bytes> prefix = prefix_of(key, end);
    if (!prefix) {
        return Status(Code::kInvalidArgument,
                      "kvstore grants permissions only on prefixes and single keys; use --prefix, "
                      "or send the end of the prefix as range_end");
    }
    return security::Scope{.keyspace = keyspace, .prefix = *prefix};
}

// For the audit log.
std::string keys_text(const security::Scope& scope) {
    return scope.prefix + (scope.is_exact ? " (one key)" : "*");
}

// For a step whose state is already reached. It is still authorized and audited.
Status keep_rules(Policy& /*policy*/) {
    return {};
}

Status check_logins_required(const security::StageRecord& record) {
    if (record.stage != security::Stage::kRequired) {
        return {
            Code::kConflict,
            std::string("anonymous clients still have access; logins apply to all protocols "
                        "of kvstore, so require them with ") +
                (record.stage == security::Stage::kOpen ? "`kvstore security enable` and " : "") +
                "`kvstore security require`"};
    }
    if (record.try_expires_at_ms != 0) {
        return {Code::kConflict,
                "logins are required only for a trial; make that permanent with `kvstore security "
                "confirm`"};
    }
    return {};
}

std::size_t erase_grants(std::vector<Grant>& grants, const security::Scope& scope) {
    return std::erase_if(grants, [&scope](const Grant& grant) {
        return grant.scope == scope && grant.channel.empty();
    });
}

std::size_t erase_role(security::User& user, const std::string& role) {
    return std::erase_if(user.roles,
                         [&role](const security::Assignment& each) { return each.role == role; });
}

}  // namespace

// ---- logins ----

Done report_auth(Call* call,
                 const pb::AuthStatusRequest* /*request*/,
                 pb::AuthStatusResponse* response) {
    call->put_header(Revision(), *response->mutable_header());
    const security::Rules& rules = call->access().authenticator().rules();
    response->set_enabled(rules.stage == security::Stage::kRequired);
    response->set_authrevision(rules.policy->version);
    co_return Status();
}

// Changes no stage: that would lock out the clients of all other protocols.
Done enable_auth(Call* call,
                 const pb::AuthEnableRequest* /*request*/,
                 pb::AuthEnableResponse* response) {
    KVSTORE_CO_TRY_OK(check_logins_required(call->access().authenticator().rules().policy->stage));
    // This node's rules may be old. A change sees the newest, and reports the nodes that lack them.
    const auto check = [](Policy& policy) {
        return check_logins_required(policy.stage);
    };
    admin::SecurityService rules = rules_of(*call);
    KVSTORE_CO_TRY(const access::RulesSpread spread, co_await rules.change("auth enable", check));
    if (!spread.silent_nodes.empty()) {
        co_return Status(Code::kConflict,
                         "logins are required, but the node '" + spread.silent_nodes.front() +
                             "' has not confirmed that; start it, or remove it from the cluster");
    }
    call->put_header(*response->mutable_header());
    co_return Status();
}

Done disable_auth(Call* call,
                  const pb::AuthDisableRequest* /*request*/,
                  pb::AuthDisableResponse* response) {
    if (call->access().authenticator().rules().stage == security::Stage::kRequired) {
        co_return Status(Code::kConflict,
                         "logins apply to all protocols of kvstore; admit anonymous clients with "
                         "`kvstore security relax`");
    }
    call->put_header(*response->mutable_header());
    co_return Status();
}

Done authenticate(Call* call,
                  const pb::AuthenticateRequest* request,
                  pb::AuthenticateResponse* response) {
    if (!call->access().is_guarded()) {
        co_return failed_precondition("authentication is not enabled");
    }
    access::Authenticator& logins = call->access().authenticator();
    security::Arrival arrival = call->arrival();
    if (logins.rules().stage == security::Stage::kRequired && !logins.rules().allows_plain &&
        !arrival.origin.tls) {
        co_return Status(Code::kConflict,
                         "this cluster requires TLS; connect with https:// to the same port");
    }
    arrival.credentials = {.user = request->name(), .secret = request->password()};
    Result<security::CallerHandle> caller = Status(Code::kUnauthenticated, "a user is needed");
    if (!request->name().empty()) {
        caller = co_await logins.log_in(std::move(arrival));
    }
    if (caller.status().code() == Code::kUnauthenticated) {
        co_return invalid("authentication failed, invalid user ID or password");
    }
    KVSTORE_CO_TRY_OK(caller.status());
    // An API key or a JWT in the place of the password is a token already.
    const security::Credential& credential = (*caller)->credential;
    response->set_token(credential.kind == security::Credential::Kind::kPassword
                            ? security::make_login_token(*logins.rules().policy,
                                                         credential,
                                                         to_unix_ms(call->env().clock.wall_now()))
                            : request->password());
    call->put_header(*response->mutable_header());
    co_return Status();
}

// ---- users ----

Done add_user(Call* call,
              const pb::AuthUserAddRequest* request,
              pb::AuthUserAddResponse* response) {
    KVSTORE_CO_TRY_OK(request->name().empty() ? invalid("user name is empty") : Status());
    security::User user;
    if (!request->options().no_password()) {
        KVSTORE_CO_TRY(
            user.passwords.emplace_back(),
            co_await hash_password(call, request->password(), &request->hashedpassword()));
    }
    const auto add = [&](Policy& policy) {
        return policy.users.emplace(request->name(), user).second
                   ? Status()
                   : failed_precondition("user name already exists");
    };
    co_return co_await change_rules(
        call, "user add " + request->name(), add, response->mutable_header());
}

Done describe_user(Call* call,
                   const pb::AuthUserGetRequest* request,
                   pb::AuthUserGetResponse* response) {
    KVSTORE_CO_TRY(const PolicyHandle policy,
                   co_await read_rules(call, response->mutable_header()));
    const auto user = policy->users.find(request->name());
    if (user == policy->users.end()) {
        co_return no_such_user();
    }
    std::set<std::string> roles;
    for (const security::Assignment& each : user->second.roles) {
        roles.insert(etcd_role(each.role));
    }
    response->mutable_roles()->Add(roles.begin(), roles.end());
    co_return Status();
}

Done list_users(Call* call,
                const pb::AuthUserListRequest* /*request*/,
                pb::AuthUserListResponse* response) {
    KVSTORE_CO_TRY(const PolicyHandle policy,
                   co_await read_rules(call, response->mutable_header()));
    for (const auto& [name, user] : policy->users) {
        response->add_users(name);
    }
    co_return Status();
}

Done delete_user(Call* call,
                 const pb::AuthUserDeleteRequest* request,
                 pb::AuthUserDeleteResponse* response) {
    const auto erase = [request](Policy& policy) {
        return policy.users.erase(request->name()) > 0 ? Status() : no_such_user();
    };
    return change_rules(call, "user remove " + request->name(), erase, response->mutable_header());
}

Done change_password(Call* call,
                     const pb::AuthUserChangePasswordRequest* request,
                     pb::AuthUserChangePasswordResponse* response) {
    KVSTORE_CO_TRY(const crypto::PasswordHash hash,
                   co_await hash_password(call, request->password(), &request->hashedpassword()));
    const auto change = [&hash](Policy& /*policy*/, security::User& user) {
        user.passwords = {hash};
        user.takes_any_password = false;
        return Status();
    };
    co_return co_await change_rules(call,
                                    "user change " + request->name() + " password",
                                    edit_user(request->name(), change),
                                    response->mutable_header());
}

Done grant_role(Call* call,
                const pb::AuthUserGrantRoleRequest* request,
                pb::AuthUserGrantRoleResponse* response) {
    const security::Assignment granted{.role = own_role(request->role())};
    const auto grant = [request, granted](Policy& policy, security::User& user) -> Status {
        KVSTORE_TRY_OK(check_not_built_in(request->role()));
        if (std::ranges::count(user.roles, granted) == 0) {
            user.roles.push_back(granted);
        }
        return policy.find_role(granted.role) != nullptr ? Status() : no_such_role();
    };
    return change_rules(call,
                        "user change " + request->user() + " grant " + granted.role,
                        edit_user(request->user(), grant),
                        response->mutable_header());
}

Done revoke_role(Call* call,
                 const pb::AuthUserRevokeRoleRequest* request,
                 pb::AuthUserRevokeRoleResponse* response) {
    const std::string role = own_role(request->role());
    const auto revoke = [role](Policy& /*policy*/, security::User& user) {
        return erase_role(user, role) > 0 ? Status()
                                          : failed_precondition("role is not granted to the user");
    };
    return change_rules(call,
                        "user change " + request->name() + " revoke " + role,
                        edit_user(request->name(), revoke),
                        response->mutable_header());
}

// ---- roles ----

Done add_role(Call* call,
              const pb::AuthRoleAddRequest* request,
              pb::AuthRoleAddResponse* response) {
    const auto add = [request](Policy& policy) -> Status {
        KVSTORE_TRY_OK(request->name().empty() ? invalid("role name is empty") : Status());
        KVSTORE_TRY_OK(check_not_built_in(request->name()));
        // Every set-up script adds the role root, which is built in here.
        return request->name() == "root" || policy.roles.try_emplace(request->name()).second
                   ? Status()
                   : failed_precondition("role name already exists");
    };
    return change_rules(call, "role add " + request->name(), add, response->mutable_header());
}

Done describe_role(Call* call,
                   const pb::AuthRoleGetRequest* request,
                   pb::AuthRoleGetResponse* response) {
    KVSTORE_CO_TRY(const PolicyHandle policy,
                   co_await read_rules(call, response->mutable_header()));
    const std::vector<Grant>* const grants = policy->find_role(own_role(request->role()));
    if (grants == nullptr) {
        co_return no_such_role();
    }
    for (const Grant& grant : *grants) {
        const bool reads = (grant.verbs & security::verbs_of(Verb::kRead)) != 0;
        const bool writes = (grant.verbs & kWriteVerbs) != 0;
        if ((!reads && !writes) ||
            !grant.scope.within({.keyspace = call->keyspace()->info().name})) {
            continue;
        }
        authpb::Permission& permission = *response->add_perm();
        const Bytes end = prefix_end(grant.scope.prefix);
        permission.set_key(grant.scope.prefix.empty() ? Bytes(1, '\0') : grant.scope.prefix);
        if (!grant.scope.is_exact) {
            permission.set_range_end(end.empty() ? Bytes(1, '\0') : end);
        }
        if (writes) {
            permission.set_permtype(reads ? authpb::Permission::READWRITE
                                          : authpb::Permission::WRITE);
        }
    }
    co_return Status();
}

Done list_roles(Call* call,
                const pb::AuthRoleListRequest* /*request*/,
                pb::AuthRoleListResponse* response) {
    KVSTORE_CO_TRY(const PolicyHandle policy,
                   co_await read_rules(call, response->mutable_header()));
    response->add_roles("root");
    for (const auto& [name, grants] : policy->roles) {
        response->add_roles(name);
    }
    std::ranges::sort(*response->mutable_roles());
    co_return Status();
}

Done delete_role(Call* call,
                 const pb::AuthRoleDeleteRequest* request,
                 pb::AuthRoleDeleteResponse* response) {
    const auto erase = [request](Policy& policy, std::vector<Grant>& /*grants*/) {
        policy.roles.erase(request->role());
        for (auto& [name, user] : policy.users) {
            erase_role(user, request->role());
        }
        return Status();
    };
    return change_rules(call,
                        "role remove " + request->role(),
                        edit_role(request->role(), erase),
                        response->mutable_header());
}

Done grant_permission(Call* call,
                      const pb::AuthRoleGrantPermissionRequest* request,
                      pb::AuthRoleGrantPermissionResponse* response) {
    const authpb::Permission& permission = request->perm();
    if (!request->has_perm() || !authpb::Permission::Type_IsValid(permission.permtype())) {
        co_return invalid("permission not given");
    }
    if (request->name() == "root") {  // it has every permission
        co_return co_await change_rules(
            call, "role change root", &keep_rules, response->mutable_header());
    }
    Grant granted{.verbs = (permission.permtype() != authpb::Permission::WRITE ? kReadVerbs : 0) |
                           (permission.permtype() != authpb::Permission::READ ? kWriteVerbs : 0)};
    KVSTORE_CO_TRY(granted.scope, scope_of(*call, permission.key(), permission.range_end()));
    const auto grant = [&granted](Policy& /*policy*/, std::vector<Grant>& grants) {
        erase_grants(grants, granted.scope);
        grants.push_back(granted);
        return Status();
    };
    const std::string action = "role change " + request->name() + " grant " +
                               authpb::Permission::Type_Name(permission.permtype()) + " " +
                               keys_text(granted.scope);
    co_return co_await change_rules(
        call, action, edit_role(request->name(), grant), response->mutable_header());
}

Done revoke_permission(Call* call,
                       const pb::AuthRoleRevokePermissionRequest* request,
                       pb::AuthRoleRevokePermissionResponse* response) {
    const Result<security::Scope> scope = scope_of(*call, request->key(), request->range_end());
    const auto revoke = [&scope](Policy& /*policy*/, std::vector<Grant>& grants) {
        return scope.ok() && erase_grants(grants, *scope) > 0
                   ? Status()
                   : failed_precondition("permission is not granted to the role");
    };
    const std::string action = "role change " + request->role() + " revoke " +
                               (scope.ok() ? keys_text(*scope) : request->key());
    co_return co_await change_rules(
        call, action, edit_role(request->role(), revoke), response->mutable_header());
}

}  // namespace kvstore::etcd

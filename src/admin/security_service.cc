#include "admin/security_service.h"

#include <algorithm>

#include "env/on_core.h"
#include "security/audit_chain.h"

namespace kvstore::admin {
namespace {

Status no_rules() {
    return {Code::kUnimplemented, "this store has no access rules; they need `kvstore server`"};
}

}  // namespace

template <typename T>
async::Task<T> SecurityService::at_home(async::Task<T> task) {
    return env::on_core(&access_.env(), env::kHomeCore, std::move(task));
}

bool SecurityService::may_change() {
    const security::Permissions* const permissions =
        access_.authenticator().find_permissions(context_);
    return permissions != nullptr && permissions->has(security::Verb::kSecure);
}

// An empty action is a step towards a change, of which only a refusal is audited.
Status SecurityService::check_may_change(std::string_view action) {
    if (policy_sync_ == nullptr) {
        return no_rules();
    }
    if (action.empty() && may_change()) {
        return {};
    }
    return access_.authorizer().authorize_action(
        context_, security::Verb::kSecure, action.empty() ? "setting a password" : action);
}

Status SecurityService::check_may_read() {
    if (policy_sync_ == nullptr) {
        return no_rules();
    }
    return may_change()
               ? Status()
               : access_.authorizer().authorize_action(
                     context_, security::Verb::kAudit, "reading the access rules or the audit log");
}

async::Task<Result<access::RulesSpread>> SecurityService::change(std::string action,
                                                                 access::RulesEdit edit) {
    if (action.size() > security::kRulesChangeBytesMax) {
        co_return Status(Code::kTooLarge, "the change is too long for the audit log; split it up");
    }
    KVSTORE_CO_TRY_OK(check_may_change(action));
    security::Caller caller = context_.caller != nullptr ? *context_.caller : security::Caller();
    co_return co_await at_home(policy_sync_->change(std::move(caller), std::move(edit)));
}

async::Task<Result<crypto::PasswordHash>> SecurityService::hash_password(Bytes password) {
    KVSTORE_CO_TRY_OK(check_may_change({}));
    KVSTORE_CO_TRY_OK(security::check_new_password(password));
    co_return co_await at_home(policy_sync_->logins().hash(std::move(password)));
}

async::Task<Result<crypto::PasswordHash>> SecurityService::find_password(std::string user,
                                                                         Bytes password) {
    KVSTORE_CO_TRY_OK(check_may_change({}));
    KVSTORE_CO_TRY(const auto newest, co_await policy());
    const auto known = newest->users.find(user);
    Bytes hash;
    if (known != newest->users.end()) {
        hash = co_await at_home(
            policy_sync_->logins().match(known->second.passwords, std::move(password)));
    }
    if (hash.empty()) {
        co_return Status(Code::kNotFound, "the user has no such password");
    }
    co_return *std::ranges::find(known->second.passwords, hash, &crypto::PasswordHash::hash);
}

async::Task<Result<std::shared_ptr<const security::Policy>>> SecurityService::policy() {
    KVSTORE_CO_TRY_OK(check_may_read());
    co_return co_await at_home(policy_sync_->newest_policy());
}

async::Task<Result<std::vector<security::AuditEvent>>> SecurityService::recent_refusals(
    bool clears) {
    KVSTORE_CO_TRY_OK(check_may_read());
    const auto take = [policy_sync = policy_sync_, clears] {
        return policy_sync->auditor().recent_refusals(clears);
    };
    co_return co_await env::call_on_core(&access_.env(), env::kHomeCore, take);
}

}  // namespace kvstore::admin

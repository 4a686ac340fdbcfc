#include "access/authenticator.h"

#include <string>
#include <utility>

#include "access/policy_sync.h"
#include "base/assert.h"
#include "base/text/ascii.h"
#include "env/on_core.h"
#include "security/ldap/directory.h"

namespace kvstore::access {
namespace {

// An unknown name is left out, since it may be a password in the wrong field.
std::string name_for_audit(const security::Rules& rules, const std::string& user) {
    if (rules.policy->users.contains(user)) {
        return user;
    }
    const std::string name = std::string(security::kLdapPrefix) + lower_case(user);
    return rules.ldap_users != nullptr && rules.ldap_users->contains(name) ? name : "";
}

}  // namespace

kv::CallContext relay_context() {
    kv::CallContext context;
    context.caller = std::make_shared<security::Caller>();
    context.caller->credential.kind = security::Credential::Kind::kRelay;
    return context;
}

void Authenticator::install(PolicySync& source, std::shared_ptr<const security::Rules> rules) {
    const std::uint64_t serial = gatekeeper_.rules().serial;
    KVSTORE_ASSERT(rules->serial >= serial);
    source_ = &source;
    is_guarded_ = rules->stage != security::Stage::kOpen;
    audit_.connect(is_guarded_ ? source_ : nullptr);
    gatekeeper_.show(std::move(rules));
    if (gatekeeper_.rules().serial == serial) {
        return;
    }
    for (const auto& [number, listener] : listeners_) {
        listener->on_rules_changed();
    }
}

std::uint64_t Authenticator::add_listener(RulesListener* listener) {
    listeners_.emplace(++listener_count_, listener);
    return listener_count_;
}

security::CallerHandle Authenticator::admit(security::Origin origin) {
    security::CallerHandle caller = security::Gatekeeper::admit(std::move(origin));
    gatekeeper_.apply_spiffe_id(*caller);
    if (caller->credential.kind != security::Credential::Kind::kCertificate ||
        !gatekeeper_.refusal(caller.get()).ok()) {
        return caller;
    }
    const auto& tls = caller->origin.tls;
    const std::string& spiffe_id = caller->credential.mark;
    if (!spiffe_id.empty()) {
        if (gatekeeper_.note_certificate(spiffe_id + " from " + caller->origin.host)) {
            audit_.record(caller.get(), {.event = "login", .action = spiffe_id});
        }
    } else if (tls && gatekeeper_.note_certificate(tls->fingerprint)) {
        audit_.record(caller.get(),
                      {.event = "login", .action = "certificate " + tls->fingerprint});
    }
    return caller;
}

security::CallerHandle Authenticator::try_log_in(const security::Arrival& arrival) {
    if (arrival.credentials) {
        return gatekeeper_.recall(arrival);
    }
    security::CallerHandle caller = admit(arrival.origin);
    return gatekeeper_.find_permissions(caller.get()) != nullptr ? caller : nullptr;
}

async::Task<Result<security::CallerHandle>> Authenticator::log_in(security::Arrival arrival) {
    kv::CallContext context;
    if (!arrival.credentials) {
        context.caller = admit(arrival.origin);
        KVSTORE_CO_TRY_OK(check(context));
        co_return context.caller;
    }
    KVSTORE_ASSERT(source_ != nullptr);
    auto credential = co_await env::on_core(&env_, env::kHomeCore, source_->prove(arrival));
    if (!credential.ok()) {
        const std::string& user = arrival.credentials->user;
        const security::Caller stranger{.origin = arrival.origin,
                                        .credential = {.name = name_for_audit(rules(), user)}};
        audit_.record_refusal(&stranger,
                              {.action = "login: " + std::string(credential.status().message())});
        co_return credential.status();
    }
    context.caller = gatekeeper_.remember(arrival, *std::move(credential));
    KVSTORE_CO_TRY_OK(check(context));
    audit_.record(context.caller.get(), {.event = "login"});
    co_return context.caller;
}

Status Authenticator::check(const kv::CallContext& context) {
    return !is_guarded_ || find_permissions(context) != nullptr ? Status() : refuse(context);
}

Status Authenticator::refuse(const kv::CallContext& context) {
    Status why = gatekeeper_.refusal(context.caller.get());
    if (why.ok()) {
        return {Code::kUnavailable, "the clock changed during the call; retry it"};
    }
    audit_.record_refusal(context.caller.get(), {.action = std::string(why.message())});
    return why;
}

}  // namespace kvstore::access

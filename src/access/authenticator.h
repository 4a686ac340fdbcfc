// Who a caller is, by the rules that are in force on this core.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>

#include "access/audit_sink.h"
#include "async/task.h"
#include "kv/types/call_context.h"
#include "security/gatekeeper.h"

namespace kvstore::access {

// Called on its core when the rules have changed.
class RulesListener {
public:
    // Must not add or remove listeners.
    virtual void on_rules_changed() = 0;

protected:
    ~RulesListener() = default;
};

// May read every key. For changes that are read once for many clients, each of which is then
// checked with Authorizer::may().
[[nodiscard]] kv::CallContext relay_context();

// Holds this core's copy of the rules and its cache of logins. The cluster counts as open until
// install() is called.
//
// Runs on  One core.
class Authenticator {
public:
    Authenticator(env::Env& env, AuditSink& audit)
        : gatekeeper_(env.clock), env_(env), audit_(audit) {}

    // False: any client may do anything, and credentials are ignored.
    [[nodiscard]] const bool& is_guarded() const { return is_guarded_; }

    // The caller of a connection that has given no credentials.
    [[nodiscard]] security::CallerHandle admit(security::Origin origin);
    // Null: log_in() has to wait, or has an error to report.
    [[nodiscard]] security::CallerHandle try_log_in(const security::Arrival& arrival);
    // Errors: those of Logins::prove() and of check().
    async::Task<Result<security::CallerHandle>> log_in(security::Arrival arrival);

    // Whether the caller may do anything at all. A refusal is audited.
    // Errors: those of Gatekeeper::refusal().
    Status check(const kv::CallContext& context);
    // The error of check(), never ok. Requires: find_permissions() has just returned null.
    Status refuse(const kv::CallContext& context);
    // Null: the caller is refused. Valid until the next suspension.
    [[nodiscard]] const security::Permissions* find_permissions(const kv::CallContext& context) {
        return gatekeeper_.find_permissions(context.caller.get());
    }
    // For front ends whose clients name a user by default.
    [[nodiscard]] bool has_user(std::string_view name) const {
        return rules().policy->users.contains(name);
    }
    [[nodiscard]] const security::Stragglers& stragglers() const {
        return gatekeeper_.stragglers();
    }

    [[nodiscard]] std::set<std::string> take_ldap_names() { return gatekeeper_.take_ldap_names(); }

    [[nodiscard]] const security::Rules& rules() const { return gatekeeper_.rules(); }
    // From now on `source` also verifies credentials and receives the audit events.
    void install(PolicySync& source, std::shared_ptr<const security::Rules> rules);
    // Returns: its number, for remove_listener().
    std::uint64_t add_listener(RulesListener* listener);
    void remove_listener(std::uint64_t number) { listeners_.erase(number); }

private:
    bool is_guarded_ = false;  // implies that `source_` is set
    security::Gatekeeper gatekeeper_;
    env::Env& env_;
    AuditSink& audit_;
    PolicySync* source_ = nullptr;  // belongs to the main core
    std::map<std::uint64_t, RulesListener*> listeners_;
    std::uint64_t listener_count_ = 0;
};

}  // namespace kvstore::access

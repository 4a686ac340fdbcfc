#include "access/authorizer.h"

#include <algorithm>
#include <string>
#include <vector>

#include "access/portable_permissions.h"
#include "base/clean_text.h"

namespace kvstore::access {

using kv::CallContext;
using kv::Keyspace;

namespace {

// Returns: the end of a refusal's message; empty unless a token or LDAP user has no known role.
std::string missing_role_advice(const CallContext& context, const security::Policy& policy) {
    const bool is_of_ldap = context.caller != nullptr && context.caller->credential.is_of_ldap();
    if (context.caller == nullptr ||
        (context.caller->credential.kind != security::Credential::Kind::kToken && !is_of_ldap)) {
        return {};
    }
    const std::vector<std::string>& roles = context.caller->credential.roles;
    if (roles.empty()) {
        return "; the token has no role in the claim that security.jwt.role_claim names";
    }
    const auto exists = [&policy](const std::string& role) {
        return policy.find_role(role) != nullptr;
    };
    if (std::ranges::any_of(roles, exists)) {
        return {};
    }
    return is_of_ldap ? "; none of its roles in security.ldap.roles exists; see `kvstore role list`"
                      : "; none of the token's roles exists here; see `kvstore role list`";
}

Status permission_denied(const CallContext& context,
                         const security::Policy& policy,
                         Verb verb,
                         const std::string& purpose) {
    const std::string label = context.caller != nullptr ? context.caller->credential.label() : "";
    return {Code::kPermissionDenied,
            (label.empty() ? "an anonymous client" : "'" + label + "'") +
                " lacks the permission '" + std::string(security::verb_name(verb)) + "'" + purpose +
                missing_role_advice(context, policy)};
}

}  // namespace

std::string command_refusal_text(std::string_view user, std::string_view command) {
    return "User " + std::string(user) + " has no permissions to run the '" + std::string(command) +
           "' command";
}

// ---- the cluster ----

bool Authorizer::may(const CallContext& context, Verb verb) {
    if (!callers_.is_guarded()) {
        return true;
    }
    const security::Permissions* const permissions = callers_.find_permissions(context);
    return permissions != nullptr && permissions->has(verb);
}

Status Authorizer::authorize_action(const CallContext& context,
                                    Verb verb,
                                    std::string_view action) {
    if (!may(context, verb)) {
        KVSTORE_TRY_OK(callers_.check(context));
        constexpr std::size_t kShownBytesMax = 256;
        const std::string shown = clean_text(action.substr(0, kShownBytesMax)) +
                                  (action.size() > kShownBytesMax ? "..." : "");
        audit_.record_refusal(context.caller.get(), {.action = shown});
        return permission_denied(
            context, *callers_.rules().policy, verb, ", which " + shown + " needs");
    }
    if (!callers_.is_guarded() || verb == Verb::kObserve || verb == Verb::kAudit) {
        return {};
    }
    if (context.caller == nullptr ||
        context.caller->credential.kind != security::Credential::Kind::kOwner) {
        KVSTORE_TRY_OK(callers_.rules().for_administration);
    }
    audit_.record(context.caller.get(),
                  {.event = security::verb_name(verb), .action = std::string(action)});
    return {};
}

// ---- keys ----

const security::KeyPermissions* Authorizer::find_permissions(const CallContext& context,
                                                             std::string_view keyspace) {
    const security::Permissions* const permissions = callers_.find_permissions(context);
    return permissions != nullptr ? &permissions->in(keyspace) : nullptr;
}

bool Authorizer::may(const CallContext& context,
                     Verb verb,
                     std::string_view keyspace,
                     ByteView key) {
    if (!callers_.is_guarded()) {
        return true;
    }
    const security::KeyPermissions* const permissions = find_permissions(context, keyspace);
    return permissions != nullptr && permissions->of(verb).contains(key);
}

bool Authorizer::may_all(const CallContext& context, Verb verb, std::string_view keyspace) {
    if (!callers_.is_guarded()) {
        return true;
    }
    const security::KeyPermissions* const permissions = find_permissions(context, keyspace);
    return permissions != nullptr && permissions->of(verb).is_all();
}

bool Authorizer::may_know(const CallContext& context, std::string_view keyspace) {
    if (!callers_.is_guarded()) {
        return true;
    }
    const security::Permissions* const permissions = callers_.find_permissions(context);
    return permissions != nullptr &&
           (permissions->has(Verb::kObserve) || permissions->in(keyspace).has_any());
}

bool Authorizer::may_read_unaudited(const CallContext& context,
                                    Verb verb,
                                    const Keyspace& keyspace,
                                    ByteView key) {
    return !is_audited(keyspace, Verb::kRead) && may(context, verb, keyspace.info().name, key);
}

std::size_t Authorizer::count_unaudited(const CallContext& context,
                                        Verb verb,
                                        const Keyspace& keyspace,
                                        std::span<const ByteView> read_keys) {
    const security::KeyPermissions* const permissions =
        find_permissions(context, keyspace.info().name);
    if (permissions == nullptr || is_audited(keyspace, Verb::kRead)) {
        return 0;
    }
    const auto& granted = permissions->of(verb);
    std::size_t count = granted.is_all() ? read_keys.size() : 0;
    while (count < read_keys.size() && granted.contains(read_keys[count])) {
        ++count;
    }
    return count;
}

std::size_t Authorizer::count_unaudited(const CallContext& context,
                                        const Keyspace& keyspace,
                                        std::span<const mvcc::Operation> operations) {
    const security::KeyPermissions* const permissions =
        find_permissions(context, keyspace.info().name);
    if (permissions == nullptr || is_audited(keyspace, Verb::kWrite)) {
        return 0;
    }
    std::size_t count = 0;
    while (count < operations.size() && !find_lack(*permissions, operations[count])) {
        ++count;
    }
    return count;
}

Result<const security::KeyPermissions*> Authorizer::check_permissions(const CallContext& context,
                                                                      std::string_view keyspace) {
    if (const security::KeyPermissions* const permissions = find_permissions(context, keyspace)) {
        return permissions;
    }
    KVSTORE_TRY_OK(callers_.check(context));
    return deny(context, keyspace, {.verb = Verb::kList, .key = {}});
}

Status Authorizer::check_keyspace(const CallContext& context,
                                  std::string_view keyspace,
                                  Verb wanted) {
    if (!callers_.is_guarded()) {
        return {};
    }
    KVSTORE_TRY(const auto* const permissions, check_permissions(context, keyspace));
    return permissions->has_any() ? Status() : deny(context, keyspace, {.verb = wanted, .key = {}});
}

Status Authorizer::check_any(const CallContext& context,
                             std::string_view keyspace,
                             std::optional<Verb> verb) {
    if (!callers_.is_guarded()) {
        return {};
    }
    if (!verb) {
        return check_keyspace(context, keyspace, Verb::kRead);
    }
    KVSTORE_TRY(const auto* const permissions, check_permissions(context, keyspace));
    return permissions->of(*verb).empty() ? deny(context, keyspace, {.verb = *verb, .key = {}})
                                          : Status();
}

Status Authorizer::check_range(const CallContext& context,
                               std::string_view keyspace,
                               Verb verb,
                               const security::KeyRange& range) {
    if (!callers_.is_guarded()) {
        return {};
    }
    KVSTORE_TRY(const auto* const permissions, check_permissions(context, keyspace));
    return permissions->of(verb).covers(range.from, range.to)
               ? Status()
               : deny(context, keyspace, {.verb = verb, .key = range.from});
}

template <typename Key>
Status Authorizer::check_keys(const CallContext& context,
                              std::string_view keyspace,
                              Verb verb,
                              std::span<const Key> keys) {
    if (!callers_.is_guarded()) {
        return {};
    }
    KVSTORE_TRY(const auto* const permissions, check_permissions(context, keyspace));
    for (const Key& key : keys) {
        if (!permissions->of(verb).contains(key)) {
            return deny(context, keyspace, {.verb = verb, .key = key});
        }
    }
    return {};
}

Status Authorizer::check_may_write(const CallContext& context,
                                   std::string_view keyspace,
                                   std::span<const ByteView> keys) {
    return keys.empty() ? check_range(context, keyspace, Verb::kWrite, security::KeyRange())
                        : check_keys(context, keyspace, Verb::kWrite, keys);
}

Status Authorizer::authorize(const CallContext& context,
                             const Keyspace& keyspace,
                             const mvcc::Operation& operation) {
    KVSTORE_TRY(const auto* const permissions, check_permissions(context, keyspace.info().name));
    if (const std::optional<Lack> lack = find_lack(*permissions, operation)) {
        return deny(context, keyspace.info().name, *lack);
    }
    audit_use(context, keyspace, operation);
    return {};
}

Status Authorizer::authorize(const CallContext& context,
                             const Keyspace& keyspace,
                             const mvcc::Command& command) {
    KVSTORE_TRY(const auto* const permissions, check_permissions(context, keyspace.info().name));
    if (const std::optional<Lack> lack = find_lack(*permissions, command)) {
        return deny(context, keyspace.info().name, *lack);
    }
    KVSTORE_TRY_OK(check_keyspace(context, keyspace.info().name, Verb::kRead));  // it may be empty
    for (const mvcc::KeyCondition& condition : command.conditions) {
        audit_use(context, keyspace, Verb::kRead, condition.key);
    }
    for (const auto* operations : {&command.operations, &command.else_operations}) {
        for (const mvcc::Operation& operation : *operations) {
            audit_use(context, keyspace, operation);
        }
    }
    return {};
}

Status Authorizer::authorize(const CallContext& context,
                             const Keyspace& keyspace,
                             Verb verb,
                             std::span<const Bytes> keys) {
    return callers_.is_guarded()
               ? authorize(context, keyspace, verb, std::vector<ByteView>(keys.begin(), keys.end()))
               : Status();
}

Status Authorizer::authorize(const CallContext& context,
                             const Keyspace& keyspace,
                             Verb verb,
                             std::span<const ByteView> keys) {
    if (!callers_.is_guarded()) {
        return {};
    }
    KVSTORE_TRY_OK(check_any(context, keyspace.info().name, verb));
    KVSTORE_TRY_OK(check_keys(context, keyspace.info().name, verb, keys));
    for (const ByteView key : keys) {
        audit_use(context, keyspace, verb, key);
    }
    return {};
}

Status Authorizer::authorize(const CallContext& context,
                             const Keyspace& keyspace,
                             Verb verb,
                             const security::KeyRange& range) {
    KVSTORE_TRY_OK(check_range(context, keyspace.info().name, verb, range));
    audit_use(context, keyspace, verb, range.from);
    return {};
}

Result<Bytes> Authorizer::export_permissions(const CallContext& context,
                                             const Keyspace& keyspace,
                                             Verb wanted) {
    const std::string& name = keyspace.info().name;
    KVSTORE_TRY_OK(check_keyspace(context, name, wanted));
    const security::Permissions* const permissions = callers_.find_permissions(context);
    if (permissions == nullptr) {
        return callers_.refuse(context);
    }
    const auto& audited = callers_.rules().policy->audited;
    const auto entry = audited.find(name);
    return encode_permissions(permissions->in(name),
                              entry != audited.end() ? std::optional(entry->second) : std::nullopt,
                              permissions->selectors());
}

// ---- the audit log ----

Status Authorizer::deny(const CallContext& context, std::string_view keyspace, const Lack& lack) {
    audit_.record_refusal(context.caller.get(),
                          {.action = std::string(security::verb_name(lack.verb)),
                           .keyspace = std::string(keyspace),
                           .key = Bytes(lack.key)});
    return permission_denied(
        context,
        *callers_.rules().policy,
        lack.verb,
        " on keys of this request in keyspace '" + std::string(keyspace) + "'");
}

Status Authorizer::deny_channel(const CallContext& context, Verb verb, ByteView channel) {
    audit_.record_refusal(
        context.caller.get(),
        {.action = std::string(security::verb_name(verb)), .key = Bytes(channel)});
    return permission_denied(
        context, *callers_.rules().policy, verb, " on the channel of this request");
}

Status Authorizer::deny_command(const CallContext& context, std::string_view command) {
    audit_.record_refusal(context.caller.get(), {.action = std::string(command)});
    return {Code::kPermissionDenied,
            command_refusal_text(
                context.caller != nullptr ? context.caller->credential.label() : "", command)};
}

bool Authorizer::is_audited(const Keyspace& keyspace, Verb verb) const {
    const auto& audited = callers_.rules().policy->audited;
    const auto entry = audited.find(keyspace.info().name);
    return entry != audited.end() && (verb == Verb::kWrite || verb == Verb::kLink ||
                                      entry->second == security::Audited::kAll);
}

void Authorizer::audit_use(const CallContext& context,
                           const Keyspace& keyspace,
                           Verb verb,
                           ByteView key,
                           std::string_view action) {
    if (is_audited(keyspace, verb)) {
        audit_.record(context.caller.get(),
                      {.event = security::verb_name(verb),
                       .action = std::string(action),
                       .keyspace = keyspace.info().name,
                       .key = Bytes(key)});
    }
}

void Authorizer::audit_use(const CallContext& context,
                           const Keyspace& keyspace,
                           const mvcc::Operation& operation) {
    if (callers_.rules().policy->audited.empty()) {
        return;
    }
    const mvcc::OperationTraits& traits = mvcc::traits_of(operation.kind);
    const bool only_reads = traits.permission == mvcc::Permission::kRead;
    const Verb read_verb = operation.only_lists ? Verb::kList : Verb::kRead;
    audit_use(context, keyspace, only_reads ? read_verb : Verb::kWrite, operation.key);
    if (traits.target == mvcc::Target::kTwoKeys) {
        audit_use(context, keyspace, Verb::kWrite, operation.argument);
    }
}

}  // namespace kvstore::access

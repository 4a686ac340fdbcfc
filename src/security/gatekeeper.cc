#include "security/gatekeeper.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "base/coding.h"
#include "crypto/digest.h"

namespace kvstore::security {
namespace {

// Everything that permissions_of() depends on.
std::string permissions_key_of(const Credential& credential) {
    std::string key(1, static_cast<char>(credential.kind));
    if (credential.kind != Credential::Kind::kToken) {
        return key + credential.name;
    }
    for (const std::string& role : credential.roles) {
        put_length_prefixed(key, role);
    }
    return key;
}

Status check_ldap_user(const LdapUsers* users, const Credential& credential) {
    if (users == nullptr) {
        return {Code::kUnauthenticated, "this node has no LDAP directory (security.ldap.urls)"};
    }
    const auto user = users->find(credential.name);
    if (user == users->end() || user->second.state == LdapUser::State::kUnconfirmed) {
        return {Code::kUnavailable,
                "this node cannot confirm '" + credential.name + "' with the LDAP directory"};
    }
    if (user->second.state == LdapUser::State::kHidden) {
        return {Code::kUnauthenticated, "a local user has the name of '" + credential.name + "'"};
    }
    if (user->second.state == LdapUser::State::kRevoked) {
        return {
            Code::kUnauthenticated,
            "the user '" + credential.name + "' is disabled, deleted, or in no group with a role"};
    }
    if (!user->second.mark.starts_with(credential.mark)) {
        return {Code::kUnauthenticated,
                "the password of '" + credential.name + "' has changed; log in again"};
    }
    return {};
}

}  // namespace

Bytes digest_of(ByteView salt, const Credentials& credentials) {
    Bytes text(salt);
    put_length_prefixed(text, credentials.user);
    put_length_prefixed(text, credentials.secret);
    return crypto::sha256(text);
}

void Gatekeeper::show(std::shared_ptr<const Rules> rules) {
    if (rules->serial != serial_) {
        compiled_.clear();
    }
    serial_ = rules->serial;
    rules_ = std::move(rules);
}

const Credential& Gatekeeper::credential_of(const Caller& caller) const {
    const bool is_unknown = caller.credential.kind == Credential::Kind::kCertificate &&
                            rules_->stage != Stage::kRequired &&
                            !rules_->policy->users.contains(caller.credential.name);
    return is_unknown ? nameless_.credential : caller.credential;
}

Status Gatekeeper::refusal(const Caller* caller) const {
    const Caller& known = caller != nullptr ? *caller : nameless_;
    const Credential& credential = credential_of(known);
    if (credential.kind == Credential::Kind::kOwner ||
        credential.kind == Credential::Kind::kRelay) {
        return {};
    }
    const bool is_required = rules_->stage == Stage::kRequired;
    const std::optional<env::TlsPeer>& tls = known.origin.tls;
    if (is_required && credential.kind == Credential::Kind::kNone) {
        const auto& facts = known.origin.facts;
        if (rules_->takes_spiffe_ids && facts != nullptr && !facts->spiffe_id.empty()) {
            return {
                Code::kUnauthenticated,
                "no user has the SPIFFE id " + facts->spiffe_id + "; see `kvstore user spiffe`"};
        }
        return {Code::kUnauthenticated, "Authentication required."};
    }
    if (is_required && !tls && !rules_->allows_plain) {
        return {Code::kUnauthenticated,
                "this cluster requires TLS; connect with TLS to the same port"};
    }
    if (tls && rules_->policy->revoked.contains(tls->fingerprint)) {
        return {Code::kUnauthenticated, "the client certificate is revoked"};
    }
    if (credential.kind == Credential::Kind::kToken &&
        rules_->withdrawn_signers.contains(credential.mark)) {
        return {Code::kUnauthenticated, "the issuer has withdrawn the key that signed the token"};
    }
    if (credential.kind != Credential::Kind::kNone && clock_.now() >= rules_->confirmed_until) {
        return {Code::kUnavailable,
                "this node cannot confirm its access rules with the cluster "
                "(security.policy_max_age); use another node"};
    }
    KVSTORE_TRY_OK(check_credential(
        *rules_->policy, credential, known.origin.protocol, to_unix_ms(clock_.wall_now())));
    if (credential.is_of_ldap()) {
        KVSTORE_TRY_OK(check_ldap_user(rules_->ldap_users.get(), credential));
    }
    return rules_->for_all;
}

void Gatekeeper::update_ldap_caller(Caller& caller) {
    if (ldap_names_.size() < kRememberedMax) {
        ldap_names_.insert(caller.credential.name);
    }
    const auto user = rules_->ldap_users->find(caller.credential.name);
    if (user != rules_->ldap_users->end()) {
        caller.credential.roles = user->second.roles;
        caller.ldap_presence = user->second.presence.lock();
    }
}

const Permissions* Gatekeeper::judge(Caller& caller) {
    constexpr std::uint64_t kHoldsMs = 1000;
    caller.judged_until = MonotonicTime();
    if (caller.credential.is_of_ldap() && rules_->ldap_users != nullptr) {
        update_ldap_caller(caller);
    }
    if (!refusal(&caller).ok()) {
        return nullptr;
    }
    const Credential& credential = credential_of(caller);
    const std::uint64_t now_ms = to_unix_ms(clock_.wall_now());
    if (compiled_.size() >= kRememberedMax) {
        compiled_.clear();
    }
    std::shared_ptr<const Permissions>& permissions = compiled_[permissions_key_of(credential)];
    if (permissions == nullptr) {
        permissions =
            std::make_shared<const Permissions>(permissions_of(*rules_->policy, credential));
    }
    const std::uint64_t left_ms =
        credential.expires_at_ms > now_ms ? credential.expires_at_ms - now_ms : kHoldsMs;
    caller.serial = serial_;
    caller.permissions = permissions;
    caller.judged_until = clock_.now() + std::chrono::milliseconds(std::min(left_ms, kHoldsMs));
    if (credential.kind != Credential::Kind::kNone) {
        caller.judged_until = std::min(caller.judged_until, rules_->confirmed_until);
    }
    note_straggler(caller.origin, credential, now_ms);
    return permissions.get();
}

void Gatekeeper::note_straggler(const Origin& origin,
                                const Credential& credential,
                                std::uint64_t now_ms) {
    const bool is_fine =
        credential.kind != Credential::Kind::kNone && (origin.tls || rules_->allows_plain);
    if (is_fine || origin.host.empty() || credential.kind == Credential::Kind::kOwner ||
        credential.kind == Credential::Kind::kRelay) {
        return;
    }
    stragglers_[{.host = origin.host,
                 .protocol = origin.protocol,
                 .user = credential.label(),
                 .has_tls = origin.tls.has_value()}] = now_ms;
    if (stragglers_.size() > kStragglersMax) {
        stragglers_.erase(
            std::ranges::min_element(stragglers_, {}, &Stragglers::value_type::second));
    }
}

CallerHandle Gatekeeper::admit(Origin origin) {
    Credential credential;
    if (origin.tls && !origin.tls->user.empty()) {
        credential = {.kind = Credential::Kind::kCertificate,
                      .name = origin.tls->user,
                      .expires_at_ms = origin.tls->ends_ms};
    }
    return std::make_shared<Caller>(
        Caller{.origin = std::move(origin), .credential = std::move(credential)});
}

void Gatekeeper::apply_spiffe_id(Caller& caller) {
    const auto& facts = caller.origin.facts;
    if (facts == nullptr || !rules_->takes_spiffe_ids) {
        return;
    }
    if (indexed_ != rules_->policy) {
        spiffe_users_.clear();
        indexed_ = rules_->policy;
        for (const auto& [name, user] : indexed_->users) {
            if (!user.spiffe_id.empty()) {
                spiffe_users_.emplace(user.spiffe_id, name);
            }
        }
    }
    // The client of a proxy never gets the permissions of the proxy's certificate.
    if (facts->is_identity_forwarded) {
        caller.credential = {};
    }
    if (const auto found = spiffe_users_.find(facts->spiffe_id); found != spiffe_users_.end()) {
        caller.credential = {.kind = Credential::Kind::kCertificate,
                             .name = std::string(found->second),
                             .mark = facts->spiffe_id,
                             .expires_at_ms = caller.origin.tls ? caller.origin.tls->ends_ms : 0};
    }
}

CallerHandle Gatekeeper::recall(const Arrival& arrival) {
    const auto found = remembered_.find(digest_of(rules_->salt, *arrival.credentials));
    if (found == remembered_.end() || clock_.now() >= found->second.remembered_until) {
        return nullptr;
    }
    auto caller =
        std::make_shared<Caller>(Caller{.origin = arrival.origin, .credential = found->second});
    return find_permissions(caller.get()) != nullptr ? caller : nullptr;
}

CallerHandle Gatekeeper::remember(const Arrival& arrival, Credential credential) {
    // These depend on the address and on the protocol.
    if (credential.kind != Credential::Kind::kOwner &&
        credential.kind != Credential::Kind::kAnyPassword) {
        keep(digest_of(rules_->salt, *arrival.credentials), credential);
    }
    return std::make_shared<Caller>(
        Caller{.origin = arrival.origin, .credential = std::move(credential)});
}

// No credentials have a fingerprint or a SPIFFE id as their digest, so these are never recalled.
bool Gatekeeper::note_certificate(const std::string& fingerprint) {
    const bool is_new = !remembered_.contains(fingerprint);
    if (is_new) {
        keep(fingerprint, {});
    }
    return is_new;
}

void Gatekeeper::keep(Bytes digest, Credential credential) {
    if (remembered_.size() >= kRememberedMax) {
        remembered_.clear();
    }
    remembered_.insert_or_assign(std::move(digest), std::move(credential));
}

}  // namespace kvstore::security

#include "security/caller.h"

#include <algorithm>

#include "base/parse.h"
#include "base/text/ascii.h"

namespace kvstore::security {
namespace {

constexpr std::string_view kKeyLabel = "key:";

Status not_valid(const std::string& why) {
    return {Code::kUnauthenticated, why};
}

Status check_user(const Policy& policy, const Credential& credential, std::string_view protocol) {
    const auto user = policy.users.find(credential.name);
    if (user == policy.users.end()) {
        return credential.kind == Credential::Kind::kToken
                   ? Status()
                   : not_valid("there is no user '" + credential.name + "'");
    }
    if (user->second.is_disabled) {
        return not_valid("the user '" + credential.name + "' is disabled");
    }
    if (credential.kind == Credential::Kind::kCertificate && !credential.mark.empty() &&
        credential.mark != user->second.spiffe_id) {
        return not_valid("the SPIFFE id of '" + credential.name + "' has changed");
    }
    const bool is_any_password = credential.kind == Credential::Kind::kAnyPassword;
    if ((is_any_password && !user->second.takes_any_password) ||
        (credential.kind == Credential::Kind::kPassword &&
         std::ranges::count(user->second.passwords, credential.mark, &crypto::PasswordHash::hash) ==
             0)) {
        return not_valid("the password of '" + credential.name + "' has changed; log in again");
    }
    if (protocol != kRedisProtocol &&
        (is_any_password || (credential.is_of_user() && user->second.has_command_rules))) {
        return not_valid("the user '" + credential.name +
                         "' may use only the Redis protocol, because it has " +
                         (is_any_password ? "no password" : "ACL rules for Redis commands"));
    }
    return {};
}

}  // namespace

Status wrong_credentials() {
    return not_valid("invalid username-password pair or user is disabled.");
}

Credentials parse_authorization(std::string_view header) {
    const std::size_t blank = std::min(header.find(' '), header.size());
    const std::string scheme = lower_case(header.substr(0, blank));
    header.remove_prefix(std::min(header.find_first_not_of(' ', blank), header.size()));
    if (scheme == "bearer") {
        return {.user = {}, .secret = Bytes(header)};
    }
    const Bytes pair = scheme == "basic" ? base64_decode(header).value_or("") : "";
    const std::size_t colon = pair.find(':');
    if (colon == Bytes::npos) {
        return {};
    }
    return {.user = pair.substr(0, colon), .secret = pair.substr(colon + 1)};
}

Arrival Arrival::of(std::string_view protocol,
                    const env::ClientAddress& peer,
                    const env::TlsPeer* tls,
                    std::optional<std::string_view> authorization) {
    Arrival arrival{.origin = {.protocol = protocol, .host = peer.host, .facts = peer.facts}};
    if (tls != nullptr) {
        arrival.origin.tls = *tls;
    }
    if (authorization && !authorization->empty()) {
        arrival.credentials = parse_authorization(*authorization);
    }
    return arrival;
}

std::string Credential::label_of_key(std::string_view key) {
    return std::string(kKeyLabel).append(key);
}

std::optional<std::string_view> Credential::key_in_label(std::string_view label) {
    return label.starts_with(kKeyLabel) ? std::optional(label.substr(kKeyLabel.size()))
                                        : std::nullopt;
}

std::string Credential::label() const {
    switch (kind) {
        case Kind::kNone:
        case Kind::kPassword:
        case Kind::kAnyPassword:
        case Kind::kCertificate: break;
        case Kind::kKey: return label_of_key(name);
        case Kind::kToken: return "jwt:" + name;
        case Kind::kOwner: return "(owner)";
        case Kind::kRelay: return "(node)";
    }
    return name;
}

Status check_credential(const Policy& policy,
                        const Credential& credential,
                        std::string_view protocol,
                        std::uint64_t now_ms) {
    if (credential.expires_at_ms != 0 && now_ms >= credential.expires_at_ms) {
        return not_valid("the credentials of '" + credential.label() + "' have expired");
    }
    if (credential.is_of_ldap()) {
        const bool is_hidden = policy.users.contains(credential.name) ||
                               policy.users.contains(credential.name.substr(kLdapPrefix.size()));
        return is_hidden ? not_valid("a local user has the name of '" + credential.name + "'")
                         : Status();
    }
    switch (credential.kind) {
        case Credential::Kind::kNone:
        case Credential::Kind::kOwner:
        case Credential::Kind::kRelay: return {};
        case Credential::Kind::kPassword:
        case Credential::Kind::kAnyPassword:
        case Credential::Kind::kCertificate:
        case Credential::Kind::kToken: return check_user(policy, credential, protocol);
        case Credential::Kind::kKey: break;
    }
    const auto key = policy.keys.find(credential.name);
    if (key == policy.keys.end() || key->second.digest != credential.mark) {
        return not_valid("the API key '" + credential.name + "' is revoked");
    }
    return {};
}

Permissions permissions_of(const Policy& policy, const Credential& credential) {
    std::vector<Grant> grants;
    std::vector<Assignment> claimed;
    // Like a token, an LDAP user brings its roles.
    switch (credential.is_of_ldap() ? Credential::Kind::kToken : credential.kind) {
        case Credential::Kind::kNone:
            grants = {{.verbs = kAllVerbs & ~verbs_of(Verb::kSecure, Verb::kAudit)},
                      channel_grant(kChannelVerbs)};
            break;
        case Credential::Kind::kOwner:
            grants = {{.verbs = kAllVerbs}, channel_grant(kChannelVerbs)};
            break;
        case Credential::Kind::kRelay: grants = {{.verbs = verbs_of(Verb::kRead)}}; break;
        case Credential::Kind::kPassword:
        case Credential::Kind::kAnyPassword:
        case Credential::Kind::kCertificate:
            return policy.permissions_of(policy.users.at(credential.name));
        case Credential::Kind::kKey:
            grants = policy.grants_of(policy.keys.at(credential.name).roles);
            break;
        case Credential::Kind::kToken:
            for (const std::string& role : credential.roles) {
                claimed.push_back({.role = role});
            }
            grants = policy.grants_of(claimed);
            break;
    }
    return Permissions(grants);
}

}  // namespace kvstore::security

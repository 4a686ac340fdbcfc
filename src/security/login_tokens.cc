#include "security/login_tokens.h"

#include "base/fields.h"
#include "base/parse.h"
#include "crypto/digest.h"

namespace kvstore::security {
namespace {

struct LoginToken {
    std::string user;
    std::uint64_t expires_ms = 0;
    Bytes signature;

    static auto fields(auto& it) { return field_list(it.user, it.expires_ms, it.signature); }
};

// The audit log shows hashes of clients' keys under Policy::secret itself, so that key must not sign.
Bytes signature_of(const Policy& policy, const LoginToken& token, const Bytes& password_hash) {
    const Bytes key = crypto::sha256("kvstore login token" + policy.secret);
    return crypto::hmac_sha256(
        key, encode_fields(LoginToken{token.user, token.expires_ms, password_hash}));
}

}  // namespace

std::string make_login_token(const Policy& policy, const Credential& login, std::uint64_t now_ms) {
    KVSTORE_ASSERT(login.kind == Credential::Kind::kPassword);
    LoginToken token{.user = login.name,
                     .expires_ms = now_ms + static_cast<std::uint64_t>(kLoginTokenLifetime.count()),
                     .signature = {}};
    token.signature = signature_of(policy, token, login.mark);
    if (login.is_of_ldap()) {
        token.signature += login.mark;
    }
    return std::string(kLoginTokenPrefix) + base64url_encode(encode_fields(token));
}

Result<Credential> prove_login_token(const Policy& policy, std::string_view token) {
    const bool has_prefix = token.starts_with(kLoginTokenPrefix);
    const auto bytes =
        base64_decode(token.substr(has_prefix ? kLoginTokenPrefix.size() : token.size()));
    const Result<LoginToken> given = decode_fields<LoginToken>(bytes.value_or(""), "the token");
    if (given.ok() && given->user.starts_with(kLdapPrefix) && given->expires_ms != 0 &&
        given->signature.size() == crypto::kDigestSize + (2 * kLdapIdBytes)) {
        const Bytes mark = given->signature.substr(crypto::kDigestSize);
        if (crypto::is_same_secret(given->signature, signature_of(policy, *given, mark) + mark)) {
            return Credential{.kind = Credential::Kind::kPassword,
                              .name = given->user,
                              .mark = mark,
                              .expires_at_ms = given->expires_ms};
        }
    }
    const auto user = given.ok() ? policy.users.find(given->user) : policy.users.end();
    if (user != policy.users.end() && given->expires_ms != 0) {
        for (const crypto::PasswordHash& password : user->second.passwords) {
            if (crypto::is_same_secret(given->signature,
                                       signature_of(policy, *given, password.hash))) {
                return Credential{.kind = Credential::Kind::kPassword,
                                  .name = given->user,
                                  .mark = password.hash,
                                  .expires_at_ms = given->expires_ms};
            }
        }
    }
    return Status(Code::kUnauthenticated,
                  "the login token is invalid, or the password has changed; log in again");
}

}  // namespace kvstore::security

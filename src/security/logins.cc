#include "security/logins.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "base/log.h"
#include "crypto/digest.h"
#include "security/login_tokens.h"
#include "security/secrets.h"

namespace kvstore::security {
namespace {

constexpr std::size_t kSaltSize = 16;

}  // namespace

struct Logins::Attempt {
    explicit Attempt(async::Scheduler& scheduler) : done(scheduler) {}

    async::Event done;
    Bytes matched;
};

// Two of the pool's threads at most, since the engines read with it too.
Logins::Logins(env::Env& env, TokenOptions tokens, LdapOptions ldap)
    : env_(env),
      tokens_(std::move(tokens)),
      hashing_(env.scheduler, 2),
      fetching_(env.scheduler, 1) {
    if (ldap.directory != nullptr) {
        ldap_ = std::make_unique<LdapLogins>(env, std::move(ldap));
    }
}

void Logins::begin_stop() {
    is_stopping_ = true;
    if (ldap_ != nullptr) {
        ldap_->begin_stop();
    }
}

async::Task<Result<Credential>> Logins::prove(std::shared_ptr<const Rules> rules, Arrival arrival) {
    const Credentials& given = *arrival.credentials;
    if (given.secret.starts_with(kApiKeyPrefix)) {
        co_return prove_key(rules->policy, given.secret);
    }
    if (given.user.empty() && given.secret.starts_with(kLoginTokenPrefix)) {
        Result<Credential> credential = prove_login_token(*rules->policy, given.secret);
        if (credential.ok() && credential->is_of_ldap() && ldap_ != nullptr &&
            to_unix_ms(env_.clock.wall_now()) < credential->expires_at_ms) {
            co_return co_await ldap_->prove_token(*std::move(credential), arrival.origin.host);
        }
        co_return credential;
    }
    // Redis clients and some tools can send a token only as a password.
    const bool looks_like_token =
        given.secret.starts_with("eyJ") && std::ranges::count(given.secret, '.') == 2;
    if (tokens_.fetch_keys && (looks_like_token || given.user.empty())) {
        co_return co_await prove_token(given.secret);
    }
    if (given.user.empty()) {
        co_return Status(Code::kUnauthenticated,
                         "the credentials are neither a user with a password nor an API key, and "
                         "security.jwt.issuer is not set");
    }
    if (const auto user = rules->policy->users.find(given.user);
        user != rules->policy->users.end() && user->second.takes_any_password &&
        !user->second.is_disabled && arrival.origin.protocol == kRedisProtocol) {
        const Credential credential{.kind = Credential::Kind::kAnyPassword, .name = given.user};
        co_return credential;
    }
    if (!check_new_password(given.secret).ok()) {
        co_return wrong_credentials();
    }
    if (ldap_ != nullptr && !rules->policy->users.contains(given.user)) {
        co_return co_await ldap_->prove_password(std::move(rules), std::move(arrival));
    }
    co_return co_await prove_password(rules.get(), &arrival);
}

Result<Credential> Logins::prove_key(const std::shared_ptr<const Policy>& policy, ByteView secret) {
    if (std::exchange(indexed_, policy) != policy) {
        key_names_.clear();
        for (const auto& [name, key] : policy->keys) {
            key_names_.emplace(key.digest, name);
        }
    }
    const auto found = key_names_.find(crypto::sha256(secret));
    if (found == key_names_.end()) {
        return Status(Code::kUnauthenticated, "the API key is unknown or revoked");
    }
    return Credential{.kind = Credential::Kind::kKey,
                      .name = found->second,
                      .mark = found->first,
                      .expires_at_ms = policy->keys.at(found->second).expires_at_ms};
}

async::Task<Result<Credential>> Logins::prove_password(const Rules* rules, const Arrival* arrival) {
    const Credentials& given = *arrival->credentials;
    const auto user = rules->policy->users.find(given.user);
    const bool is_known = user != rules->policy->users.end() && !user->second.passwords.empty();
    const crypto::PasswordHash decoy{.salt = Bytes(kSaltSize, '\0'), .hash = {}};
    const std::vector<crypto::PasswordHash> stored =
        is_known ? user->second.passwords : std::vector{decoy};
    Bytes salt = rules->salt;
    for (const crypto::PasswordHash& each : stored) {
        salt += each.hash;
    }
    const Bytes digest = digest_of(salt, given);
    std::shared_ptr<Attempt> attempt;
    if (const auto found = attempts_.find(digest); found != attempts_.end()) {
        attempt = found->second;
        co_await attempt->done;
    } else {
        const std::string& host = arrival->origin.host;
        if (waiting_count_ >= kWaitingMax || waiting_of_[host] >= kWaitingOfHostMax) {
            co_return Status(Code::kOverloaded, "too many logins are waiting; try again");
        }
        if (attempts_.size() >= Gatekeeper::kRememberedMax) {
            attempts_.clear();
        }
        attempt = attempts_[digest] = std::make_shared<Attempt>(env_.scheduler);
        ++waiting_count_;
        ++waiting_of_[host];
        attempt->matched = co_await match(stored, given.secret);
        attempt->done.set();
        --waiting_count_;
        if (--waiting_of_[host] == 0) {
            waiting_of_.erase(host);
        }
    }
    if (is_stopping_) {
        co_return Status(Code::kUnavailable, "the server is stopping");
    }
    if (attempt->matched.empty() || user->second.is_disabled) {
        co_return wrong_credentials();
    }
    const Credential credential{
        .kind = Credential::Kind::kPassword, .name = given.user, .mark = attempt->matched};
    co_return credential;
}

async::Task<Bytes> Logins::match(std::vector<crypto::PasswordHash> stored, Bytes password) {
    Bytes matched;
    const auto work = [&] {
        for (const crypto::PasswordHash& each : stored) {
            matched = crypto::is_password_of(each, password) ? each.hash : matched;
        }
    };
    co_await hashing_.acquire();
    if (!is_stopping_) {
        co_await env_.disk.run_blocking(work);
    }
    hashing_.release();
    co_return matched;
}

async::Task<crypto::PasswordHash> Logins::hash(Bytes password) {
    const Bytes salt = draw_bytes(env_.entropy, kSaltSize);
    crypto::PasswordHash hashed;
    const auto work = [&] {
        hashed = crypto::hash_password(password, salt);
    };
    co_await hashing_.acquire();
    co_await env_.disk.run_blocking(work);
    hashing_.release();
    co_return hashed;
}

async::Task<Result<Credential>> Logins::prove_token(Bytes token) {
    constexpr Duration kAskPause = std::chrono::seconds(30);
    // Others go on with the keys that there are while one login fetches.
    if (fetching_.available() > 0) {
        co_await fetch_keys(tokens_.keys_age_max);
    }
    auto claims = token_keys_.verify(token, tokens_.rules, to_unix_ms(env_.clock.wall_now()));
    if (claims.status().code() == Code::kNotFound) {
        co_await fetch_keys(kAskPause);
        claims = token_keys_.verify(token, tokens_.rules, to_unix_ms(env_.clock.wall_now()));
    }
    if (claims.status().code() == Code::kNotFound) {
        co_return fetch_failure_.ok()
            ? Status(Code::kUnauthenticated, std::string(claims.status().message()))
            : Status(Code::kUnavailable, "this node cannot get the keys of the token's issuer");
    }
    KVSTORE_CO_TRY_OK(claims.status());
    signers_.insert(claims->signer);
    const Credential credential{.kind = Credential::Kind::kToken,
                                .name = claims->subject,
                                .mark = claims->signer,
                                .expires_at_ms = claims->expires_at_ms,
                                .roles = claims->roles};
    co_return credential;
}

async::Task<void> Logins::keep_token_keys() {
    if (!signers_.empty()) {
        co_await fetch_keys(tokens_.keys_age_max);
    }
}

// A failure leaves the keys as they are.
async::Task<void> Logins::fetch_keys(Duration age_max) {
    co_await fetching_.acquire();
    if (!is_stopping_ && (!fetched_at_ || env_.clock.now() - *fetched_at_ >= age_max)) {
        const Result<Bytes> text = co_await tokens_.fetch_keys();
        auto keys = text.ok() ? crypto::TokenKeys::parse(*text) : text.status();
        if (keys.ok() && keys->empty() &&
            (!fetched_at_ || !fetch_failure_.ok() || !token_keys_.empty())) {
            log_warning(
                "the issuer lists no EC key, and no RSA key of 2,048 bits; tokens are refused",
                {{"setting", "security.jwt.jwks"}});
        }
        fetched_at_ = env_.clock.now();
        const Status before = std::exchange(fetch_failure_, keys.status());
        if (keys.ok()) {
            token_keys_ = *std::move(keys);
            withdrawn_signers_ = signers_;
            std::erase_if(withdrawn_signers_,
                          [this](const Bytes& signer) { return token_keys_.has_signer(signer); });
        } else if (before.message() != fetch_failure_.message()) {
            log_warning("the keys of the token issuer cannot be fetched",
                        {{"setting", "security.jwt.jwks"}, {"reason", fetch_failure_.message()}});
        }
    }
    fetching_.release();
}

}  // namespace kvstore::security

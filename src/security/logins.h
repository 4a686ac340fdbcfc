// Verifies credentials, with bounded work: passwords, API keys and tokens.
#pragma once

#include <chrono>
#include <cstddef>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <unordered_map>
#include <vector>

#include "async/sync.h"
#include "async/task.h"
#include "base/callback.h"
#include "crypto/jwt.h"
#include "crypto/password.h"
#include "env/env.h"
#include "security/caller.h"
#include "security/gatekeeper.h"
#include "security/ldap_logins.h"

namespace kvstore::security {

struct TokenOptions {
    crypto::TokenRules rules;
    // Gives the issuer's JWK Set, in bounded time. Empty: tokens are not taken.
    Callback<async::Task<Result<Bytes>>()> fetch_keys;
    Duration keys_age_max = std::chrono::minutes(10);
};

// A password is hashed once, however many clients bring it. The outcome is remembered, also of a
// wrong one.
//
// Lifetime  No call is under way when it is destroyed.
// Runs on   One core, for the whole node.
class Logins {
public:
    // Different passwords that wait to be hashed.
    static constexpr std::size_t kWaitingMax = 1024;
    static constexpr std::size_t kWaitingOfHostMax = 128;

    Logins(env::Env& env, TokenOptions tokens, LdapOptions ldap = {});

    // Returns: a credential for which check_credential() has yet to be asked.
    // Errors:  kUnauthenticated, in the same words and time for a wrong user and a wrong password;
    //          kOverloaded; kUnavailable: the issuer's keys cannot be had, the directory does not
    //          answer, or the node stops.
    async::Task<Result<Credential>> prove(std::shared_ptr<const Rules> rules, Arrival arrival);

    async::Task<crypto::PasswordHash> hash(Bytes password);
    // Returns: the hash of the one of `stored` that is of `password`; empty: none is.
    async::Task<Bytes> match(std::vector<crypto::PasswordHash> stored, Bytes password);

    // Fetches the issuer's keys if they are old and a token has been taken.
    async::Task<void> keep_token_keys();
    // Keys that signed a token which was taken, and that the issuer no longer lists.
    [[nodiscard]] const std::set<Bytes>& withdrawn_signers() const { return withdrawn_signers_; }

    // Null: the node has no directory.
    [[nodiscard]] LdapLogins* ldap() { return ldap_.get(); }

    // Ends the logins that wait.
    void begin_stop();

private:
    struct Attempt;

    Result<Credential> prove_key(const std::shared_ptr<const Policy>& policy, ByteView secret);
    async::Task<Result<Credential>> prove_password(const Rules* rules, const Arrival* arrival);
    async::Task<Result<Credential>> prove_token(Bytes token);
    async::Task<void> fetch_keys(Duration age_max);

    env::Env& env_;
    TokenOptions tokens_;
    std::unique_ptr<LdapLogins> ldap_;
    bool is_stopping_ = false;

    async::Semaphore hashing_;
    std::unordered_map<Bytes, std::shared_ptr<Attempt>> attempts_;
    std::map<std::string, std::size_t> waiting_of_;  // by host
    std::size_t waiting_count_ = 0;

    std::shared_ptr<const Policy> indexed_;
    std::map<Bytes, std::string> key_names_;  // of `indexed_`, by digest

    async::Semaphore fetching_;
    crypto::TokenKeys token_keys_;
    std::set<Bytes> signers_;  // of the tokens that were taken
    std::set<Bytes> withdrawn_signers_;
    std::optional<MonotonicTime> fetched_at_;
    Status fetch_failure_;
};

}  // namespace kvstore::security

// Logins of directory users: the cache, the grace period, and the checks that end open connections.
// docs/internals/security.md has the protocol.
#pragma once

#include <cstddef>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <unordered_map>
#include <vector>

#include "async/task.h"
#include "env/env.h"
#include "security/gatekeeper.h"
#include "security/ldap/directory.h"

namespace kvstore::security {

struct LdapOptions {
    LdapDirectory* directory = nullptr;  // outlives the node; null: there is none
    LdapSettings settings{};
};

// Lifetime  No call is under way when it is destroyed.
// Runs on   The main core.
// Never     sends a password for an account that could not log in with it.
class LdapLogins {
public:
    static constexpr std::size_t kUsersMax = 10'000;
    // Different logins that wait for the directory.
    static constexpr std::size_t kWaitingMax = 256;
    static constexpr std::size_t kWaitingOfHostMax = 128;
    // A wrong password is remembered twice as long each time, up to so many times `cache`.
    static constexpr int kWrongFactorMax = 16;

    // Requires: `options.directory` is set.
    LdapLogins(env::Env& env, LdapOptions options) : env_(env), options_(std::move(options)) {}

    // The credentials hold only under rules that have the next result of users().
    // Errors: kUnauthenticated, in the same words for every cause; kUnavailable; kOverloaded.
    async::Task<Result<Credential>> prove_password(std::shared_ptr<const Rules> rules,
                                                   Arrival arrival);
    // Looks up the user of a valid login token, unless it is known. Errors: as above.
    async::Task<Result<Credential>> prove_token(Credential credential, std::string host);

    // Keeps these users checked, and adds those that are not known. Names are as in Credential::name.
    void note_used(const std::set<std::string>& names);
    // Looks up the users whose last check is older than `cache`, and forgets unused ones.
    async::Task<void> check_users();

    // Returns: the same pointer until something changes.
    std::shared_ptr<const LdapUsers> users(const std::shared_ptr<const Policy>& policy);

    void begin_stop() { options_.directory->begin_stop(); }  // NOLINT(*-const): it ends calls

private:
    struct Attempt;
    struct Known {
        LdapUser user;
        std::vector<std::string> names;
        std::shared_ptr<const void> presence = std::make_shared<char>();
        std::optional<MonotonicTime> checked_at;  // when the last answered lookup began
        MonotonicTime asked_at{};
        MonotonicTime used_at{};
        bool has_logged_in = false;  // otherwise only wrong passwords came, and it is not checked
    };
    struct WrongPassword {
        MonotonicTime until{};
        int factor = 0;
    };

    // Joins or starts the attempt with this key. Without `rules` it only looks the user up.
    async::Task<Result<Credential>> attempt(Bytes key, const Rules* rules, const Arrival* arrival);
    async::Task<Result<Credential>> log_in(const Rules* rules, const Credentials* given);
    async::Task<Status> check_password(const LdapAccount* account, Bytes key, Bytes password);
    async::Task<Status> look_up(std::string name);
    Status record(const std::string& name, const LdapAccount& account, MonotonicTime asked_at);
    Known* find_or_add(const std::string& name);
    bool has_local_user(const std::shared_ptr<const Policy>& policy,
                        const std::vector<std::string>& names);
    void note_answer(const Status& status);
    [[nodiscard]] MonotonicTime now() const { return env_.clock.now(); }
    [[nodiscard]] Duration age_max() const {
        return options_.settings.cache + options_.settings.grace;
    }

    env::Env& env_;
    LdapOptions options_;
    bool is_down_ = false;  // the last request got no answer

    std::unordered_map<Bytes, std::shared_ptr<Attempt>> attempts_;
    std::unordered_map<Bytes, WrongPassword> wrong_passwords_;
    std::map<std::string, std::size_t> waiting_of_;  // by host
    std::size_t waiting_count_ = 0;

    std::map<std::string, Known> known_;  // by Credential::name
    std::shared_ptr<const LdapUsers> shown_ = std::make_shared<const LdapUsers>();
    std::shared_ptr<const Policy> shown_policy_;
    MonotonicTime shown_until_{};

    std::shared_ptr<const Policy> indexed_;
    std::set<std::string> local_names_;  // of `indexed_`, folded
};

}  // namespace kvstore::security

#include "security/ldap_logins.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "async/all_of.h"
#include "async/sync.h"
#include "base/log.h"
#include "base/text/ascii.h"
#include "crypto/digest.h"

namespace kvstore::security {
namespace {

Status directory_down() {
    return {Code::kUnavailable,
            "this node gets no answer from the LDAP directory, so it cannot check the login"};
}

Status too_many_ldap_logins() {
    return {Code::kOverloaded, "too many logins are waiting for the LDAP directory; try again"};
}

// The directory's own words may name hosts, so clients do not get them.
Status failure_for_client(const Status& status) {
    return status.code() == Code::kOverloaded ? too_many_ldap_logins() : directory_down();
}

Bytes mark_of(const LdapAccount& account) {
    return crypto::sha256(account.id).substr(0, kLdapIdBytes) +
           crypto::sha256(account.id + account.password_stamp).substr(0, kLdapIdBytes);
}

}  // namespace

struct LdapLogins::Attempt {
    explicit Attempt(async::Scheduler& scheduler) : done(scheduler) {}

    async::Event done;
    Result<Credential> outcome = directory_down();
    // The directory's last answer, which an outage does not replace.
    Result<Credential> answer = directory_down();
    std::optional<MonotonicTime> answered_at;
};

async::Task<Result<Credential>> LdapLogins::prove_password(std::shared_ptr<const Rules> rules,
                                                           Arrival arrival) {
    const Credentials& given = *arrival.credentials;
    // An empty password makes an anonymous bind, and some servers end a password at a NUL.
    if (given.secret.empty() || given.secret.contains('\0') || !is_ldap_name(given.user) ||
        has_local_user(rules->policy, {lower_case(given.user)})) {
        co_return wrong_credentials();
    }
    const Bytes key = digest_of(rules->salt, given);
    std::optional<Credential> earlier;
    MonotonicTime grace_end{};
    if (const auto found = attempts_.find(key);
        found != attempts_.end() && found->second->answered_at) {
        const Attempt& last = *found->second;
        if (now() < *last.answered_at + options_.settings.cache) {
            co_return last.answer;
        }
        grace_end = *last.answered_at + age_max();
        earlier = last.answer.ok() ? std::optional(*last.answer) : std::nullopt;
    }
    // During an outage, known logins do not wait for a timeout. check_users() notices its end.
    if (!is_down_ || !earlier || now() >= grace_end) {
        Result<Credential> outcome = co_await attempt(key, rules.get(), &arrival);
        if (outcome.ok() || outcome.status().code() == Code::kUnauthenticated || !earlier ||
            now() >= grace_end) {
            co_return outcome;
        }
    }
    earlier->remembered_until = std::min(grace_end, now() + options_.settings.cache);
    co_return *earlier;
}

async::Task<Result<Credential>> LdapLogins::prove_token(Credential credential, std::string host) {
    if (const auto found = known_.find(credential.name);
        found != known_.end() && found->second.checked_at) {
        // Another node may have seen a new password first.
        const Duration trusted_for =
            found->second.user.mark == credential.mark ? age_max() : std::chrono::seconds(1);
        if (now() < *found->second.checked_at + trusted_for) {
            co_return credential;
        }
    }
    const Arrival arrival{.origin = {.host = std::move(host)},
                          .credentials = Credentials{.user = credential.name, .secret = {}}};
    const Result<Credential> outcome =
        co_await attempt(credential.name, /*rules=*/nullptr, &arrival);
    KVSTORE_CO_TRY_OK(outcome.status());
    co_return credential;
}

async::Task<Result<Credential>> LdapLogins::attempt(Bytes key,
                                                    const Rules* rules,
                                                    const Arrival* arrival) {
    const auto found = attempts_.find(key);
    std::shared_ptr<Attempt> attempt = found != attempts_.end() ? found->second : nullptr;
    if (attempt != nullptr && !attempt->done.is_set()) {
        co_await attempt->done;
        co_return attempt->outcome;
    }
    // During an outage, one login at a time finds out whether it is over.
    if (is_down_ && waiting_count_ > 0) {
        co_return directory_down();
    }
    const std::string& host = arrival->origin.host;
    if (waiting_count_ >= kWaitingMax || waiting_of_[host] >= kWaitingOfHostMax) {
        co_return too_many_ldap_logins();
    }
    if (attempts_.size() >= 2 * Gatekeeper::kRememberedMax) {
        // Failed logins go first, so that they cannot take the grace period from the others.
        std::erase_if(attempts_, [](const auto& entry) { return !entry.second->answer.ok(); });
        if (attempts_.size() >= Gatekeeper::kRememberedMax) {
            attempts_.clear();
        }
    }
    attempt = attempts_[key] = attempt ? attempt : std::make_shared<Attempt>(env_.scheduler);
    attempt->done.reset();
    ++waiting_count_;
    ++waiting_of_[host];
    const MonotonicTime begun = now();
    if (rules != nullptr) {
        attempt->outcome = co_await log_in(rules, &*arrival->credentials);
    } else {
        const Status looked_up = co_await look_up(arrival->credentials->user);
        attempt->outcome = looked_up.ok() ? Result<Credential>(Credential()) : looked_up;
    }
    if (attempt->outcome.ok() || attempt->outcome.status().code() == Code::kUnauthenticated) {
        attempt->answer = attempt->outcome;
        attempt->answered_at = begun;
    }
    attempt->done.set();
    --waiting_count_;
    if (--waiting_of_[host] == 0) {
        waiting_of_.erase(host);
    }
    co_return attempt->outcome;
}

async::Task<Result<Credential>> LdapLogins::log_in(const Rules* rules, const Credentials* given) {
    const MonotonicTime begun = now();
    const Result<LdapAccount> account = co_await options_.directory->find(given->user);
    note_answer(account.status());
    if (!account.ok()) {
        co_return failure_for_client(account.status());
    }
    // The directory ignores case and blanks, so only the entry tells who this is.
    if (!account->problem.empty() || has_local_user(rules->policy, account->names) ||
        roles_of(options_.settings.roles, *account).empty()) {
        co_return wrong_credentials();
    }
    const Credential credential{.kind = Credential::Kind::kPassword,
                                .name = std::string(kLdapPrefix) + account->names.front(),
                                .mark = mark_of(*account),
                                .remembered_until = begun + options_.settings.cache};
    KVSTORE_CO_TRY_OK(record(credential.name, *account, begun));
    // Keeps check_users() from forgetting the user while its password is checked.
    const std::shared_ptr<const void> presence = known_.at(credential.name).presence;
    const Credentials exact{.user = credential.mark + account->lockout_stamp,
                            .secret = given->secret};
    KVSTORE_CO_TRY_OK(
        co_await check_password(&*account, digest_of(rules->salt, exact), given->secret));
    note_used({credential.name});
    co_return credential;
}

// `key` changes with the account's password and lockout, so a password is then tried again at once.
async::Task<Status> LdapLogins::check_password(const LdapAccount* account,
                                               Bytes key,
                                               Bytes password) {
    if (const auto wrong = wrong_passwords_.find(key);
        wrong != wrong_passwords_.end() && now() < wrong->second.until) {
        co_return wrong_credentials();
    }
    const MonotonicTime begun = now();
    const Result<bool> is_right =
        co_await options_.directory->check_password(account->dn, std::move(password));
    note_answer(is_right.status());
    if (!is_right.ok()) {
        co_return failure_for_client(is_right.status());
    }
    if (*is_right) {
        wrong_passwords_.erase(key);
        co_return Status();
    }
    if (wrong_passwords_.size() >= Gatekeeper::kRememberedMax) {
        wrong_passwords_.clear();
    }
    WrongPassword& wrong = wrong_passwords_[key];
    wrong.factor = std::clamp(2 * wrong.factor, 1, kWrongFactorMax);
    wrong.until = begun + (wrong.factor * options_.settings.cache);
    co_return wrong_credentials();
}

async::Task<Status> LdapLogins::look_up(std::string name) {
    const MonotonicTime begun = now();
    const std::string plain = name.substr(kLdapPrefix.size());
    Result<LdapAccount> account = co_await options_.directory->find(plain);
    note_answer(account.status());
    if (!account.ok()) {
        co_return failure_for_client(account.status());
    }
    if (account->problem.empty() && account->names.front() != plain) {
        account->problem = "the account has another name now";
    }
    co_return record(name, *account, begun);
}

Status LdapLogins::record(const std::string& name,
                          const LdapAccount& account,
                          MonotonicTime asked_at) {
    Known* const known = find_or_add(name);
    if (known == nullptr) {
        return {Code::kOverloaded, "this node already serves 10,000 LDAP users; use another node"};
    }
    if (known->checked_at > asked_at) {
        return {};
    }
    LdapUser user{.mark = mark_of(account), .roles = roles_of(options_.settings.roles, account)};
    if (!account.problem.empty() || user.roles.empty()) {
        user = {.state = LdapUser::State::kRevoked};
    }
    const bool was_valid = known->checked_at && known->user.state == LdapUser::State::kValid;
    if (was_valid && user.state != LdapUser::State::kValid) {
        log_info("an LDAP user has lost access",
                 {{"user", name},
                  {"reason", account.problem.empty() ? "no group with a role" : account.problem}});
    }
    if (!known->checked_at || now() >= *known->checked_at + age_max() || user != known->user ||
        account.names != known->names) {
        shown_until_ = {};
    }
    known->user = std::move(user);
    known->names = account.names;
    known->checked_at = asked_at;
    return {};
}

LdapLogins::Known* LdapLogins::find_or_add(const std::string& name) {
    if (known_.size() >= kUsersMax && !known_.contains(name)) {
        return nullptr;
    }
    const auto [entry, is_new] = known_.try_emplace(name);
    entry->second.used_at = is_new ? now() : entry->second.used_at;
    return &entry->second;
}

void LdapLogins::note_used(const std::set<std::string>& names) {
    for (const std::string& name : names) {
        if (Known* const known = find_or_add(name)) {
            known->used_at = now();
            known->has_logged_in = true;
        }
    }
}

async::Task<void> LdapLogins::check_users() {
    const auto is_unused = [this](const auto& entry) {
        const Known& known = entry.second;
        // A user who has only sent wrong passwords is not checked again, so it has no grace period.
        const MonotonicTime kept_until =
            known.has_logged_in
                ? known.used_at + age_max()
                : known.checked_at.value_or(known.used_at) + options_.settings.cache;
        return known.presence.use_count() == 1 && now() >= kept_until;
    };
    if (std::erase_if(known_, is_unused) > 0) {
        shown_until_ = {};
    }
    // In turn, so that a user whose lookup always fails does not keep the others from theirs.
    std::set<std::pair<MonotonicTime, std::string>> due;
    for (const auto& [name, known] : known_) {
        if (known.has_logged_in && (is_down_ || !known.checked_at ||
                                    now() >= *known.checked_at + options_.settings.cache)) {
            due.emplace(known.asked_at, name);
        }
    }
    // Half of the directory's threads, so that logins need not wait.
    constexpr std::size_t kCheckedTogether = 8;
    const MonotonicTime begun = now();
    const bool was_down = is_down_;
    for (auto next = due.begin(); next != due.end();) {
        std::vector<async::Task<Status>> lookups;
        for (; next != due.end() && lookups.size() < (was_down ? 1 : kCheckedTogether); ++next) {
            known_.at(next->second).asked_at = now();
            lookups.push_back(look_up(next->second));
        }
        const std::vector<Status> outcomes =
            co_await async::all_of(&env_.scheduler, std::move(lookups));
        if (was_down || !std::ranges::all_of(outcomes, &Status::ok)) {
            co_return;
        }
    }
    if (now() - begun > options_.settings.cache) {
        log_warning(
            "checking the LDAP users takes longer than security.ldap.cache, so changes apply late",
            {{"users", due.size()}, {"help", "raise that setting, or use a nearer server"}});
    }
}

std::shared_ptr<const LdapUsers> LdapLogins::users(const std::shared_ptr<const Policy>& policy) {
    if (std::exchange(shown_policy_, policy) == policy && now() < shown_until_) {
        return shown_;
    }
    shown_until_ = MonotonicTime::max();
    LdapUsers users;
    for (const auto& [name, known] : known_) {
        if (!known.checked_at) {
            continue;
        }
        LdapUser& user = users[name] = known.user;
        user.presence = known.presence;
        if (has_local_user(policy, known.names)) {
            user.state = LdapUser::State::kHidden;
        } else if (now() < *known.checked_at + age_max()) {
            shown_until_ = std::min(shown_until_, *known.checked_at + age_max());
        } else if (user.state == LdapUser::State::kValid) {
            user.state = LdapUser::State::kUnconfirmed;
        }
    }
    const auto is_same = [](const auto& a, const auto& b) {
        return a == b && a.second.presence.lock() == b.second.presence.lock();
    };
    if (!std::ranges::equal(users, *shown_, is_same)) {
        shown_ = std::make_shared<const LdapUsers>(std::move(users));
    }
    return shown_;
}

bool LdapLogins::has_local_user(const std::shared_ptr<const Policy>& policy,
                                const std::vector<std::string>& names) {
    if (std::exchange(indexed_, policy) != policy) {
        local_names_.clear();
        for (const auto& [name, user] : policy->users) {
            const std::size_t skipped = name.starts_with(kLdapPrefix) ? kLdapPrefix.size() : 0;
            local_names_.insert(lower_case(name.substr(skipped)));
        }
    }
    return std::ranges::any_of(names,
                               [this](const auto& name) { return local_names_.contains(name); });
}

void LdapLogins::note_answer(const Status& status) {
    is_down_ = status.code() == Code::kOverloaded ? is_down_ : !status.ok();
}

}  // namespace kvstore::security

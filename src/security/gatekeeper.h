// Judges the callers of one core by the rules that its node shows.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>
#include <vector>

#include "base/bytes.h"
#include "base/status.h"
#include "base/time.h"
#include "env/clock.h"
#include "security/caller.h"
#include "security/policy.h"

namespace kvstore::security {

// What a node last learned about a user of the LDAP directory.
struct LdapUser {
    enum class State : std::uint8_t {
        kValid,
        kRevoked,      // deleted, disabled, or in no group with a role
        kHidden,       // by a local user of that name
        kUnconfirmed,  // the directory has not answered within the grace period
    };

    State state = State::kValid;
    Bytes mark{};
    std::vector<std::string> roles{};
    // The node keeps checking the user while a Caller holds this, even an idle one.
    std::weak_ptr<const void> presence{};

    friend bool operator==(const LdapUser& a, const LdapUser& b) {
        return a.state == b.state && a.mark == b.mark && a.roles == b.roles;
    }
};
// By Credential::name.
using LdapUsers = std::map<std::string, LdapUser>;

// The rules in force on a node. Immutable.
struct Rules {
    std::uint64_t serial = 0;  // rises when anything but `confirmed_until` changes
    std::shared_ptr<const Policy> policy = std::make_shared<const Policy>();
    Stage stage = Stage::kOpen;
    MonotonicTime confirmed_until{};  // from then on named callers are refused
    bool allows_plain = false;        // also at Stage::kRequired
    bool takes_spiffe_ids = false;
    // Why administration, and why everything, is refused: the audit log cannot be written.
    Status for_administration;
    Status for_all;
    std::set<Bytes> withdrawn_signers;            // of tokens
    Bytes salt;                                   // of this run, for digest_of()
    std::shared_ptr<const LdapUsers> ldap_users;  // null: the node has no directory
};

// By which a login is remembered.
[[nodiscard]] Bytes digest_of(ByteView salt, const Credentials& credentials);

// Clients that Stage::kRequired would refuse.
struct Straggler {
    std::string host;
    std::string_view protocol;
    std::string user;  // empty: it has no name
    bool has_tls = false;

    friend auto operator<=>(const Straggler&, const Straggler&) = default;
};
// With the time at which each was seen last, in ms since 1970.
using Stragglers = std::map<Straggler, std::uint64_t>;

// Runs on  One core.
class Gatekeeper {
public:
    static constexpr std::size_t kRememberedMax = 20'000;
    static constexpr std::size_t kStragglersMax = 1'000;  // the newest

    explicit Gatekeeper(env::Clock& clock) : clock_(clock) {}

    void show(std::shared_ptr<const Rules> rules);
    [[nodiscard]] const Rules& rules() const { return *rules_; }

    // Returns: its permissions now, until the next call. Null: it is refused, and refusal() says why.
    [[nodiscard]] const Permissions* find_permissions(Caller* caller) {
        Caller& known = caller != nullptr ? *caller : nameless_;
        return known.serial == serial_ && clock_.now() < known.judged_until
                   ? known.permissions.get()
                   : judge(known);
    }
    // Errors: kUnauthenticated; kUnavailable: the rules are not confirmed, or nothing can be audited.
    Status refusal(const Caller* caller) const;

    // The caller that an arrival without credentials is: nameless, or the user of its certificate.
    [[nodiscard]] static CallerHandle admit(Origin origin);
    // Makes a caller from admit() the user that has its SPIFFE id, if there is one.
    void apply_spiffe_id(Caller& caller);
    // The caller of credentials that were remembered and still hold; else null.
    [[nodiscard]] CallerHandle recall(const Arrival& arrival);
    [[nodiscard]] CallerHandle remember(const Arrival& arrival, Credential credential);
    // Returns: whether this core sees the certificate for the first time.
    bool note_certificate(const std::string& fingerprint);

    [[nodiscard]] const Stragglers& stragglers() const { return stragglers_; }
    // The LDAP users that were judged since the last call.
    [[nodiscard]] std::set<std::string> take_ldap_names() { return std::exchange(ldap_names_, {}); }

private:
    const Permissions* judge(Caller& caller);
    // A certificate without a user names nobody.
    [[nodiscard]] const Credential& credential_of(const Caller& caller) const;
    void update_ldap_caller(Caller& caller);
    void keep(Bytes digest, Credential credential);
    void note_straggler(const Origin& origin, const Credential& credential, std::uint64_t now_ms);

    env::Clock& clock_;
    std::shared_ptr<const Rules> rules_ = std::make_shared<const Rules>();
    std::uint64_t serial_ = 0;
    Caller nameless_;
    std::unordered_map<Bytes, Credential> remembered_;
    std::unordered_map<std::string, std::shared_ptr<const Permissions>> compiled_;  // of `rules_`
    std::shared_ptr<const Policy> indexed_;
    std::unordered_map<std::string_view, std::string_view> spiffe_users_;  // of `indexed_`, by id
    Stragglers stragglers_;
    std::set<std::string> ldap_names_;
};

}  // namespace kvstore::security

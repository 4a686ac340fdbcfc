// The access rules of a cluster: users, roles and API keys. They are rows of the system shard, which
// docs/internals/security.md specifies.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/bytes.h"
#include "base/level.h"
#include "base/status.h"
#include "crypto/password.h"
#include "security/permissions.h"
#include "security/stage.h"

namespace kvstore::security {

// Rises with each change of the rules.
inline constexpr std::string_view kVersionKey = "security/version";
// Every API key begins so, and no password may.
inline constexpr std::string_view kApiKeyPrefix = "kvs_";

inline constexpr std::size_t kNamesMax = 10'000;  // of users, of roles and of keys
inline constexpr std::size_t kGrantsMax = 256;    // of one of them
inline constexpr std::size_t kPasswordsMax = 4;   // of one user
inline constexpr std::size_t kPasswordBytesMax = 512;
inline constexpr std::size_t kPrefixBytesMax = 1024;
inline constexpr std::size_t kChannelPatternBytesMax = 1024;
inline constexpr std::size_t kPolicyBytesMax = 8U << 20U;

// A role, given to a user or a key. A scope that is not everything narrows the role's verbs on
// keys, and leaves out its verbs on the cluster and on channels.
struct Assignment {
    std::string role;
    Scope scope{};

    friend bool operator==(const Assignment&, const Assignment&) = default;
};

// Permissions in the form of Redis' ACL: a verb holds on a key if both the commands and a pattern have it.
struct Selector {
    struct Pattern {
        Verbs verbs = 0;
        Bytes prefix;
        friend bool operator==(const Pattern&, const Pattern&) = default;
    };

    Verbs commands = 0;
    bool forbids_flush = false;  // -@dangerous
    std::vector<Pattern> patterns;
    std::vector<Bytes> channels{};  // patterns, each with both verbs on channels
    // As in "+@all -keys". Without User::has_command_rules they decide nothing: they are kept for
    // later rules to build on, and are empty if `commands` says the same.
    std::string command_rules{};

    // Of its key patterns, and of its channel patterns with `channel_verbs`.
    [[nodiscard]] std::vector<Grant> pattern_grants(Verbs channel_verbs) const;

    friend bool operator==(const Selector&, const Selector&) = default;
};

struct User {
    bool is_disabled = false;
    std::vector<crypto::PasswordHash> passwords;
    std::vector<Assignment> roles;
    std::vector<Selector> selectors;
    bool takes_any_password = false;  // `nopass`; over the Redis protocol only
    // It may use only the Redis protocol, and has no roles. The `commands` of each selector are
    // then the verbs that its allowed commands need, those on channels included.
    bool has_command_rules = false;
    std::string spiffe_id{};  // empty: none. No two users have the same.

    friend bool operator==(const User&, const User&) = default;
};

struct ApiKey {
    Bytes digest;                     // SHA-256 of its text
    std::uint64_t expires_at_ms = 0;  // 0: never
    std::vector<Assignment> roles;

    friend bool operator==(const ApiKey&, const ApiKey&) = default;
};

// Which uses of a keyspace's keys go into the audit log.
enum class Audited : std::uint8_t { kWrites = 1, kAll = 2 };

using Rows = std::vector<std::pair<Bytes, Bytes>>;

struct Policy {
    template <typename T>
    using Named = std::map<std::string, T, std::less<>>;

    std::uint64_t version = 0;  // 0: there are no rules
    StageRecord stage;
    Bytes secret;  // keys are hashed with it for the audit log
    Named<User> users;
    Named<std::vector<Grant>> roles;  // without the built-in ones
    Named<ApiKey> keys;
    std::set<std::string, std::less<>> revoked;  // fingerprints of certificates
    Named<Audited> audited;                      // by keyspace

    // Passes over rows that are not of the rules. Errors: kCorruption that names the row.
    static Result<Policy> of_rows(std::span<const std::pair<Bytes, Bytes>> rows);
    // By key.
    [[nodiscard]] Rows rows() const;
    // Programs below the cluster version of these features cannot read or change such rows.
    [[nodiscard]] bool has_channel_rules() const;
    [[nodiscard]] bool has_command_rules() const;
    [[nodiscard]] bool has_spiffe_ids() const;
    [[nodiscard]] bool has_exact_grants() const;
    [[nodiscard]] bool has_free_user_names() const;

    // Null: there is none of this name, also not built in.
    [[nodiscard]] const std::vector<Grant>* find_role(std::string_view name) const;
    [[nodiscard]] std::vector<Grant> grants_of(std::span<const Assignment> assignments) const;
    // Those that hold in every protocol, so none for a user with command rules.
    [[nodiscard]] std::vector<Grant> grants_of(const User& user) const;
    [[nodiscard]] Permissions permissions_of(const User& user) const;

    friend bool operator==(const Policy&, const Policy&) = default;
};

// Of the row kVersionKey; 0: it is damaged.
[[nodiscard]] std::uint64_t version_of_row(ByteView stored);

[[nodiscard]] const Policy::Named<std::vector<Grant>>& built_in_roles();

// Whether Credential::label() gives such a name to a caller that is no local user.
[[nodiscard]] bool is_reserved_user_name(std::string_view name);

// Whether rules may come into force: names, limits, roles that exist, and an administrator.
// Errors: kInvalidArgument, kTooLarge, kConflict; each says what and how to repair it.
Status check_policy(const Policy& policy);
// Errors: kInvalidArgument.
Status check_new_password(ByteView password);

}  // namespace kvstore::security

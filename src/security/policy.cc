#include "security/policy.h"

#include <algorithm>
#include <iterator>

#include "base/clean_text.h"
#include "base/text/ascii.h"
#include "security/caller.h"
#include "security/ldap/directory.h"
#include "security/proxy/forwarded.h"

namespace kvstore::security {
namespace {

Status bad_rule(std::string message) {
    return {Code::kInvalidArgument, std::move(message)};
}

bool is_spelled_with(std::string_view name, std::string_view signs) {
    constexpr std::size_t kNameBytesMax = 128;
    return !name.empty() && name.size() <= kNameBytesMax && has_letters_or(name, signs);
}

std::string shown_name(std::string_view name) {
    return "'" + clean_text(name.substr(0, 128)) + "'";
}

Status check_count(std::size_t count, std::size_t count_max, std::string_view what) {
    if (count > count_max) {
        return {Code::kTooLarge,
                "at most " + std::to_string(count_max) + " " + std::string(what) + " are allowed"};
    }
    return {};
}

Status check_scope(const Scope& scope) {
    if (scope.keyspace != kEveryKeyspace && scope.keyspace != kEveryDatabase &&
        !is_spelled_with(scope.keyspace, "._-/")) {
        return bad_rule(shown_name(scope.keyspace) +
                        " is not a keyspace; use its name, redis/* or *");
    }
    if (scope.is_exact && scope.prefix.empty()) {
        return bad_rule("a grant on a single key needs that key, which cannot be empty");
    }
    return check_count(scope.prefix.size(),
                       kPrefixBytesMax,
                       scope.is_exact ? "bytes of a granted key" : "bytes of a prefix");
}

Status check_channel_pattern(ByteView pattern) {
    if (pattern.empty()) {
        return bad_rule("a channel pattern is empty; use * for every channel");
    }
    return check_count(pattern.size(), kChannelPatternBytesMax, "bytes of a channel pattern");
}

Status check_channel_grant(const Grant& grant) {
    if ((grant.verbs & kChannelVerbs) == 0) {
        return grant.channel.empty() ? Status()
                                     : bad_rule("only publish and subscribe accept a channel");
    }
    if ((grant.verbs & ~kChannelVerbs) != 0) {
        return bad_rule("grant publish and subscribe separately from the other actions");
    }
    return check_channel_pattern(grant.channel);
}

Status check_assignments(const Policy& policy, std::span<const Assignment> assignments) {
    KVSTORE_TRY_OK(check_count(assignments.size(), kGrantsMax, "roles"));
    for (const Assignment& each : assignments) {
        KVSTORE_TRY_OK(check_scope(each.scope));
        if (each.scope.is_exact) {
            return bad_rule("only a role can have a single key; use `kvstore role grant`");
        }
        if (policy.find_role(each.role) == nullptr) {
            return bad_rule("its role " + shown_name(each.role) +
                            " would not exist; `kvstore role list` shows the roles");
        }
        const auto built_in = built_in_roles().find(each.role);
        if (built_in != built_in_roles().end() && !each.scope.is_everything() &&
            (built_in->second.front().verbs & ~kKeyVerbs) != 0) {
            return bad_rule("the role " + shown_name(each.role) +
                            " applies to the whole cluster, and cannot have a keyspace or prefix");
        }
    }
    return {};
}

Status check_entry(const Policy& policy, const User& user) {
    KVSTORE_TRY_OK(check_count(user.passwords.size(), kPasswordsMax, "passwords"));
    if (user.has_command_rules && !user.roles.empty()) {
        return bad_rule(
            "a user cannot have both roles and rules for single Redis commands or categories; use "
            "two users, or begin ACL SETUSER with reset");
    }
    std::size_t patterns = 0;
    std::size_t channels = 0;
    for (const Selector& selector : user.selectors) {
        patterns += std::max<std::size_t>(selector.patterns.size(), 1);
        for (const Selector::Pattern& pattern : selector.patterns) {
            KVSTORE_TRY_OK(check_scope({.prefix = pattern.prefix}));
        }
        channels += selector.channels.size();
        for (const Bytes& channel : selector.channels) {
            KVSTORE_TRY_OK(check_channel_pattern(channel));
        }
    }
    KVSTORE_TRY_OK(check_count(channels, kGrantsMax, "channel patterns"));
    KVSTORE_TRY_OK(check_count(patterns, kGrantsMax, "key patterns"));
    return check_assignments(policy, user.roles);
}

Status check_entry(const Policy& policy, const ApiKey& key) {
    return check_assignments(policy, key.roles);
}

Status check_entry(const Policy& /*policy*/, const std::vector<Grant>& grants) {
    for (const Grant& grant : grants) {
        KVSTORE_TRY_OK(check_scope(grant.scope));
        KVSTORE_TRY_OK(check_channel_grant(grant));
        if ((grant.verbs & ~kScopedVerbs) != 0 && !grant.scope.is_everything()) {
            return bad_rule("only list, read, write and link accept a keyspace or a prefix");
        }
    }
    return check_count(grants.size(), kGrantsMax, "grants");
}

Status check_name(std::string_view name, const ApiKey& /*key*/) {
    return is_spelled_with(name, "._-@")
               ? Status()
               : bad_rule(shown_name(name) +
                          " is not a valid key name; use 1 to 128 of a-z A-Z 0-9 . _ - @");
}

// Such a user blocks the tokens that have its name as their subject, and cannot log in.
bool only_blocks(const User& user) {
    return user.is_disabled && user.passwords.empty();
}

// An issuer of tokens or certificates chooses names as freely as an LDAP directory does.
Status check_name(std::string_view name, const User& user) {
    if (!is_ldap_name(name)) {
        return bad_rule(shown_name(name) +
                        " is not a valid user name; use 1 to 256 bytes of UTF-8 without control "
                        "characters");
    }
    if (is_reserved_user_name(name) && !only_blocks(user)) {
        return bad_rule(shown_name(name) +
                        " is not a valid user name, because kvstore uses (owner), (node) and names "
                        "that begin with key:, jwt: or ldap: for other callers; choose another");
    }
    return {};
}

Status check_name(std::string_view name, const std::vector<Grant>& /*role*/) {
    return is_ldap_name(name) ? Status()
                              : bad_rule(shown_name(name) +
                                         " is not a valid role name; use 1 to 256 bytes of UTF-8 "
                                         "without control characters");
}

template <typename T>
Status check_entries(const Policy& policy,
                     const Policy::Named<T>& entries,
                     const std::string& kind) {
    for (const auto& [name, entry] : entries) {
        KVSTORE_TRY_OK(check_name(name, entry));
        if (const Status checked = check_entry(policy, entry); !checked.ok()) {
            return checked.with_context(kind + " " + shown_name(name));
        }
    }
    return check_count(entries.size(), kNamesMax, kind + "s");
}

void add_grants(std::vector<Grant>& to, const Selector& selector, Verbs channel_verbs) {
    if (const Verbs on_cluster = selector.commands & kAllVerbs & ~kKeyVerbs; on_cluster != 0) {
        to.push_back({.verbs = on_cluster});
    }
    std::ranges::move(selector.pattern_grants(channel_verbs), std::back_inserter(to));
}

Status check_spiffe_ids(const Policy& policy) {
    std::map<std::string_view, std::string_view> holders;
    for (const auto& [name, user] : policy.users) {
        if (user.spiffe_id.empty()) {
            continue;
        }
        if (!is_spiffe_id(user.spiffe_id)) {
            return bad_rule(shown_name(user.spiffe_id) +
                            " is not a valid SPIFFE id; use spiffe://TRUST-DOMAIN/PATH, such as "
                            "spiffe://cluster.local/ns/shop/sa/cart, of at most 2,048 bytes");
        }
        if (const auto [holder, is_new] = holders.emplace(user.spiffe_id, name); !is_new) {
            return {Code::kConflict,
                    "the users " + shown_name(holder->second) + " and " + shown_name(name) +
                        " cannot have the same SPIFFE id; remove it from one with `kvstore user "
                        "spiffe NAME none`"};
        }
    }
    return {};
}

bool has_administrator(const Policy& policy) {
    return std::ranges::any_of(policy.users, [&policy](const auto& entry) {
        return !entry.second.is_disabled &&
               Permissions(policy.grants_of(entry.second)).has(Verb::kSecure);
    });
}

}  // namespace

const Policy::Named<std::vector<Grant>>& built_in_roles() {
    using enum Verb;
    static const Policy::Named<std::vector<Grant>> kRoles{
        {"reader", {{.verbs = verbs_of(kList, kRead)}, channel_grant(verbs_of(kSubscribe))}},
        {"writer", {{.verbs = kKeyVerbs}, channel_grant(kChannelVerbs)}},
        {"operator", {{.verbs = verbs_of(kObserve, kOperate)}}},
        {"auditor", {{.verbs = verbs_of(kObserve, kAudit)}}},
        {"backup", {{.verbs = verbs_of(kObserve, kBackup)}}},
        {"admin", {{.verbs = kAllVerbs}, channel_grant(kChannelVerbs)}}};
    return kRoles;
}

bool is_reserved_user_name(std::string_view name) {
    return Credential::key_in_label(name) || name.starts_with("jwt:") ||
           name.starts_with("ldap:") || name == "(owner)" || name == "(node)";
}

bool Policy::has_free_user_names() const {
    return std::ranges::any_of(users, [](const auto& entry) {
        return !is_spelled_with(entry.first, "._-@") && !only_blocks(entry.second);
    });
}

const std::vector<Grant>* Policy::find_role(std::string_view name) const {
    for (const auto* const known : {&built_in_roles(), &roles}) {
        if (const auto found = known->find(name); found != known->end()) {
            return &found->second;
        }
    }
    return nullptr;
}

std::vector<Grant> Policy::grants_of(std::span<const Assignment> assignments) const {
    std::vector<Grant> grants;
    for (const Assignment& assignment : assignments) {
        const std::vector<Grant>* const role = find_role(assignment.role);
        const Verbs kept = kScopedVerbs | (assignment.scope.is_everything() ? kAllVerbs : 0);
        for (const Grant& grant : role != nullptr ? std::span(*role) : std::span<const Grant>()) {
            if ((grant.verbs & kChannelVerbs) != 0) {
                if (assignment.scope.is_everything()) {
                    grants.push_back(grant);
                }
            } else if (auto scope = grant.scope.within(assignment.scope)) {
                grants.push_back({.verbs = grant.verbs & kept, .scope = *std::move(scope)});
            }
        }
    }
    return grants;
}

std::vector<Grant> Selector::pattern_grants(Verbs channel_verbs) const {
    std::vector<Grant> grants;
    grants.reserve(patterns.size() + channels.size());
    for (const Pattern& pattern : patterns) {
        grants.push_back(
            {.verbs = pattern.verbs & commands & kKeyVerbs,
             .scope = {.keyspace = std::string(kEveryDatabase), .prefix = pattern.prefix}});
    }
    for (const Bytes& channel : channels) {
        if ((channel_verbs & kChannelVerbs) != 0) {
            grants.push_back(channel_grant(channel_verbs & kChannelVerbs, channel));
        }
    }
    return grants;
}

std::vector<Grant> Policy::grants_of(const User& user) const {
    if (user.has_command_rules) {
        return {};
    }
    std::vector<Grant> grants = grants_of(user.roles);
    for (const Selector& selector : user.selectors) {
        add_grants(grants, selector, kChannelVerbs);
    }
    return grants;
}

Permissions Policy::permissions_of(const User& user) const {
    if (!user.has_command_rules) {
        return Permissions(grants_of(user));
    }
    std::vector<Grant> grants;
    std::vector<SelectorPermissions> selectors;
    for (const Selector& selector : user.selectors) {
        add_grants(grants, selector, selector.commands);
        selectors.push_back({.command_rules = selector.command_rules,
                             .keys = Permissions(selector.pattern_grants(0)).in(kEveryDatabase),
                             .channels = selector.channels});
    }
    return Permissions(grants, std::move(selectors));
}

Status check_policy(const Policy& policy) {
    KVSTORE_TRY_OK(check_entries(policy, policy.users, "user"));
    KVSTORE_TRY_OK(check_entries(policy, policy.roles, "role"));
    KVSTORE_TRY_OK(check_entries(policy, policy.keys, "key"));
    KVSTORE_TRY_OK(check_spiffe_ids(policy));
    for (const auto& [name, grants] : built_in_roles()) {
        if (policy.roles.contains(name)) {
            return bad_rule("the role " + shown_name(name) + " is built in; choose another name");
        }
    }
    for (const auto& [keyspace, audited] : policy.audited) {
        if (!is_spelled_with(keyspace, "._-/")) {
            return bad_rule(shown_name(keyspace) + " is not a valid keyspace name");
        }
    }
    // In Redis it turns logins off, and gives this user's permissions to clients that do not log in.
    if (const auto user = policy.users.find("default"); user != policy.users.end() &&
                                                        user->second.takes_any_password &&
                                                        !user->second.is_disabled) {
        return bad_rule(
            "the user 'default' cannot be enabled with nopass; give it a password. To admit "
            "clients without a login, run `kvstore security relax`");
    }
    if (!has_administrator(policy)) {
        return {
            Code::kConflict,
            "no enabled user would have the permission 'secure'; make another administrator first"};
    }
    return {};
}

Status check_new_password(ByteView password) {
    if (password.empty() || password.size() > kPasswordBytesMax ||
        password.starts_with(kApiKeyPrefix)) {
        return bad_rule(
            "a password must have 1 to 512 bytes and must not begin with kvs_, the prefix of API "
            "keys");
    }
    return {};
}

}  // namespace kvstore::security

#include "frontend/resp/commands/acl_rules.h"

#include <algorithm>
#include <array>
#include <optional>
#include <string_view>
#include <utility>

#include "base/text/ascii.h"
#include "base/upgrade/feature.h"
#include "crypto/digest.h"
#include "frontend/resp/command.h"
#include "frontend/resp/commands/family.h"
#include "redis/command_rules.h"
#include "security/secrets.h"

namespace kvstore::resp {
namespace {

using security::Selector;
using security::Verbs;
using security::verbs_of;

constexpr Verbs kAclRead = verbs_of(security::Verb::kList, security::Verb::kRead);
constexpr Verbs kAclWrite = verbs_of(security::Verb::kWrite);
constexpr Verbs kAclInfo = verbs_of(security::Verb::kObserve);
constexpr Verbs kAclAdmin = security::kAllVerbs & ~security::kKeyVerbs;

Status refused_rule(ByteView rule, std::string_view why) {
    const bool is_secret = rule.starts_with('>') || rule.starts_with('<');
    return {Code::kInvalidArgument,
            "Error in ACL SETUSER modifier '" + Bytes(rule.substr(0, is_secret ? 1 : 128)) +
                "': " + std::string(why)};
}

// 0: every user without command rules has these commands. Nullopt: verbs cannot express it.
std::optional<Verbs> verbs_of_commands(std::string_view name) {
    constexpr auto kNames =
        std::to_array<std::pair<std::string_view, Verbs>>({{"@all", security::kAllVerbs},
                                                           {"@read", kAclRead},
                                                           {"@write", kAclWrite},
                                                           {"@admin", kAclAdmin},
                                                           {"info", kAclInfo},
                                                           {"@connection", 0},
                                                           {"@transaction", 0},
                                                           {"@pubsub", 0},
                                                           {"ping", 0},
                                                           {"select", 0},
                                                           {"hello", 0},
                                                           {"auth", 0},
                                                           {"multi", 0},
                                                           {"exec", 0},
                                                           {"discard", 0}});
    const auto* const found = std::ranges::find(kNames, name, &decltype(kNames)::value_type::first);
    return found != kNames.end() ? std::optional(found->second) : std::nullopt;
}

std::string_view target_of_rule(std::string_view rule) {
    return rule.substr(rule.empty() ? 0 : 1);
}

// Rules that give its verbs. Unlike acl_commands_text(), they leave nothing out.
std::string rules_of_verbs(const Selector& selector) {
    if (selector.commands == security::kAllVerbs && !selector.forbids_flush) {
        return "+@all";
    }
    const bool administers = (selector.commands & kAclAdmin & ~kAclInfo) != 0;
    std::string rules = "-@all";
    rules += (selector.commands & kAclRead) != 0 ? " +@read" : "";
    rules += (selector.commands & kAclWrite) != 0 ? " +@write" : "";
    rules += selector.forbids_flush ? " -@dangerous" : "";
    rules += administers ? " +@admin" : "";
    if (((selector.commands & kAclInfo) != 0) != administers) {
        rules += administers ? " -info" : " +info";
    }
    return rules;
}

std::string command_rules_of(const Selector& selector) {
    return selector.command_rules.empty() ? rules_of_verbs(selector) : selector.command_rules;
}

// A rule replaces the earlier ones for its target and for that target's subcommands.
Status apply_commands(Selector& selector, ByteView rule, std::string_view word) {
    constexpr std::size_t kRulesBytesMax = 8U << 10U;
    const std::string_view target = target_of_rule(word);
    if (!redis::is_rule_target(command_table(), target)) {
        return refused_rule(rule, "Unknown command or category name in ACL");
    }
    if (const CommandSpec* const spec = command_table().find(target);
        word.starts_with('-') && spec != nullptr && spec->has(kFlagNoAuth)) {
        return refused_rule(rule, "every client may use this command, even without a login");
    }
    const std::string before = target == "@all" ? "" : command_rules_of(selector);
    std::string& rules = selector.command_rules;
    rules.clear();
    for (std::string_view rest = before; !rest.empty();) {
        const std::string_view earlier = take_until(rest, ' ');
        const std::string_view name = target_of_rule(earlier);
        if (name != target && name.substr(0, name.find('|')) != target) {
            rules.append(earlier).append(" ");
        }
    }
    rules += word;
    return rules.size() <= kRulesBytesMax
               ? Status()
               : refused_rule(rule, "a selector has at most 8 KiB of rules for commands");
}

Status apply_pattern(Selector& selector, ByteView rule) {
    const std::size_t tilde = rule.find('~');
    const std::string letters =
        rule.starts_with('%') ? redis::lower_case(rule.substr(1, tilde - 1)) : "rw";
    if (tilde == ByteView::npos || letters.empty() ||
        letters.find_first_not_of("rw") != std::string::npos) {
        return refused_rule(rule, "Syntax error");
    }
    const ByteView pattern = rule.substr(tilde + 1);
    if (pattern.empty() || pattern.find_first_of("*?[\\") != pattern.size() - 1 ||
        !pattern.ends_with('*')) {
        return refused_rule(rule,
                            "only a prefix and a star are accepted, as in ~cart:*, since scans and "
                            "watches cannot be authorized by other patterns");
    }
    const Verbs verbs =
        (letters.contains('r') ? kAclRead : 0) | (letters.contains('w') ? kAclWrite : 0);
    const ByteView prefix = pattern.substr(0, pattern.size() - 1);
    const auto known = std::ranges::find(selector.patterns, prefix, &Selector::Pattern::prefix);
    if (known != selector.patterns.end()) {
        known->verbs |= verbs;
    } else if (selector.patterns.size() >= security::kGrantsMax) {
        return refused_rule(rule, "a user has at most 256 key patterns");
    } else {
        selector.patterns.push_back({.verbs = verbs, .prefix = Bytes(prefix)});
    }
    return {};
}

bool has_every_channel(const Selector& selector) {
    return std::ranges::count(selector.channels, security::kEveryChannel) > 0;
}

void add_channel(Selector& selector, ByteView pattern) {
    if (pattern == security::kEveryChannel) {
        selector.channels.clear();
    }
    if (!has_every_channel(selector) && std::ranges::count(selector.channels, pattern) == 0) {
        selector.channels.emplace_back(pattern);
    }
}

Status apply_channel(Selector& selector, ByteView rule) {
    const ByteView pattern = rule.substr(1);
    if (pattern.empty() || pattern.find_first_of(ByteView(" \t\r\n\0", 5)) != ByteView::npos) {
        return refused_rule(rule, "Syntax error");
    }
    if (pattern != security::kEveryChannel && has_every_channel(selector)) {
        return refused_rule(rule,
                            "the user has every channel already; put resetchannels before the "
                            "patterns that it should keep");
    }
    add_channel(selector, pattern);
    if (selector.channels.size() > security::kGrantsMax) {
        return refused_rule(rule, "a user has at most 256 channel patterns");
    }
    return {};
}

Status apply_to_selector(Selector& selector, ByteView rule) {
    const std::string word = redis::lower_case(rule);
    if (word == "allcommands" || word == "nocommands") {
        return apply_commands(selector, rule, word == "allcommands" ? "+@all" : "-@all");
    }
    if (word.starts_with('+') || word.starts_with('-')) {
        return apply_commands(selector, rule, word);
    }
    if (word == "allkeys" || word.starts_with('~') || word.starts_with('%')) {
        return apply_pattern(selector, word == "allkeys" ? "~*" : rule);
    }
    if (word == "resetkeys") {
        selector.patterns.clear();
        return {};
    }
    if (word == "allchannels" || word.starts_with('&')) {
        return apply_channel(selector, word == "allchannels" ? "&*" : rule);
    }
    if (word == "resetchannels") {
        selector.channels.clear();
        return {};
    }
    return refused_rule(rule, "Syntax error");
}

Status apply_password(security::User& user, ByteView rule, const PasswordHashes& hashes) {
    crypto::PasswordHash named{
        .algorithm = crypto::PasswordHash::Algorithm::kSha256, .salt = {}, .hash = {}};
    if (rule.starts_with('#') || rule.starts_with('!')) {
        named.hash = security::parse_hex_text(rule.substr(1)).value_or("");
        if (named.hash.size() != crypto::kDigestSize) {
            return refused_rule(rule.substr(0, 1),
                                "The password hash must be exactly 64 hexadecimal characters");
        }
    } else if (const auto found = hashes.find(rule.substr(1)); found != hashes.end()) {
        named = found->second;
    }
    // GETUSER shows the hash of a record that has a salt.
    if (const auto known =
            std::ranges::find(user.passwords, named.hash, &crypto::PasswordHash::hash);
        known != user.passwords.end()) {
        named = *known;
    }
    const std::size_t removed = std::erase_if(
        user.passwords, [&named](const auto& each) { return each.hash == named.hash; });
    if (rule.starts_with('<') || rule.starts_with('!')) {
        return removed > 0
                   ? Status()
                   : refused_rule(
                         rule,
                         "The password you are trying to remove from the user does not exist");
    }
    if (named.hash.empty() || user.passwords.size() >= security::kPasswordsMax) {
        return refused_rule(rule.substr(0, 1),
                            "a user has at most 4 passwords; begin with resetpass");
    }
    user.passwords.push_back(std::move(named));
    user.takes_any_password = false;
    return {};
}

// `text` stands between the brackets.
Status add_selector(security::User& user, ByteView text) {
    if (user.selectors.size() >= security::kGrantsMax) {
        return refused_rule("(", "a user has at most 256 selectors");
    }
    Selector& selector = user.selectors.emplace_back();
    while (!text.empty()) {
        const ByteView rule = take_until(text, ' ');
        KVSTORE_TRY_OK(rule.empty() ? Status() : apply_to_selector(selector, rule));
    }
    return {};
}

Status apply_to_user(security::User& user, ByteView rule, const PasswordHashes& hashes) {
    const std::string word = redis::lower_case(rule);
    const bool takes_away = word.starts_with('-') || word == "nocommands" || word == "resetkeys" ||
                            word == "resetchannels" || word == "clearselectors";
    if (takes_away && !user.roles.empty()) {
        return refused_rule(rule,
                            "the user's roles would still apply; remove them with `kvstore user "
                            "revoke`, or begin with reset");
    }
    if (word == "on" || word == "off") {
        user.is_disabled = word == "off";
    } else if (word == "reset") {
        user = {.is_disabled = true, .passwords = {}, .roles = {}, .selectors = {Selector()}};
    } else if (word == "resetpass" || word == "nopass") {
        user.passwords.clear();
        user.takes_any_password = word == "nopass";
    } else if (word == "clearselectors") {
        user.selectors.resize(1);
    } else if (word.find_first_of("><#!") == 0) {
        return apply_password(user, rule, hashes);
    } else if (word.starts_with('(')) {
        return add_selector(user, rule.substr(1, rule.size() - 2));
    } else if (!word.empty() && word != "sanitize-payload" && word != "skip-sanitize-payload") {
        return apply_to_selector(user.selectors.front(), rule);
    }
    return {};
}

// Also one that opens or closes a selector of several words.
bool is_rule(ByteView word) {
    security::User anyone;
    anyone.selectors.resize(1);
    if (!word.starts_with('(') && apply_to_user(anyone, word, {}).ok()) {
        return true;
    }
    word.remove_prefix(word.starts_with('(') ? 1 : 0);
    word.remove_suffix(word.ends_with(')') ? 1 : 0);
    return add_selector(anyone, word).ok();
}

bool lets_flush(const Selector& selector) {
    return std::ranges::any_of(selector.patterns, [&selector](const Selector::Pattern& pattern) {
        return pattern.prefix.empty() && (pattern.verbs & selector.commands & kAclWrite) != 0;
    });
}

// Sets the selector's verbs from its rules. Returns: false if verbs cannot express them.
bool express_as_verbs(Selector& selector) {
    selector.commands = 0;
    selector.forbids_flush = false;
    for (std::string_view rest = selector.command_rules; !rest.empty();) {
        const std::string_view rule = take_until(rest, ' ');
        const bool adds = rule.starts_with('+');
        const std::optional<Verbs> verbs =
            rule == "-@dangerous" ? kAclAdmin : verbs_of_commands(target_of_rule(rule));
        if (!verbs || (!adds && *verbs == 0)) {
            return false;
        }
        selector.commands = adds ? selector.commands | *verbs : selector.commands & ~*verbs;
        selector.forbids_flush = selector.forbids_flush || rule == "-@dangerous";
    }
    return !selector.forbids_flush || !lets_flush(selector);
}

void derive_verbs(security::User& user, Level level) {
    for (Selector& selector : user.selectors) {
        selector.command_rules = command_rules_of(selector);
        // Only `reset` switches back. As verbs, rules such as -@all and -@dangerous forbid less.
        user.has_command_rules = user.has_command_rules || !express_as_verbs(selector);
    }
    for (Selector& selector : user.selectors) {
        if (user.has_command_rules) {
            selector.commands = redis::verbs_needed_by(command_table(), selector.command_rules);
            selector.forbids_flush = false;
        } else if (level < features::kCommandRules.level ||
                   selector.command_rules == rules_of_verbs(selector)) {
            selector.command_rules.clear();
        }
    }
}

}  // namespace

Status apply_acl_rules(security::User& user,
                       std::span<const ByteView> rules,
                       const PasswordHashes& hashes,
                       Level level) {
    const bool stores_channels = level >= features::kChannelRules.level;
    user.selectors.resize(std::max<std::size_t>(user.selectors.size(), 1));
    for (std::size_t at = 0; at < rules.size(); ++at) {
        Bytes rule(rules[at]);
        while (rule.starts_with('(') && !rule.ends_with(')')) {
            if (++at == rules.size()) {
                return refused_rule("(", "Unmatched parenthesis in acl selector");
            }
            rule.append(" ").append(rules[at]);
        }
        if (stores_channels || !redis::equals_ignoring_case(rule, "resetchannels")) {
            KVSTORE_TRY_OK(apply_to_user(user, rule, hashes));
        }
    }
    for (Selector& selector : user.selectors) {
        if (!stores_channels && has_every_channel(selector)) {
            selector.channels.clear();
        }
    }
    derive_verbs(user, level);
    return {};
}

std::string acl_rules_without_secrets(std::span<const ByteView> rules) {
    std::string text;
    for (const ByteView rule : rules) {
        text += ' ';
        if (rule.find_first_of("><#!") == 0) {
            text.append(rule.substr(0, 1)).append("(hidden)");
        } else {
            text += is_rule(rule) ? rule : ByteView("(hidden)");
        }
    }
    return text;
}

std::string acl_commands_text(const security::User& user, const Selector& selector) {
    if (user.has_command_rules) {
        return selector.command_rules;
    }
    if (selector.commands == security::kAllVerbs) {
        return "+@all";
    }
    std::string text = selector.forbids_flush ? "-@all -@dangerous" : "-@all";
    text += (selector.commands & kAclRead) == kAclRead ? " +@read" : "";
    text += (selector.commands & kAclWrite) != 0 ? " +@write" : "";
    if ((selector.commands & kAclAdmin) == kAclAdmin) {
        return text + " +@admin";
    }
    return text + ((selector.commands & kAclInfo) != 0 ? " +info" : "");
}

std::string acl_keys_text(const Selector& selector) {
    std::string text;
    for (const Selector::Pattern& pattern : selector.patterns) {
        text += text.empty() ? "" : " ";
        if (pattern.verbs != security::kKeyVerbs) {
            text += pattern.verbs == kAclWrite ? "%W" : "%R";
        }
        text += "~" + pattern.prefix + "*";
    }
    return text;
}

std::string acl_channels_text(const Selector& selector) {
    std::string text;
    for (const Bytes& channel : selector.channels) {
        text += (text.empty() ? "&" : " &") + channel;
    }
    return text;
}

std::vector<Selector> acl_selectors(const security::Policy& policy, const security::User& user) {
    std::vector<Selector> selectors = user.selectors;
    const std::vector<security::Grant> grants = policy.grants_of(user.roles);
    for (const security::Grant& grant : grants) {
        if (grant.channel.empty() && grant.scope.keyspace.ends_with('*') && !grant.scope.is_exact) {
            selectors.push_back(
                {.commands = grant.verbs,
                 .patterns = {{.verbs = security::kKeyVerbs, .prefix = grant.scope.prefix}}});
        }
    }
    selectors.resize(std::max<std::size_t>(selectors.size(), 1));
    // Channels do not depend on a selector's commands, so those of the roles are shown in the first.
    for (const Bytes& pattern : security::channel_patterns_of(grants, security::kChannelVerbs)) {
        add_channel(selectors.front(), pattern);
    }
    return selectors;
}

}  // namespace kvstore::resp

#include "redis/command_rules.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "access/permissions.h"
#include "base/text/ascii.h"
#include "redis/channel_permissions.h"
#include "redis/key_flags.h"

namespace kvstore::redis {
namespace {

using security::Verb;
using security::Verbs;
using security::verbs_of;

constexpr Categories kAdminCategories = category_named("@admin") | category_named("@dangerous");

// The categories that do not follow from a row.
constexpr auto kListedCategories = std::to_array<std::pair<Categories, std::string_view>>({
    {kAdminCategories, "acl|save client|list client|no-evict lastsave role"},
    {category_named("@dangerous"), "flushall flushdb info keys restore sort sort_ro swapdb"},
    {category_named("@keyspace"), "dbsize flushall flushdb swapdb"},
    {category_named("@set") | category_named("@sortedset"), "sort sort_ro"},
    {category_named("@write"),
     "function|delete function|flush function|load function|restore loadfromfile"},
    {category_named("@read"), "lolwut"},
    {category_named("@connection"), "command"},
});

// These show more to a caller with a further verb. A rule allows the whole command, so that its
// reply does not depend on the verbs of other commands.
constexpr auto kFurtherVerbs = std::to_array<std::pair<Verb, std::string_view>>({
    {Verb::kSecure, "slowlog|get"},
    {Verb::kOperate, "config|get"},
    {Verb::kObserve, "function|list"},
    {Verb::kSubscribe, "subscribe psubscribe ssubscribe"},
});

// Rules for them match nothing, and are accepted so that a user can be copied from Redis.
constexpr std::string_view kRedisOnlyCommands =
    "acl|load asking cluster debug failover latency|graph migrate module|load module|loadex "
    "module|unload pfdebug pfselftest psync replconf restore-asking sync";

// The name of a command also stands for its subcommands.
bool is_named(CommandId command, std::string_view name) {
    const std::size_t bar = name.find('|');
    return name.substr(0, bar) == command.spec->name &&
           (bar == std::string_view::npos ||
            (command.subcommand != nullptr && name.substr(bar + 1) == command.subcommand->name));
}

bool is_among(CommandId command, std::string_view names) {
    while (!names.empty()) {
        if (is_named(command, take_until(names, ' '))) {
            return true;
        }
    }
    return false;
}

Permission permission_needed_by(CommandId command) {
    const Permission of_command = command.spec->permission;
    return command.subcommand != nullptr ? command.subcommand->permission.value_or(of_command)
                                         : of_command;
}

// Other than those on keys.
Verbs verbs_of_permission(Permission permission) {
    switch (permission) {
        case Permission::kReadPolicy: return verbs_of(Verb::kAudit);
        case Permission::kChangePolicy: return verbs_of(Verb::kSecure);
        case Permission::kPublish: return verbs_of(Verb::kPublish);
        default: break;
    }
    const std::optional<Verb> verb = cluster_verb_of(permission);
    return verb ? verbs_of(*verb) : 0;
}

Categories derive_categories(CommandId command) {
    const CommandSpec& spec = *command.spec;
    const Permission permission = permission_needed_by(command);
    const bool is_help = command.subcommand != nullptr && command.subcommand->name == "help";
    const bool is_on_data = !is_help && !spec.has(kFlagScript) &&
                            (command.subcommand == nullptr || permission == Permission::kKeys);
    const bool administers =
        spec.has(kFlagAdmin) ||
        (verbs_of_permission(permission) & ~verbs_of(Verb::kObserve, Verb::kPublish)) != 0;
    Categories all =
        category_named(spec.category) | category_named(spec.has(kFlagFast) ? "@fast" : "@slow");
    all |= is_on_data && spec.has(kFlagWrite) ? category_named("@write") : 0;
    all |= is_on_data && spec.has(kFlagReadonly) ? category_named("@read") : 0;
    all |= spec.has(kFlagBlocks) && spec.has(kFlagProgram) ? category_named("@blocking") : 0;
    all |= administers && !is_help ? kAdminCategories : 0;
    for (const auto& [categories, names] : kListedCategories) {
        all |= is_among(command, names) ? categories : 0;
    }
    return all;
}

bool matches_rule(CommandId command, bool adds, std::string_view target) {
    if (!target.starts_with('@')) {
        return is_named(command, target);
    }
    const Categories own = command.categories();
    // Unlike in Redis, +@slow does not add ACL SETUSER, nor +@write FUNCTION LOAD.
    const bool is_withheld = adds && (own & category_named("@admin")) != 0;
    return target == "@all" ||
           (category_named(target) & (is_withheld ? kAdminCategories : own)) != 0;
}

bool rules_allow(std::string_view rules, CommandId command) {
    bool is_allowed = false;
    while (!rules.empty()) {
        const std::string_view rule = take_until(rules, ' ');
        const bool adds = rule.starts_with('+');
        if (adds != is_allowed && !rule.empty() && matches_rule(command, adds, rule.substr(1))) {
            is_allowed = adds;
        }
    }
    return is_allowed;
}

// Of a command without key arguments.
std::optional<Verb> find_lack_in_database(const security::KeyPermissions& keys,
                                          const CommandSpec& spec) {
    if (spec.has(kFlagWrite) && !keys.of(Verb::kWrite).is_all()) {
        return Verb::kWrite;
    }
    const security::KeySet& listed = keys.of(Verb::kList);
    const bool lacks_list = spec.permission == Permission::kAllKeyNames
                                ? !listed.is_all()
                                : spec.permission == Permission::kKeyNames && listed.empty();
    return lacks_list ? std::optional(Verb::kList) : std::nullopt;
}

// A key needs what COMMAND GETKEYSANDFLAGS says of it.
std::optional<access::Lack> find_lack_in_keys(const security::KeyPermissions& keys,
                                              const CommandSpec& spec,
                                              Arguments arguments) {
    const KeyPositions positions(spec, arguments);
    std::optional<KeyFlags> flags;  // slow to find, and seldom needed
    for (std::size_t i = 0; i < positions.count(); ++i) {
        const ByteView key = arguments[positions.at(i)];
        const bool may_read = keys.of(spec.read_verb()).contains(key);
        const bool may_write = keys.of(Verb::kWrite).contains(key);
        if (may_read && (may_write || spec.kind == CommandKind::kRead)) {
            continue;
        }
        if (!flags) {
            flags = find_key_flags(spec, arguments).value_or(KeyFlags{"RW access", "RW access"});
        }
        const std::string_view use = i == 0 ? flags->first : flags->others;
        const bool only_reads = use.starts_with("RO");
        if (!may_read && (only_reads || use.contains("access"))) {
            return access::Lack{.verb = spec.read_verb(), .key = key};
        }
        if (!may_write && !only_reads) {
            return access::Lack{.verb = Verb::kWrite, .key = key};
        }
    }
    return std::nullopt;
}

std::optional<access::Lack> find_lack_in_selector(const security::SelectorPermissions& selector,
                                                  const CommandSpec& spec,
                                                  Arguments arguments) {
    if (spec.keys.has_any()) {
        return find_lack_in_keys(selector.keys, spec, arguments);
    }
    if (spec.permission == Permission::kPublish &&
        !matches_channel(selector.channels, arguments[1])) {
        return access::Lack{.verb = Verb::kPublish, .key = arguments[1]};
    }
    const std::optional<Verb> verb = find_lack_in_database(selector.keys, spec);
    return verb ? std::optional(access::Lack{.verb = *verb, .key = {}}) : std::nullopt;
}

}  // namespace

std::optional<Verb> cluster_verb_of(Permission permission) {
    switch (permission) {
        case Permission::kObserveChannels:
        case Permission::kObserve: return Verb::kObserve;
        case Permission::kOperate: return Verb::kOperate;
        case Permission::kSecure: return Verb::kSecure;
        case Permission::kBackup: return Verb::kBackup;
        default: return std::nullopt;
    }
}

std::string CommandId::name() const {
    const std::string own(spec->name);
    return subcommand != nullptr ? own + "|" + std::string(subcommand->name) : own;
}

Categories CommandId::categories() const {
    const std::ptrdiff_t at = subcommand != nullptr ? subcommand - spec->subcommands.data() + 1 : 0;
    return spec->categories[static_cast<std::size_t>(at)];
}

std::vector<Categories> derive_all_categories(const CommandSpec& spec) {
    std::vector<Categories> all{derive_categories({.spec = &spec})};
    for (const Subcommand& each : spec.subcommands) {
        all.push_back(derive_categories({.spec = &spec, .subcommand = &each}));
    }
    return all;
}

std::vector<CommandId> runnable_commands(const CommandTable& table) {
    std::vector<CommandId> commands;
    for (const CommandSpec& spec : table.all()) {
        if (spec.subcommands.empty() || arity_suits(spec.arity, 1)) {
            commands.push_back({.spec = &spec});
        }
        for (const Subcommand& subcommand : spec.subcommands) {
            commands.push_back({.spec = &spec, .subcommand = &subcommand});
        }
    }
    return commands;
}

bool is_rule_target(const CommandTable& table, std::string_view name) {
    if (name.starts_with('@')) {
        return name == "@all" || category_named(name) != 0;
    }
    const std::string_view first = name.substr(0, name.find('|'));
    if (const CommandSpec* const spec = table.find(first)) {
        const auto has_name = [&](const Subcommand& subcommand) {
            return is_named({.spec = spec, .subcommand = &subcommand}, name);
        };
        if (name == spec->name || std::ranges::any_of(spec->subcommands, has_name)) {
            return true;
        }
    }
    for (std::string_view rest = kRedisOnlyCommands; !rest.empty();) {
        if (const std::string_view each = take_until(rest, ' '); each == name || each == first) {
            return name.find_first_not_of("abcdefghijklmnopqrstuvwxyz-|") == std::string_view::npos;
        }
    }
    return false;
}

Verbs verbs_needed_by(const CommandTable& table, std::string_view rules) {
    // Many writes read too, and keyspace notifications need `list`.
    Verbs verbs = verbs_of(Verb::kList, Verb::kRead);
    for (const CommandId command : runnable_commands(table)) {
        if (!rules_allow(rules, command)) {
            continue;
        }
        verbs |= verbs_of_permission(permission_needed_by(command));
        verbs |= command.spec->has(kFlagWrite | kFlagMayWrite) ? verbs_of(Verb::kWrite) : 0;
        for (const auto& [verb, names] : kFurtherVerbs) {
            verbs |= is_among(command, names) ? verbs_of(verb) : 0;
        }
    }
    return verbs;
}

bool allows_command(std::span<const security::SelectorPermissions> selectors,
                    const CommandSpec* spec) {
    const CommandId command{.spec = spec};
    return std::ranges::any_of(selectors, [command](const security::SelectorPermissions& selector) {
        return rules_allow(selector.command_rules, command);
    });
}

SelectorChoice choose_selector(std::span<const security::SelectorPermissions> selectors,
                               const CommandSpec& spec,
                               Arguments arguments) {
    const CommandId command{.spec = &spec, .subcommand = find_subcommand(spec, arguments)};
    std::optional<access::Lack> lack;
    for (const security::SelectorPermissions& selector : selectors) {
        if (rules_allow(selector.command_rules, command)) {
            lack = find_lack_in_selector(selector, spec, arguments);
            if (!lack) {
                return {.selector = &selector};
            }
        }
    }
    return lack ? SelectorChoice{.verb = lack->verb, .object = Bytes(lack->key)}
                : SelectorChoice{.object = command.name()};
}

}  // namespace kvstore::redis

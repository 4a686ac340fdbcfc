// The categories of commands, and what a selector's rules such as "+@all -keys" allow.
//
// Categories follow from the rows. The last rule that matches a command decides.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "redis/command_spec.h"
#include "redis/command_table.h"
#include "security/permissions.h"

namespace kvstore::redis {

inline constexpr auto kCategoryNames = std::to_array<std::string_view>(
    {"@keyspace",   "@read",        "@write",    "@set",         "@sortedset", "@list",
     "@hash",       "@string",      "@bitmap",   "@hyperloglog", "@geo",       "@stream",
     "@pubsub",     "@admin",       "@fast",     "@slow",        "@blocking",  "@dangerous",
     "@connection", "@transaction", "@scripting"});

// A bit for each of kCategoryNames.
using Categories = std::uint32_t;

// 0: there is none of this name.
[[nodiscard]] constexpr Categories category_named(std::string_view name) {
    Categories bit = 1;
    for (const std::string_view each : kCategoryNames) {
        if (each == name) {
            return bit;
        }
        bit <<= 1U;
    }
    return 0;
}

// A command, or one of its subcommands.
struct CommandId {
    const CommandSpec* spec = nullptr;
    const Subcommand* subcommand = nullptr;

    // "get", "config|get".
    [[nodiscard]] std::string name() const;
    [[nodiscard]] Categories categories() const;
};

// For CommandSpec::categories.
[[nodiscard]] std::vector<Categories> derive_all_categories(const CommandSpec& spec);

// Each command that runs without a subcommand, and each subcommand.
[[nodiscard]] std::vector<CommandId> runnable_commands(const CommandTable& table);

// Whether a rule may have this lower-case name after its sign. Commands that only Redis has count.
[[nodiscard]] bool is_rule_target(const CommandTable& table, std::string_view name);
// The verbs that the allowed commands need, those on channels included.
[[nodiscard]] security::Verbs verbs_needed_by(const CommandTable& table, std::string_view rules);

// The permission on the cluster that is checked before the handler runs, if any.
[[nodiscard]] std::optional<security::Verb> cluster_verb_of(Permission permission);

// Whether a selector allows the command.
[[nodiscard]] bool allows_command(std::span<const security::SelectorPermissions> selectors,
                                  const CommandSpec* spec);

// Stands where the verb of a refusal does, if no selector allows the command itself.
inline constexpr security::Verb kCommandRefused = security::Verb::kSecure;

struct SelectorChoice {
    const security::SelectorPermissions* selector = nullptr;
    // Without a selector: the missing verb and its key or channel, or kCommandRefused and a name.
    security::Verb verb = kCommandRefused;
    Bytes object{};
};

// Finds the first selector that allows the command, the keys among its arguments and its channel.
// Requires: the arity suits.
[[nodiscard]] SelectorChoice choose_selector(
    std::span<const security::SelectorPermissions> selectors,
    const CommandSpec& spec,
    Arguments arguments);

}  // namespace kvstore::redis

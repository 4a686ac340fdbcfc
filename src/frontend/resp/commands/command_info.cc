// COMMAND and the HELP subcommands, which show what the rows say; and the choice of a subcommand.
#include <algorithm>
#include <array>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "frontend/resp/commands/family.h"
#include "frontend/resp/internal/hub.h"
#include "redis/command_rules.h"
#include "redis/key_flags.h"
#include "redis/text/glob.h"

namespace kvstore::resp {
namespace {

struct FlagName {
    CommandFlags flag;
    std::string_view name;
};

constexpr auto kFlagNames = std::to_array<FlagName>({
    {kFlagWrite, "write"},
    {kFlagReadonly, "readonly"},
    {kFlagDenyOom, "denyoom"},
    {kFlagAdmin, "admin"},
    {kFlagPubsub, "pubsub"},
    {kFlagNoscript, "noscript"},
    {kFlagBlocks, "blocking"},
    {kFlagLoading, "loading"},
    {kFlagStale, "stale"},
    {kFlagFast, "fast"},
    {kFlagNoAuth, "no_auth"},
    {kFlagNoMulti, "no_multi"},
    {kFlagAllowBusy, "allow_busy"},
});

bool shows(const CommandSpec& spec, CommandFlags flag) {
    return spec.has(flag) && (flag != kFlagBlocks || spec.has(kFlagProgram));
}

std::vector<std::string_view> categories(const CommandSpec& spec) {
    const redis::Categories own = redis::CommandId{.spec = &spec}.categories();
    std::vector<std::string_view> names;
    for (const std::string_view name : redis::kCategoryNames) {
        if ((own & redis::category_named(name)) != 0) {
            names.push_back(name);
        }
    }
    return names;
}

// `keys` has either fixed places or movable ones.
void reply_key_specification(ReplyWriter& reply, redis::KeySpec keys, bool is_written) {
    reply.map(3);
    reply.bulk("flags");
    reply.set(1);
    reply.simple(is_written ? "RW" : "RO");
    if (keys.find != nullptr) {  // The client then asks COMMAND GETKEYS.
        for (const std::string_view step : {"begin_search", "find_keys"}) {
            reply.bulk(step);
            reply.map(2);
            reply.pair("type", "unknown");
            reply.bulk("spec");
            reply.map(0);
        }
        return;
    }
    reply.bulk("begin_search");
    reply.map(2);
    reply.pair("type", "index");
    reply.bulk("spec");
    reply.map(1);
    reply.pair("index", std::max(keys.first, keys.count_at));
    reply.bulk("find_keys");
    reply.map(2);
    if (keys.count_at != 0) {
        reply.pair("type", "keynum");
        reply.bulk("spec");
        reply.map(3);
        reply.pair("keynumidx", std::int64_t{0});
        reply.pair("firstkey", 1);
        reply.pair("keystep", std::max(keys.step, 1));
        return;
    }
    reply.pair("type", "range");
    reply.bulk("spec");
    reply.map(3);
    reply.pair("lastkey", keys.last < 0 ? keys.last : keys.last - keys.first);
    reply.pair("keystep", keys.step);
    reply.pair("limit", 0);
}

void reply_key_specifications(ReplyWriter& reply, const CommandSpec& spec) {
    redis::KeySpec fixed = spec.keys;
    const redis::KeySpec counted{.step = fixed.step,
                                 .count_at = std::exchange(fixed.count_at, 0),
                                 .find = std::exchange(fixed.find, nullptr)};
    const bool writes = spec.has(kFlagWrite | kFlagMayWrite);
    reply.array((fixed.has_any() ? 1U : 0U) + (counted.has_any() ? 1U : 0U));
    if (fixed.has_any()) {
        reply_key_specification(reply, fixed, writes);
    }
    // Counted keys after a destination are its sources. A key that is searched for may be written.
    if (counted.has_any()) {
        reply_key_specification(
            reply, counted, writes && (!fixed.has_any() || counted.find != nullptr));
    }
}

void reply_info(ReplyWriter& reply, const CommandSpec& spec) {
    reply.array(10);
    reply.bulk(spec.name);
    reply.integer(spec.arity);
    const bool has_movable_keys = spec.keys.are_movable();
    const auto flag_count = static_cast<std::size_t>(std::ranges::count_if(
        kFlagNames, [&spec](const FlagName& flag) { return shows(spec, flag.flag); }));
    reply.set(flag_count + (has_movable_keys ? 1 : 0));
    for (const FlagName& flag : kFlagNames) {
        if (shows(spec, flag.flag)) {
            reply.simple(flag.name);
        }
    }
    if (has_movable_keys) {
        reply.simple("movablekeys");
    }
    reply.integer(spec.keys.first);
    reply.integer(spec.keys.last);
    reply.integer(spec.keys.first != 0 ? spec.keys.step : 0);
    const std::vector<std::string_view> names = categories(spec);
    reply.set(names.size());
    for (const std::string_view name : names) {
        reply.simple(name);
    }
    reply.array(0);  // tips
    reply_key_specifications(reply, spec);
    reply.array(0);  // subcommands
}

Outcome command_count(Call& call) {
    return call.integer(static_cast<std::int64_t>(command_table().all().size()));
}

// About the size of the reply for one name. A request may repeat a name any number of times.
constexpr std::size_t kDescriptionBytes = 512;

Outcome command_info(Call& call) {
    if (!call.make_room(call.size() * kDescriptionBytes)) {
        return Outcome::kReplied;
    }
    if (call.size() <= 2) {
        call.reply().array(command_table().all().size());
        for (const CommandSpec& spec : command_table().all()) {
            reply_info(call.reply(), spec);
        }
        return Outcome::kReplied;
    }
    call.reply().array(call.size() - 2);
    for (std::size_t at = 2; at < call.size(); ++at) {
        const CommandSpec* const spec = command_table().find(call[at]);
        if (spec != nullptr) {
            reply_info(call.reply(), *spec);
        } else {
            call.reply().null();
        }
    }
    return Outcome::kReplied;
}

Outcome command_docs(Call& call) {
    if (!call.make_room(call.size() * kDescriptionBytes)) {
        return Outcome::kReplied;
    }
    std::vector<const CommandSpec*> shown;
    for (std::size_t at = 2; at < call.size(); ++at) {
        const CommandSpec* const spec = command_table().find(call[at]);
        if (spec != nullptr) {
            shown.push_back(spec);
        }
    }
    if (call.size() <= 2) {
        for (const CommandSpec& spec : command_table().all()) {
            shown.push_back(&spec);
        }
    }
    call.reply().map(shown.size());
    for (const CommandSpec* const spec : shown) {
        call.reply().bulk(spec->name);
        call.reply().map(3);
        call.reply().pair("summary", spec->summary);
        call.reply().pair("since", spec->since);
        call.reply().pair("group", spec->group);
    }
    return Outcome::kReplied;
}

bool is_listed(Call& call, redis::CommandId command, const std::string& by) {
    if (by == "pattern") {
        return redis::glob_matches(redis::lower_case(call[4]), command.name());
    }
    if (by == "aclcat") {
        return (command.categories() & redis::category_named("@" + redis::lower_case(call[4]))) !=
               0;
    }
    return by.empty();
}

Outcome command_list(Call& call) {
    std::string by;
    if (call.size() > 2) {
        if (call.size() != 5 || !redis::equals_ignoring_case(call[2], "filterby")) {
            return call.syntax_error();
        }
        by = redis::lower_case(call[3]);
        if (by != "pattern" && by != "aclcat" && by != "module") {
            return call.syntax_error();
        }
    }
    std::vector<std::string> names;
    for (const CommandSpec& spec : command_table().all()) {
        const auto add = [&](redis::CommandId command) {
            if (is_listed(call, command, by)) {
                names.push_back(command.name());
            }
        };
        add({.spec = &spec});
        for (const Subcommand& subcommand : spec.subcommands) {
            add({.spec = &spec, .subcommand = &subcommand});
        }
    }
    call.reply().set(names.size());
    for (const std::string_view name : names) {
        call.reply().bulk(name);
    }
    return Outcome::kReplied;
}

void reply_key_flags(ReplyWriter& reply, std::string_view flags) {
    reply.set(static_cast<std::size_t>(std::ranges::count(flags, ' ')) + 1);
    while (!flags.empty()) {
        const std::string_view flag = flags.substr(0, flags.find(' '));
        reply.simple(flag);
        flags.remove_prefix(std::min(flag.size() + 1, flags.size()));
    }
}

template <bool WithFlags>
Outcome command_getkeys(Call& call) {
    const CommandSpec* const spec = command_table().find(call[2]);
    const std::size_t size = call.size() - 2;
    if (spec == nullptr) {
        return call.fail("ERR Invalid command specified");
    }
    if (!spec->keys.has_any()) {
        return call.fail("ERR The command has no key arguments");
    }
    if (!redis::arity_suits(spec->arity, size)) {
        return call.fail("ERR Invalid number of arguments specified for command");
    }
    const Arguments arguments = call.arguments().subspan(2);
    const redis::KeyPositions positions(*spec, arguments);
    const std::optional<redis::KeyFlags> flags = redis::find_key_flags(*spec, arguments);
    if (WithFlags && !flags) {
        return call.fail("ERR Invalid arguments specified for command");
    }
    call.reply().array(positions.count());
    for (std::size_t i = 0; i < positions.count(); ++i) {
        if (WithFlags && flags) {
            call.reply().array(2);
            call.reply().bulk(arguments[positions.at(i)]);
            reply_key_flags(call.reply(), i == 0 ? flags->first : flags->others);
        } else {
            call.reply().bulk(arguments[positions.at(i)]);
        }
    }
    return Outcome::kReplied;
}

// clang-format off
constexpr auto kCommandSubcommands = std::to_array<Subcommand>({
    {"count", 2, on_session<command_count>, "Counts the commands"},
    {"docs", -2, on_session<command_docs>, "Returns the summaries of the named commands, or of all"},
    {"getkeys", -3, on_session<command_getkeys<false>>, "Returns the keys among a command's arguments", {}, kFlagSecret},
    {"getkeysandflags", -3, on_session<command_getkeys<true>>, "Returns a command's keys, and how it uses each", {},
     kFlagSecret},
    {"info", -2, on_session<command_info>,
     "Returns arity, flags and key positions of the named commands, or of all"},
    {"list", -2, on_session<command_list>, "Lists the names of the commands and subcommands, optionally filtered"},
    kHelp,
});
// clang-format on

Outcome command_command(Call& call) {
    return call.size() == 1 ? command_info(call) : run_subcommand(call);
}

}  // namespace

CommandRows introspection_commands() {
    // clang-format off
    return {
        {"command", -1, kInstant, kAnyState, kNoKeys, Permission::kLogin, on_session<command_command>,
         "2.8.13", "Describes the commands of this server", kCommandSubcommands},
    };
    // clang-format on
}

}  // namespace kvstore::resp

// What a command is: a row that describes it, and a handler that plans operations or replies at once.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "base/bytes.h"
#include "redis/command_flags.h"
#include "security/permissions.h"

namespace kvstore::redis {

class KeyCall;

using Arguments = std::span<const ByteView>;

// How a handler left its call.
enum class Outcome : std::uint8_t {
    kReplied,    // the reply is written
    kSubmitted,  // a write or a coroutine replies, or has replied already
    kMustWait,   // a read has to wait for the disk: call again with the records of its keys
    kNotNow,     // call again when all commands before it have been answered
};

enum class CommandKind : std::uint8_t {
    kInstant,  // runs at once, even while earlier writes of its connection are pending
    kRead,     // reads its keys through KeyCall::find() and writes nothing
    kWrite,    // plans operations through KeyCall::write()
};

// What a client needs for a command in a cluster with access rules. All but kNone need a login.
enum class Permission : std::uint8_t {
    kNone,
    kLogin,
    // The modules below check these while the command runs.
    kKeys,          // `read` on the keys that it reads, `write` on those that it writes
    kKeyNames,      // `list` on its keys; KeyCall::find() then returns records without values
    kAllKeyNames,   // `list` on the whole database
    kReadPolicy,    // `audit` or `secure`
    kChangePolicy,  // `secure`
    // The front end checks these before the handler runs.
    kAllDatabases,     // `write` on all keys of every database
    kPublish,          // `publish` on the channel in its first argument
    kObserveChannels,  // `observe`, or any permission on each channel after its subcommand
    kObserve,
    kOperate,
    kSecure,
    kBackup,
};

using Handler = Outcome (*)(KeyCall& call);

// Consecutive arguments that are keys.
struct KeyRun {
    std::size_t first = 0;
    std::size_t count = 0;
};

// The positions of a command's keys among its arguments. The name is at 0.
struct KeySpec {
    int first = 0;  // 0: it has no keys at fixed places
    int last = 0;   // counts from the end if negative
    int step = 0;
    int count_at = 0;  // if not 0: this argument is the number of further keys, which follow it
    KeyRun (*find)(Arguments arguments) = nullptr;  // instead of `count_at`: finds further keys

    // Whether the places of some keys depend on other arguments.
    [[nodiscard]] constexpr bool are_movable() const { return count_at != 0 || find != nullptr; }
    [[nodiscard]] constexpr bool has_any() const { return first != 0 || are_movable(); }
};

// One of several commands under a name, chosen by the first argument.
struct Subcommand {
    std::string_view name;  // lower case
    int arity = 2;          // as CommandSpec::arity, counting both names
    Handler handler = nullptr;
    std::string_view summary;
    std::optional<Permission> permission{};  // nullopt: that of the command
    CommandFlags flags = 0;  // only kFlagNoMulti, kFlagDenyOom, kFlagAwaits and kFlagSecret
};

// The row of one command.
struct CommandSpec {
    std::string_view name;  // lower case
    // The number of arguments, counting the name. Negative: at least that many.
    int arity = 1;
    CommandKind kind = CommandKind::kInstant;
    CommandFlags flags = 0;
    KeySpec keys;
    Permission permission = Permission::kLogin;
    Handler handler = nullptr;
    std::string_view since;    // the Redis version for COMMAND DOCS; "7.0.0" for our own commands
    std::string_view summary;  // one line, for COMMAND DOCS and the manual
    std::span<const Subcommand> subcommands{};
    // Runs it inside a program. A command on keys needs none: `handler` serves there too.
    Handler in_program = nullptr;

    // CommandTable fills in the rest.
    std::string_view group{};
    std::string_view category{};
    std::size_t number = 0;  // its index in CommandTable::all()
    // Its own ACL categories, then those of each subcommand (command_rules.h).
    std::span<const std::uint32_t> categories{};

    // Whether it has any of these flags.
    [[nodiscard]] bool has(CommandFlags any) const { return (flags & any) != 0; }
    // Whether this read resets the idle time of its keys. `is_no_touch` is CLIENT NO-TOUCH.
    [[nodiscard]] bool touches_keys(bool is_no_touch) const {
        return !has(kFlagNoTouch) && (!is_no_touch || has(kFlagTouches));
    }
    // The permission that a read needs on its keys.
    [[nodiscard]] security::Verb read_verb() const {
        return permission == Permission::kKeyNames ? security::Verb::kList : security::Verb::kRead;
    }
    // The main permission that it needs on its keys.
    [[nodiscard]] security::Verb key_verb() const {
        return has(kFlagWrite) ? security::Verb::kWrite : read_verb();
    }
};

// Whether `text` is `word`, which is in lower case, in any case.
[[nodiscard]] bool equals_ignoring_case(std::string_view text, std::string_view word);
[[nodiscard]] std::string lower_case(std::string_view text);
[[nodiscard]] std::string upper_case(std::string_view text);

}  // namespace kvstore::redis

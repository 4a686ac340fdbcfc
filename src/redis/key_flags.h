// How each command uses its keys, in the terms of COMMAND GETKEYSANDFLAGS.
#pragma once

#include <optional>
#include <string_view>

#include "redis/command_spec.h"

namespace kvstore::redis {

// Each is a list of flags with blanks between them, such as "RW access delete".
struct KeyFlags {
    std::string_view first;   // of the first key
    std::string_view others;  // of all further keys
};

// Requires: the arity suits. Nullopt: it writes no key, or key_flags.cc lacks the command.
[[nodiscard]] std::optional<KeyFlags> find_key_flags(const CommandSpec& spec, Arguments arguments);

}  // namespace kvstore::redis

// The table of commands, and what follows from a row.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "redis/command_spec.h"

namespace kvstore::redis {

struct CommandFamily {
    std::vector<CommandSpec> (*rows)();
    std::string_view group;     // for COMMAND DOCS and the manual
    std::string_view category;  // its commands' ACL category (command_rules.h); may be empty
};

// The rows, with open addressing over their names. Immutable.
class CommandTable {
public:
    explicit CommandTable(std::span<const CommandFamily> families);
    CommandTable(const CommandTable&) = delete;
    CommandTable& operator=(const CommandTable&) = delete;

    // Null when there is none of this name, in any case.
    [[nodiscard]] const CommandSpec* find(std::string_view name) const;
    // Family by family.
    [[nodiscard]] std::span<const CommandSpec> all() const { return rows_; }

    static constexpr std::size_t kNameBytesMax = 24;
    static constexpr std::size_t kSlots = 1024;

private:
    struct Place {
        std::array<std::uint64_t, kNameBytesMax / 8> name{};  // in lower case, padded with zeros
        const CommandSpec* row = nullptr;                     // null: free
    };
    std::array<Place, kSlots> slots_{};
    std::vector<CommandSpec> rows_;
    std::vector<std::vector<std::uint32_t>> categories_;  // the rows view them
};

// Whether a request of `size` arguments, counting the name, has this arity.
[[nodiscard]] inline bool arity_suits(int arity, std::size_t size) {
    return arity >= 0 ? size == static_cast<std::size_t>(arity)
                      : size >= static_cast<std::size_t>(-arity);
}

// Null if the request names none of the command's subcommands.
[[nodiscard]] const Subcommand* find_subcommand(const CommandSpec& spec, Arguments arguments);
// Whether the request names a subcommand that has any of these flags.
[[nodiscard]] bool subcommand_has(const CommandSpec& spec, Arguments arguments, CommandFlags any);
// Returns: the error for an unknown subcommand or its wrong arity; otherwise an empty string.
[[nodiscard]] std::string subcommand_error(const CommandSpec& spec, Arguments arguments);
[[nodiscard]] std::string unknown_command_text(Arguments arguments);
// The error for a command that a RESP2 connection may not run while it has subscriptions.
[[nodiscard]] std::string refusal_to_subscriber(const CommandSpec& spec, Arguments arguments);

// Whether the request is refused while memory is full.
[[nodiscard]] bool may_add_data(const CommandSpec& spec, Arguments arguments);

// The positions of the keys in a request that suits the command.
class KeyPositions {
public:
    KeyPositions(const CommandSpec& spec, Arguments arguments);
    [[nodiscard]] std::size_t count() const { return count_ + counted_count_; }
    [[nodiscard]] std::size_t at(std::size_t number) const {
        return number < count_ ? first_ + (number * step_)
                               : counted_first_ + ((number - count_) * step_);
    }

private:
    std::size_t first_ = 0;
    std::size_t step_ = 1;
    std::size_t count_ = 0;
    // The keys of KeySpec::count_at or KeySpec::find.
    std::size_t counted_first_ = 0;
    std::size_t counted_count_ = 0;
};

}  // namespace kvstore::redis

#include "redis/command_table.h"

#include <algorithm>
#include <array>
#include <cstdint>
#include <ranges>
#include <vector>

#include "base/assert.h"
#include "base/hash.h"
#include "base/parse.h"
#include "redis/arguments.h"
#include "redis/command_rules.h"

namespace kvstore::redis {
namespace {

// The part of an unknown command that its error shows.
constexpr std::size_t kShownBytesMax = 128;

// Of eight characters at once.
constexpr std::uint64_t lower_case_of(std::uint64_t word) {
    constexpr std::uint64_t kEach = 0x0101010101010101;
    const std::uint64_t low_bits = word & (0x7f * kEach);
    const std::uint64_t is_from_a = low_bits + ((0x80 - 'A') * kEach);
    const std::uint64_t is_after_z = low_bits + ((0x7f - 'Z') * kEach);
    return word | (is_from_a & ~is_after_z & ~word & (0x80 * kEach)) >> 2U;
}
// The bytes next to the letters stay, and so do those above ASCII.
static_assert(lower_case_of(0x40415a5b617ac1da) == 0x40617a5b617ac1da);

// The name in lower case, padded with zeros.
struct FoldedName {
    std::array<std::uint64_t, CommandTable::kNameBytesMax / 8> words{};

    // Requires: at most kNameBytesMax bytes.
    explicit FoldedName(std::string_view name) {
        for (std::size_t at = 0; at * 8 < name.size(); ++at) {
            std::uint64_t word = 0;
            for (const char byte : name.substr(at * 8, 8) | std::views::reverse) {
                word = word << 8U | static_cast<unsigned char>(byte);
            }
            words[at] = lower_case_of(word);
        }
    }

    [[nodiscard]] std::size_t place() const {
        return static_cast<std::size_t>(mix64(words[0] ^ (words[1] * 31U) ^ (words[2] * 131U)) %
                                        CommandTable::kSlots);
    }
};

}  // namespace

CommandTable::CommandTable(std::span<const CommandFamily> families) {
    for (const CommandFamily& family : families) {
        for (CommandSpec& row : family.rows()) {
            row.group = family.group;
            row.category = family.category;
            row.number = rows_.size();
            row.categories = categories_.emplace_back(derive_all_categories(row));
            rows_.push_back(row);
        }
    }
    KVSTORE_ASSERT(rows_.size() * 2 < kSlots);
    for (const CommandSpec& row : rows_) {
        KVSTORE_ASSERT(row.name.size() <= kNameBytesMax);
        const FoldedName folded(row.name);
        std::size_t place = folded.place();
        while (slots_[place].row != nullptr) {
            KVSTORE_ASSERT(slots_[place].name != folded.words);  // two rows have the same name
            place = (place + 1) % kSlots;
        }
        slots_[place] = {.name = folded.words, .row = &row};
    }
}

const CommandSpec* CommandTable::find(std::string_view name) const {
    if (name.size() > kNameBytesMax) {
        return nullptr;
    }
    const FoldedName folded(name);
    std::size_t place = folded.place();
    while (slots_[place].row != nullptr && slots_[place].name != folded.words) {
        place = (place + 1) % kSlots;
    }
    return slots_[place].row;
}

const Subcommand* find_subcommand(const CommandSpec& spec, Arguments arguments) {
    for (const Subcommand& subcommand : spec.subcommands) {
        if (arguments.size() > 1 && equals_ignoring_case(arguments[1], subcommand.name)) {
            return &subcommand;
        }
    }
    return nullptr;
}

bool subcommand_has(const CommandSpec& spec, Arguments arguments, CommandFlags any) {
    const Subcommand* const subcommand = find_subcommand(spec, arguments);
    return subcommand != nullptr && (subcommand->flags & any) != 0;
}

std::string subcommand_error(const CommandSpec& spec, Arguments arguments) {
    constexpr std::size_t kQuotedBytesMax = 128;
    if (spec.subcommands.empty() || arguments.size() < 2) {
        return {};
    }
    const Subcommand* const subcommand = find_subcommand(spec, arguments);
    if (subcommand == nullptr) {
        return "ERR unknown subcommand '" + std::string(arguments[1].substr(0, kQuotedBytesMax)) +
               "'. Try " + upper_case(spec.name) + " HELP.";
    }
    if (!arity_suits(subcommand->arity, arguments.size())) {
        return wrong_arity_text(std::string(spec.name) + "|" + std::string(subcommand->name));
    }
    return {};
}

bool may_add_data(const CommandSpec& spec, Arguments arguments) {
    return spec.has(kFlagDenyOom) || subcommand_has(spec, arguments, kFlagDenyOom);
}

std::string unknown_command_text(Arguments arguments) {
    std::string text = "ERR unknown command '";
    text += arguments[0].substr(0, kShownBytesMax);
    text += arguments.size() > 1 ? "', with args beginning with: " : "'";
    std::string shown;
    for (std::size_t i = 1; i < arguments.size() && shown.size() < kShownBytesMax; ++i) {
        shown += "'";
        shown += arguments[i].substr(0, kShownBytesMax - shown.size());
        shown += "' ";
    }
    if (equals_ignoring_case(arguments[0], "sync") || equals_ignoring_case(arguments[0], "psync")) {
        shown += shown.empty() ? " " : "";
        shown +=
            "(there is no RDB file; use SAVETOFILE or `kvstore backup`, or see \"Go back to "
            "Redis\" in the migration guide)";
    }
    return text + shown;
}

std::string refusal_to_subscriber(const CommandSpec& spec, Arguments arguments) {
    std::string name(spec.name);
    if (!spec.subcommands.empty() && arguments.size() > 1) {
        name += "|" + lower_case(arguments[1].substr(0, kShownBytesMax));
    }
    return "ERR Can't execute '" + name +
           "': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this "
           "context";
}

KeyPositions::KeyPositions(const CommandSpec& spec, Arguments arguments) {
    const std::size_t size = arguments.size();
    if (const auto count_at = static_cast<std::size_t>(spec.keys.count_at); count_at != 0) {
        counted_first_ = count_at + 1;
        const std::uint64_t count = parse_uint64(arguments[count_at]).value_or(0);
        step_ = static_cast<std::size_t>(std::max(spec.keys.step, 1));
        counted_count_ = count <= (size - counted_first_) / step_ ? count : 0;
    } else if (spec.keys.find != nullptr) {
        const KeyRun found = spec.keys.find(arguments);
        counted_first_ = found.first;
        counted_count_ = found.count;
    }
    if (spec.keys.first == 0) {
        return;
    }
    first_ = static_cast<std::size_t>(spec.keys.first);
    step_ = static_cast<std::size_t>(spec.keys.step);
    const std::size_t last = spec.keys.last >= 0 ? static_cast<std::size_t>(spec.keys.last)
                                                 : size - static_cast<std::size_t>(-spec.keys.last);
    count_ = last < first_ || last >= size ? 0 : ((last - first_) / step_) + 1;
}

}  // namespace kvstore::redis

#include "cli/app/command_tree.h"

#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "base/parse.h"
#include "cli/terminal/text_table.h"

namespace kvstore::cli {
namespace {

std::string_view parent_words(const Command& command) {
    const std::size_t space = command.words.rfind(' ');
    return command.words.substr(0, space == std::string_view::npos ? 0 : space);
}

// Whether `inner` is `outer` or one of its subcommands. The root contains nothing.
bool contains(const Command& outer, const Command& inner) {
    return inner.words.starts_with(outer.words) &&
           (inner.words.size() == outer.words.size() || inner.words[outer.words.size()] == ' ');
}

// Compares the arguments given with their description, such as "KEY [VALUE]".
Status check_argument_count(const Command& command, const std::vector<std::string>& given) {
    std::size_t count = 0;
    bool is_optional = false;
    for (const std::string& name : split_at(command.arguments, ' ')) {
        is_optional = is_optional || name.starts_with('[');
        if (name.empty() || name == "[--") {
            continue;
        }
        if (!is_optional && count == given.size()) {
            return usage_error("missing argument " + name);
        }
        ++count;
    }
    if (given.size() > count && !command.arguments.contains("...")) {
        // The argument may be a secret, so the message does not repeat it.
        return usage_error(count == 0 ? "this command takes no arguments" : "too many arguments");
    }
    return {};
}

}  // namespace

std::string full_name(const Command& command) {
    return command.words.empty() ? "kvstore" : "kvstore " + std::string(command.words);
}

bool has_flag(std::span<const FlagSpec> flags, std::string_view name) {
    return std::ranges::find(flags, name, &FlagSpec::name) != flags.end();
}

std::vector<std::string> choices_of(std::string_view value) {
    std::vector<std::string> choices = split_at(value.substr(value.rfind(' ') + 1), '|');
    std::erase_if(choices, [](const std::string& choice) {
        return choice.empty() || choice.front() < 'a' || choice.front() > 'z';
    });
    return choices;
}

CommandTree::CommandTree(Commands rows) : rows_(std::move(rows)) {
    KVSTORE_ASSERT(!rows_.empty() && root().words.empty());
    for (const Command& row : rows_) {
        KVSTORE_DEBUG_ASSERT(find(row.words) == &row);
        KVSTORE_DEBUG_ASSERT(find(parent_words(row)) != nullptr);
        KVSTORE_DEBUG_ASSERT(children(row).empty() == (row.handler.run != nullptr));
    }
}

const Command* CommandTree::find(std::string_view words) const {
    const auto found = std::ranges::find(rows_, words, &Command::words);
    return found == rows_.end() ? nullptr : &*found;
}

const Command& CommandTree::parent(const Command& command) const {
    const Command* const found = find(parent_words(command));
    KVSTORE_ASSERT(found != nullptr && found != &command);
    return *found;
}

std::vector<const Command*> CommandTree::children(const Command& command) const {
    std::vector<const Command*> found;
    for (const Command& row : rows_) {
        if (&row != &root() && parent_words(row) == command.words) {
            found.push_back(&row);
        }
    }
    return found;
}

std::vector<FlagSpec> CommandTree::flags(const Command& command) const {
    std::vector<FlagSpec> found;
    for (const Command& row : rows_) {
        if (!contains(row, command) && !contains(command, row)) {
            continue;
        }
        for (const FlagSpec& flag : row.flags) {
            if (!has_flag(found, flag.name)) {
                found.push_back(flag);
            }
        }
    }
    found.push_back({.name = "help", .value = "", .help = "show this help"});
    found.push_back({.name = "h", .value = "", .help = "same as --help"});
    return found;
}

std::span<const FlagSpec> CommandTree::shared_flags(const Command& command) const {
    const auto found = std::ranges::find_if(rows_, [&command](const Command& row) {
        return contains(command, row) && !row.handler.shared_flags.empty();
    });
    return found == rows_.end() ? std::span<const FlagSpec>() : found->handler.shared_flags;
}

std::vector<FlagSpec> CommandTree::all_flags(const Command& command) const {
    std::vector<FlagSpec> all = flags(command);
    const std::span<const FlagSpec> shared = shared_flags(command);
    all.insert(all.end(), shared.begin(), shared.end());
    return all;
}

std::string CommandTree::synopsis(const Command& command) const {
    if (&command == &root()) {
        return "kvstore COMMAND [flags]";
    }
    std::vector<std::string> forms;
    for (const Command* const child : children(command)) {
        // An argument with fixed choices reads like further subcommands.
        const bool has_choices = !choices_of(child->arguments).empty();
        forms.push_back(std::string(child->last_word()) +
                        (has_choices ? " " + std::string(child->arguments) : ""));
    }
    const std::string rest = forms.empty() ? std::string(command.arguments) : joined(forms, " | ");
    // Flags cannot follow "--".
    const std::size_t dashes = std::min(rest.find(" [-- "), rest.size());
    return full_name(command) + (rest.empty() ? "" : " ") + rest.substr(0, dashes) + " [flags]" +
           rest.substr(dashes);
}

void CommandTree::descend(Match& match, const std::string& word) const {
    std::vector<std::string_view> names;
    for (const Command* const child : children(*match.command)) {
        if (child->last_word() == word || std::ranges::count(child->aliases, word) > 0) {
            match.command = child;
            return;
        }
        names.push_back(child->last_word());
    }
    const bool is_first = match.command == &root();
    // Other stores have these as commands of their own.
    const bool means_backup = is_first && (word == "snapshot" || word == "restore");
    const std::string near(means_backup ? "backup" : nearest_spelling(word, names));
    match.error = usage_error((is_first ? "unknown command '" : "unknown subcommand '") + word +
                              (near.empty() ? "'" : "'; did you mean '" + near + "'?"));
}

Status CommandTree::check_flags(const Command& first, Match& match) const {
    const std::vector<FlagSpec> accepted = all_flags(*match.command);
    for (const FlagSpec& flag : all_flags(first)) {
        if (!match.arguments.has(flag.name) || has_flag(accepted, flag.name)) {
            continue;
        }
        std::string why = flag.spelled() + " does not apply to `" + full_name(*match.command) + "`";
        if (std::ranges::count(first.tolerated_flags, flag.name) > 0) {
            match.warnings.push_back(std::move(why));
            continue;
        }
        std::vector<std::string> own;
        own.reserve(match.command->flags.size());
        for (const FlagSpec& each : match.command->flags) {
            own.push_back(each.spelled());
        }
        return usage_error(why + (own.empty() ? "" : ", which accepts " + joined(own, ", ")));
    }
    return {};
}

Match CommandTree::match(const std::vector<std::string>& words) const {
    KVSTORE_ASSERT(!words.empty());
    Match match{.command = &root()};
    descend(match, words.front());
    if (!match.error.ok()) {
        return match;
    }
    const Command& first = *match.command;
    const std::vector<std::string> rest(words.begin() + 1, words.end());
    if (first.parses_own_flags) {
        match.asks_for_help = std::ranges::any_of(
            rest, [](const std::string& word) { return word == "--help" || word == "-h"; });
        return match;
    }
    // The flags of all subcommands are needed to tell a flag's value from a subcommand's name.
    Result<Arguments> parsed = parse_arguments(all_flags(first), rest);
    if (!parsed.ok()) {
        match.error = parsed.status();
        return match;
    }
    match.arguments = *std::move(parsed);
    while (match.error.ok() && match.command->handler.run == nullptr &&
           !match.arguments.words().empty()) {
        descend(match, match.arguments.words().front());
        match.arguments.drop_first_word();
    }
    match.asks_for_help = match.arguments.has("help") || match.arguments.has("h");
    if (match.asks_for_help || !match.error.ok()) {
        return match;
    }
    match.error = match.command->handler.run == nullptr ? usage_error("missing subcommand")
                                                        : check_flags(first, match);
    if (match.error.ok()) {
        match.error = check_argument_count(*match.command, match.arguments.words());
        if (!match.error.ok() && match.command->tolerates_extra_arguments) {
            match.warnings.emplace_back(std::exchange(match.error, Status()).message());
        }
    }
    return match;
}

}  // namespace kvstore::cli

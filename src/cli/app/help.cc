#include "cli/app/help.h"

#include <algorithm>
#include <array>
#include <iterator>
#include <utility>
#include <vector>

#include "base/build_info.h"
#include "base/text/ascii.h"
#include "cli/terminal/text_table.h"

namespace kvstore::cli {
namespace {

constexpr std::size_t kLineWidth = 80;
constexpr std::size_t kTermWidthMax = 26;
constexpr std::size_t kBorrowedExamplesMax = 3;

constexpr auto kGroupTitles = std::to_array<std::pair<CommandGroup, std::string_view>>({
    {CommandGroup::kRun, "Getting started"},
    {CommandGroup::kKeys, "Keys"},
    {CommandGroup::kCoordination, "Leases and locks"},
    {CommandGroup::kKeyspaces, "Keyspaces and storage"},
    {CommandGroup::kCluster, "Cluster"},
    {CommandGroup::kSecurity, "Security"},
    {CommandGroup::kBackup, "Backup and data transfer"},
    {CommandGroup::kDiagnostics, "Diagnostics and recovery"},
    {CommandGroup::kTesting, "Testing"},
    {CommandGroup::kOther, "Other commands"},
});

constexpr auto kExitCodes = std::to_array<std::pair<ExitCode, std::string_view>>({
    {ExitCode::kOk, "Success."},
    {ExitCode::kError, "An error that has no code of its own."},
    {ExitCode::kUsage, "The command line is invalid."},
    {ExitCode::kNotFound,
     "The key or lease does not exist. For `server` and `simulate`: the configuration is invalid."},
    {ExitCode::kUnavailable, "No server responded in time, or the cluster is unavailable."},
    {ExitCode::kDenied, "Authentication failed, or permission was denied."},
    {ExitCode::kConflict, "A condition was not met, or the request conflicts with another one."},
    {ExitCode::kUndecided, "A check reached its limit before it had a result."},
    {ExitCode::kDiskFull,
     "The local disk is full. If the disk of a server is full, a client exits with 1."},
    {ExitCode::kCorruption, "Corrupt data was found."},
});

struct HelpItem {
    std::string term;
    std::string text;
    const Command* command = nullptr;  // the command that `term` names, if any
};

struct HelpSection {
    std::string title;
    std::string text{};  // laid out as Command::description
    std::vector<HelpItem> items{};
    std::vector<Example> examples{};
};

// ---- sections ----

HelpSection description_section(const Command& command) {
    HelpSection section{.title = "Description", .text = std::string(command.description)};
    if (!command.aliases.empty()) {
        section.text += "\nAlso available as `" + joined(command.aliases, "` and `") + "`.";
    }
    return section;
}

HelpItem command_item(const Command* command) {
    return {.term = std::string(command->last_word()),
            .text = std::string(command->summary),
            .command = command};
}

std::vector<HelpSection> command_sections(const CommandTree& tree, const Command& command) {
    const std::vector<const Command*> children = tree.children(command);
    std::vector<HelpSection> sections;
    if (&command != &tree.root()) {
        sections.push_back({.title = "Subcommands"});
        std::ranges::transform(children, std::back_inserter(sections.back().items), command_item);
        return sections;
    }
    for (const auto& [group, title] : kGroupTitles) {
        sections.push_back({.title = std::string(title)});
        for (const Command* const child : children) {
            if (child->group == group) {
                sections.back().items.push_back(command_item(child));
            }
        }
    }
    return sections;
}

HelpItem flag_item(const FlagSpec& flag) {
    return {.term = flag.spelled() + (flag.value.empty() ? "" : " ") + std::string(flag.value),
            .text = std::string(flag.help)};
}

HelpSection flag_section(std::string title, std::span<const FlagSpec> flags) {
    HelpSection section{.title = std::move(title)};
    std::ranges::transform(flags, std::back_inserter(section.items), flag_item);
    return section;
}

// One section for each heading. For a parent, a flag's text starts with the subcommands
// that accept it.
std::vector<HelpSection> option_sections(const CommandTree& tree, const Command& command) {
    const std::vector<const Command*> children = tree.children(command);
    std::vector<HelpSection> sections;
    for (const FlagSpec& flag : tree.flags(command)) {
        std::vector<std::string_view> users;
        for (const Command* const child : children) {
            if (has_flag(tree.flags(*child), flag.name)) {
                users.push_back(child->last_word());
            }
        }
        HelpItem item = flag_item(flag);
        item.text.insert(0, users.size() < children.size() ? joined(users, ", ") + ": " : "");
        const std::string title(flag.heading.empty() ? "Options" : flag.heading);
        if (std::ranges::count(sections, title, &HelpSection::title) == 0) {
            sections.push_back({.title = title});
        }
        std::ranges::find(sections, title, &HelpSection::title)->items.push_back(std::move(item));
    }
    return sections;
}

// A parent without examples borrows them from its first subcommands.
HelpSection example_section(const CommandTree& tree, const Command& command) {
    HelpSection section{.title = "Examples", .examples = command.examples};
    for (const Command* const child : tree.children(command)) {
        if (command.examples.empty() && !child->examples.empty() &&
            section.examples.size() < kBorrowedExamplesMax) {
            section.examples.push_back(child->examples.front());
        }
    }
    return section;
}

HelpSection exit_code_section() {
    HelpSection section{.title = "Exit status",
                        .text = "`lock` also passes on the exit code of the command that it runs."};
    for (const auto& [code, meaning] : kExitCodes) {
        section.items.push_back(
            {.term = std::to_string(static_cast<int>(code)), .text = std::string(meaning)});
    }
    return section;
}

// The description comes first. No section is empty.
std::vector<HelpSection> help_sections(const CommandTree& tree, const Command& command) {
    std::vector<HelpSection> sections = command_sections(tree, command);
    sections.insert(sections.begin(), description_section(command));
    if (&command != &tree.root()) {
        std::ranges::move(option_sections(tree, command), std::back_inserter(sections));
        sections.push_back(flag_section("Client options", tree.shared_flags(command)));
    }
    sections.push_back(example_section(tree, command));
    std::erase_if(sections, [](const HelpSection& section) {
        return section.text.empty() && section.items.empty() && section.examples.empty();
    });
    return sections;
}

// How a format lays out text: `paragraph` renders one, and `open` and `close`
// enclose consecutive lines that keep their layout.
struct TextLayout {
    std::string (*paragraph)(std::string_view line);
    std::string (*verbatim)(std::string_view line);
    std::string_view open;
    std::string_view close;
    std::string_view between;
};

std::string lay_out(std::string_view text, const TextLayout& layout) {
    std::vector<std::string> blocks;
    bool was_verbatim = false;
    for (const std::string& line : split_at(text, '\n')) {
        const bool is_verbatim = line.starts_with(' ');
        if (is_verbatim && was_verbatim) {
            blocks.back().insert(blocks.back().size() - layout.close.size(), layout.verbatim(line));
        } else if (is_verbatim) {
            blocks.push_back(std::string(layout.open) + layout.verbatim(line) +
                             std::string(layout.close));
        } else if (!line.empty()) {
            blocks.push_back(layout.paragraph(line));
        }
        was_verbatim = is_verbatim;
    }
    return joined(blocks, layout.between);
}

// Examples as text for lay_out(): a comment, then the command.
std::string example_lines(const std::vector<Example>& examples, std::string_view indent) {
    std::string text;
    for (const Example& example : examples) {
        const std::string lines =
            "# " + std::string(example.purpose) + "\n" + std::string(example.line);
        for (const std::string& line : split_at(lines, '\n')) {
            text.append(indent).append(line).append("\n");
        }
        text += &example == &examples.back() ? "" : "\n";
    }
    return text;
}

std::string as_line(std::string_view line) {
    return std::string(line) + "\n";
}

// ---- help text ----

// Continues `line` with the words of `text`. Further lines start at column `indent`.
std::string wrapped(std::string line, std::string_view text, std::size_t indent) {
    std::string lines;
    for (const std::string& word : split_at(text, ' ')) {
        if (line.size() > indent && line.size() + 1 + word.size() > kLineWidth) {
            lines += std::exchange(line, "") + "\n";
        }
        line.resize(line.size() > indent ? line.size() + 1 : indent, ' ');
        line += word;
    }
    return lines + line + "\n";
}

constexpr TextLayout kPlainLayout{
    .paragraph = [](std::string_view line) { return wrapped("", line, 0); },
    .verbatim = as_line,
    .open = "",
    .close = "",
    .between = "\n"};

std::string items_text(const std::vector<HelpItem>& items, std::size_t indent) {
    std::string text;
    for (const HelpItem& item : items) {
        const std::string term = "  " + item.term;
        text += term.size() + 2 > indent ? term + "\n" + wrapped("", item.text, indent)
                                         : wrapped(term, item.text, indent);
    }
    return text;
}

// ---- roff ----

std::string roff_line(std::string_view text) {
    std::string line = "\\&";
    for (const char letter : text) {
        switch (letter) {
            case '\\': line += "\\e"; break;
            case '-': line += "\\-"; break;
            case '\'': line += "\\(aq"; break;
            case '`': line += "\\(ga"; break;
            default: line += letter;
        }
    }
    return line + "\n";
}

constexpr TextLayout kRoffLayout{.paragraph = roff_line,
                                 .verbatim = roff_line,
                                 .open = ".nf\n",
                                 .close = ".fi\n",
                                 .between = ".PP\n"};

// ---- Markdown ----

constexpr TextLayout kMarkdownLayout{.paragraph = as_line,
                                     .verbatim = as_line,
                                     .open = "```text\n",
                                     .close = "```\n",
                                     .between = "\n"};

std::string markdown_of(const HelpSection& section) {
    std::string text = lay_out(section.text, kMarkdownLayout);
    text += text.empty() || section.items.empty() ? "" : "\n";
    for (const HelpItem& item : section.items) {
        const std::string term = "`" + item.term + "`";
        text += "- ";
        text += item.command != nullptr ? "[" + term + "](#" + man_page_name(*item.command) + ")"
                                        : term;
        text += ": " + item.text + "\n";
    }
    if (!section.examples.empty()) {
        text += "```sh\n" + example_lines(section.examples, "") + "```\n";
    }
    return text.empty() ? text : "\n" + text;
}

// Lists a flag only where it is declared, and leaves settings to their own page.
std::string markdown_of(const CommandTree& tree, const Command& command) {
    const bool is_first = command.words == command.first_word();
    std::string text = (is_first ? "\n## " : "\n### ") + full_name(command) + "\n\n`" +
                       tree.synopsis(command) + "`\n" + markdown_of(description_section(command));
    text += markdown_of(command_sections(tree, command).front());
    text += command.parses_own_flags ? "\n`" + full_name(command) + " --help` lists the flags.\n"
                                     : markdown_of(flag_section("", command.flags));
    text += markdown_of({.title = "", .examples = command.examples});
    for (const Command* const child : tree.children(command)) {
        text += markdown_of(tree, *child);
    }
    return text;
}

}  // namespace

std::string help_text(const CommandTree& tree, const Command& command) {
    const std::vector<HelpSection> sections = help_sections(tree, command);
    std::size_t term_width = 0;
    for (const HelpSection& section : sections) {
        for (const HelpItem& item : section.items) {
            term_width = std::clamp(item.term.size(), term_width, kTermWidthMax);
        }
    }
    std::string text = "Usage: " + tree.synopsis(command) + "\n";
    for (const HelpSection& section : sections) {
        text += &section == &sections.front() ? "\n" : "\n" + upper_case(section.title) + "\n";
        // Only commands and flags are indented by exactly two spaces, so scripts can find them.
        text += lay_out(section.text, kPlainLayout) + items_text(section.items, term_width + 4) +
                example_lines(section.examples, "    ");
    }
    return text;
}

std::string man_page_name(const Command& command) {
    std::string name = full_name(command);
    std::ranges::replace(name, ' ', '-');
    return name;
}

std::string man_page(const CommandTree& tree, const Command& command) {
    const std::string name = man_page_name(command);
    std::vector<HelpSection> sections = help_sections(tree, command);
    sections.insert(sections.begin(), {.title = "Synopsis", .text = tree.synopsis(command)});
    sections.push_back(&command == &tree.root()
                           ? exit_code_section()
                           : HelpSection{.title = "See also",
                                         .text = man_page_name(tree.parent(command)) + "(1)"});
    std::string page = ".TH " + upper_case(name) + " 1 " + std::string(build_info().git_date) +
                       " \"kvstore " + std::string(build_info().version) + "\"\n.nh\n.ad l\n" +
                       ".SH NAME\n" + name + " \\- " + roff_line(command.summary);
    for (const HelpSection& section : sections) {
        page += ".SH " + upper_case(section.title) + "\n" +
                lay_out(section.text + example_lines(section.examples, " "), kRoffLayout);
        for (const HelpItem& item : section.items) {
            page += ".TP\n.B\n" + roff_line(item.term) + roff_line(item.text);
        }
    }
    return page;
}

std::string reference_page(const CommandTree& tree) {
    std::vector<HelpSection> sections = help_sections(tree, tree.root());
    const auto client = std::ranges::find_if(
        tree.rows(), [](const Command& row) { return !row.handler.shared_flags.empty(); });
    if (client != tree.rows().end()) {
        sections.push_back(flag_section("Client options", client->handler.shared_flags));
        sections.back().text = "Commands that talk to a server also accept these flags.";
    }
    sections.push_back(exit_code_section());
    std::string page =
        "# Command-line reference\n\n"
        "<!-- Generated by `./dev test cli --rewrite` from src/cli. Do not edit. -->\n";
    std::string commands;
    for (const HelpSection& section : sections) {
        page += (&section == &sections.front() ? "" : "\n## " + section.title + "\n") +
                markdown_of(section);
        for (const HelpItem& item : section.items) {
            commands += item.command != nullptr ? markdown_of(tree, *item.command) : "";
        }
    }
    return page + commands;
}

}  // namespace kvstore::cli

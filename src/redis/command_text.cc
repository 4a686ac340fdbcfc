#include "redis/command_text.h"

#include <string>

#include "redis/command_table.h"

namespace kvstore::redis {
namespace {

constexpr ShownLimits kMonitorLimits{.count = 256, .bytes = 4096};

// How many of the first arguments hold no secret.
std::size_t count_public(const CommandSpec& spec, Arguments arguments) {
    if (spec.has(kFlagSecret)) {
        return 1;
    }
    return subcommand_has(spec, arguments, kFlagSecret) ? 2 : arguments.size();
}

void append_monitor_argument(Bytes& line, ByteView argument) {
    constexpr std::string_view kEscaped = "\\\"\n\r\t\a\b";
    constexpr std::string_view kLetters = "\\\"nrtab";
    constexpr std::string_view kDigits = "0123456789abcdef";
    line += " \"";
    for (const char byte : argument) {
        const auto code = static_cast<unsigned char>(byte);
        if (const std::size_t at = kEscaped.find(byte); at != std::string_view::npos) {
            line += {'\\', kLetters[at]};
        } else if (code < ' ' || code > '~') {
            line += {'\\', 'x', kDigits[code / 16], kDigits[code % 16]};
        } else {
            line += byte;
        }
    }
    line += '"';
}

}  // namespace

std::vector<Bytes> shown_arguments(const CommandSpec& spec,
                                   Arguments arguments,
                                   ShownLimits limits) {
    const std::size_t public_count = count_public(spec, arguments);
    const std::size_t count = arguments.size() > limits.count ? limits.count - 1 : arguments.size();
    std::vector<Bytes> shown;
    shown.reserve(count + 1);
    for (std::size_t i = 0; i < count; ++i) {
        const ByteView argument = i < public_count ? arguments[i] : kRedacted;
        Bytes& copy = shown.emplace_back(argument.substr(0, limits.bytes));
        if (argument.size() > limits.bytes) {
            copy += "... (" + std::to_string(argument.size() - limits.bytes) + " more bytes)";
        }
    }
    if (count < arguments.size()) {
        shown.push_back("... (" + std::to_string(arguments.size() - count) + " more arguments)");
    }
    return shown;
}

Bytes describe_for_monitors(unsigned database,
                            std::string_view client,
                            const CommandSpec& spec,
                            Arguments arguments) {
    Bytes text = "[" + std::to_string(database) + " " + std::string(client) + "]";
    for (const Bytes& argument : shown_arguments(spec, arguments, kMonitorLimits)) {
        append_monitor_argument(text, argument);
    }
    return text;
}

}  // namespace kvstore::redis

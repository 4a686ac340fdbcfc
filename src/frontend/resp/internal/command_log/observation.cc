#include "frontend/resp/internal/command_log/observation.h"

#include <chrono>
#include <string>
#include <utility>
#include <vector>

#include "frontend/resp/internal/hub.h"
#include "frontend/resp/internal/session.h"

namespace kvstore::resp {
namespace {

struct ShownLimits {
    std::size_t count;
    std::size_t bytes;  // of each argument
};
constexpr ShownLimits kSlowLogLimits{.count = 32, .bytes = 128};
constexpr ShownLimits kMonitorLimits{.count = 256, .bytes = 4096};

// How many of the first arguments hold no secret.
std::size_t count_public(const CommandSpec& spec, Arguments arguments) {
    if (spec.has(kFlagSecret)) {
        return 1;
    }
    return subcommand_has(spec, arguments, kFlagSecret) ? 2 : arguments.size();
}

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

// +1700000000.000123 [0 127.0.0.1:50000] "GET" "a"
void show_to_monitors(Hub& hub, ByteView description) {
    constexpr std::size_t kMicrosecondDigits = 6;
    const auto now = hub.env().clock.wall_now().time_since_epoch();
    const auto seconds = std::chrono::floor<std::chrono::seconds>(now);
    std::string fraction =
        std::to_string(std::chrono::floor<std::chrono::microseconds>(now - seconds).count());
    fraction.insert(0, kMicrosecondDigits - fraction.size(), '0');
    Bytes line = "+" + std::to_string(seconds.count()) + "." + fraction + " ";
    line.append(description).append("\r\n");
    hub.monitors().show(hub.env().cores, std::move(line));
}

Observation::Observation(Session& session, const CommandSpec* spec, Arguments arguments)
    : session_(session), last_before_(session.pipeline().last()) {
    if (spec == nullptr || !arity_suits(spec->arity, arguments.size()) ||
        !subcommand_error(*spec, arguments).empty()) {
        return;
    }
    Hub& hub = session.hub();
    if (hub.monitors().has_any()) {
        description_ = describe_for_monitors(
            session.client().database, session.connection().peer().to_string(), *spec, arguments);
    }
    const bool is_queued = session.transaction().is_open() && !spec->has(kFlagAtOnce);
    if (hub.slow_log().is_on() && !is_queued && !spec->has(kFlagBlocks)) {
        timed_ = std::make_unique<SlowCommand>();
        timed_->arguments = shown_arguments(*spec, arguments, kSlowLogLimits);
        timed_->address = session.connection().peer().to_string();
        timed_->client_name = session.client().name.substr(0, kSlowLogLimits.bytes);
        hub.slow_log().begin(*timed_);
    }
}

void Observation::on_started() {
    Hub& hub = session_.hub();
    // No core is told when the last monitor leaves.
    hub.note_observers();
    if (!description_.empty()) {
        show_to_monitors(hub, description_);
    }
    if (timed_ == nullptr) {
        return;
    }
    Slot* const slot = session_.pipeline().last();
    if (slot == nullptr || slot == last_before_) {
        hub.slow_log().end(std::move(*timed_));
        return;
    }
    const std::size_t bytes = timed_->byte_count();
    slot->timed = std::move(timed_);
    slot->is_observed = true;
    session_.pipeline().hold(*slot, slot->held_bytes + bytes);
}

}  // namespace kvstore::resp

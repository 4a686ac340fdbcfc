#include "frontend/resp/internal/command_log/observation.h"

#include <chrono>
#include <string>
#include <utility>
#include <vector>

#include "frontend/resp/internal/hub.h"
#include "frontend/resp/internal/session.h"
#include "redis/command_text.h"

namespace kvstore::resp {
namespace {

constexpr redis::ShownLimits kSlowLogLimits{.count = 32, .bytes = 128};

}  // namespace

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
    if (spec == nullptr || !redis::arity_suits(spec->arity, arguments.size()) ||
        !redis::subcommand_error(*spec, arguments).empty()) {
        return;
    }
    Hub& hub = session.hub();
    if (hub.monitors().has_any()) {
        description_ = redis::describe_for_monitors(
            session.client().database, session.connection().peer().to_string(), *spec, arguments);
    }
    const bool is_queued = session.transaction().is_open() && !spec->has(kFlagAtOnce);
    if (hub.slow_log().is_on() && !is_queued && !spec->has(kFlagBlocks)) {
        timed_ = std::make_unique<SlowCommand>();
        timed_->arguments = redis::shown_arguments(*spec, arguments, kSlowLogLimits);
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

#include "frontend/resp/internal/command_log/command_timing.h"

#include <algorithm>
#include <utility>

#include "frontend/resp/command.h"

namespace kvstore::resp {

void CommandTiming::start(const env::Clock& clock) {
    is_running_ = true;
    began_ = clock.read_boot_time();
    count_ = 0;
    commands_.clear();
}

void CommandTiming::add(Requests requests) {
    count_ += requests.size();
    const CommandSpec* previous = nullptr;
    for (const Request& request : requests) {
        if (std::exchange(previous, request.spec) != request.spec && request.spec != nullptr &&
            std::ranges::find(commands_, request.spec) == commands_.end()) {
            commands_.push_back(request.spec);
        }
    }
}

void CommandTiming::stop(const env::Clock& clock, std::span<CommandStatistics> statistics) {
    is_running_ = false;
    const auto took = static_cast<std::uint64_t>((clock.read_boot_time() - began_).count());
    for (const CommandSpec* const spec : commands_) {
        CommandStatistics& command = statistics[spec->number];
        const std::uint64_t calls =
            command.calls - std::exchange(command.timed_calls, command.calls);
        command.nanoseconds += calls * (took / count_);
    }
}

}  // namespace kvstore::resp

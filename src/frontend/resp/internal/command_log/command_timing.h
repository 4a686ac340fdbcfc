// Estimates the time that each Redis command takes, for INFO commandstats.
//
// Commands that arrive together are timed together, from their start to the last reply, and share
// that time equally. Under load only a sample is timed, which stands for the calls since the last.
#pragma once

#include <cstdint>
#include <span>
#include <vector>

#include "base/time.h"
#include "env/clock.h"
#include "frontend/resp/command_names.h"
#include "frontend/resp/internal/request_reader.h"

namespace kvstore::resp {

struct CommandStatistics {
    std::uint64_t calls = 0;
    std::uint64_t rejected_calls = 0;
    std::uint64_t failed_calls = 0;
    std::uint64_t timed_calls = 0;  // those of `calls` that `nanoseconds` covers
    std::uint64_t nanoseconds = 0;
};

// The timing of commands that have arrived together.
class CommandTiming {
public:
    [[nodiscard]] bool is_running() const { return is_running_; }
    void start(const env::Clock& clock);
    // Requires of both: is_running().
    void add(Requests requests);
    // `statistics` is indexed by CommandSpec::number.
    void stop(const env::Clock& clock, std::span<CommandStatistics> statistics);

private:
    bool is_running_ = false;
    MonotonicTime began_;
    std::uint64_t count_ = 0;
    std::vector<const CommandSpec*> commands_;  // distinct
};

}  // namespace kvstore::resp

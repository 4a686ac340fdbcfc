// The newest commands of one core that took longer than a threshold.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <string>
#include <vector>

#include "base/bytes.h"
#include "base/time.h"
#include "env/clock.h"

namespace kvstore::resp {

struct SlowCommand {
    std::vector<Bytes> arguments;  // shortened, and without secrets
    std::string address;
    std::string client_name;
    MonotonicTime began;
    // SlowLog::end() sets the rest.
    std::uint64_t id = 0;  // rises with each entry of the node
    std::int64_t unix_seconds = 0;
    std::int64_t duration_us = 0;

    [[nodiscard]] std::size_t byte_count() const;
};

// Lifetime  Owned by a hub.
// Runs on   One core.
class SlowLog {
public:
    // `next_id` is shared by all cores.
    SlowLog(env::Clock& clock, std::atomic<std::uint64_t>& next_id)
        : clock_(clock), next_id_(next_id) {}

    // A negative threshold turns it off. The entries stay.
    void use_threshold(std::int64_t microseconds) {
        threshold_us_ = microseconds;
        is_configured_ = true;
    }
    // Until it is, SLOWLOG shows the slow requests of access::Activity, which cost almost nothing.
    [[nodiscard]] bool is_configured() const { return is_configured_; }
    void limit_count(std::size_t count_max);
    [[nodiscard]] bool is_on() const { return threshold_us_ >= 0; }

    // These two read the clock, since its cached time stands still while a handler runs.
    void begin(SlowCommand& command) const { command.began = clock_.read_boot_time(); }
    // Keeps the command if it was slow.
    void end(SlowCommand command);

    // The newest first.
    [[nodiscard]] const std::deque<SlowCommand>& entries() const { return entries_; }
    void clear();

private:
    static constexpr std::size_t kBytesMax = 4U << 20U;

    void trim();

    env::Clock& clock_;
    std::atomic<std::uint64_t>& next_id_;
    std::int64_t threshold_us_ = -1;
    bool is_configured_ = false;
    std::size_t count_max_ = 0;
    std::deque<SlowCommand> entries_;
    std::size_t byte_count_ = 0;  // the sum over entries_
};

}  // namespace kvstore::resp

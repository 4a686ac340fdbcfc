// Counts and times the commands of one core, for the metrics and for INFO commandstats.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <utility>
#include <vector>

#include "frontend/resp/command.h"
#include "frontend/resp/command_names.h"
#include "frontend/resp/internal/command_log/command_timing.h"
#include "frontend/resp/internal/slot.h"
#include "kv/types/request_meter.h"

namespace kvstore::resp {

// Commands that a session starts between begin() and end() are timed as one request, until the
// last is answered. That request is a write if any of them is.
//
// Lifetime  Owned by the hub, as are `meter` and `statistics`.
class CommandMeter {
public:
    // Under load, a CommandTiming runs for one request in so many. It is a prime, so that it follows
    // no client's pattern.
    static constexpr unsigned kTimingInterval = 61;
    static constexpr Duration kTimingGapMax = std::chrono::milliseconds(1);

    CommandMeter(const env::Clock& clock,
                 kv::RequestMeter& meter,
                 std::vector<CommandStatistics>& statistics)
        : clock_(clock), meter_(meter), statistics_(statistics) {}

    void begin() {
        began_ = clock_.now();
        kind_ = kv::RequestKind::kOther;
        if (--timing_countdown_ == 0 || began_ >= timing_due_) [[unlikely]] {
            timing_countdown_ = kTimingInterval;
            timing_due_ = began_ + kTimingGapMax;
            timing_.start(clock_);
        }
    }
    // As Hub::turn_ms(), without a call of the clock. Requires: begin() was called in this iteration.
    [[nodiscard]] std::uint64_t began_ms() const {
        return static_cast<std::uint64_t>(began_.time_since_epoch() / std::chrono::milliseconds(1));
    }
    void note_started(Requests requests) {
        if (timing_.is_running()) [[unlikely]] {
            timing_.add(requests);
        }
    }
    void count_reads(std::size_t count) {
        meter_.count_kind(kv::RequestKind::kRead, count);
        kind_ = std::max(kind_, kv::RequestKind::kRead);
    }
    void count_writes(std::size_t count) {
        meter_.count_kind(kv::RequestKind::kWrite, count);
        kind_ = kv::RequestKind::kWrite;
    }
    // The commands of a transaction count, and EXEC does not.
    void count(const CommandSpec& spec) {
        if (spec.has(kFlagReadonly)) {
            count_reads(1);
        } else if (spec.kind == CommandKind::kWrite || spec.has(kFlagWrite)) {
            count_writes(spec.has(kFlagEndsMulti) ? 0 : 1);
        }
    }

    // `last` is the session's last slot, if it has any. The time for which a blocking command waits
    // is left out.
    [[gnu::always_inline]] void end(std::size_t count, Slot* last) {
        meter_.count(count);
        if (count > 0 && last == nullptr) {
            meter_.record_since(began_, kind_);
        } else if (count > 0 && !last->began && !last->spec->has(kFlagBlocks)) {
            last->began = began_;
            last->kind = kind_;
            last->label.pipelined = count;
            if (timing_.is_running()) [[unlikely]] {
                std::swap(timing_, last->timing);
            }
        }
        stop(timing_);
    }
    // Requires: the slot's `began` is set.
    void end_slot(Slot& slot) {
        meter_.record_since(slot.began.value_or(began_), slot.kind);
        stop(slot.timing);
    }

private:
    void stop(CommandTiming& timing) {
        if (timing.is_running()) [[unlikely]] {
            timing.stop(clock_, statistics_);
        }
    }

    const env::Clock& clock_;
    kv::RequestMeter& meter_;
    std::vector<CommandStatistics>& statistics_;
    MonotonicTime began_;
    kv::RequestKind kind_ = kv::RequestKind::kOther;
    CommandTiming timing_;
    unsigned timing_countdown_ = 1;
    MonotonicTime timing_due_;
};

}  // namespace kvstore::resp

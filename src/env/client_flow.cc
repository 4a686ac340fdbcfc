#include "env/client_flow.h"

#include <algorithm>
#include <chrono>
#include <utility>

namespace kvstore::env {
namespace {

// Input above this stays with the operating system while requests wait.
constexpr std::size_t kWaitingInputMax = 256U << 10U;
// A step is small, since its requests run in one turn.
constexpr std::size_t kStepBytes = 1U << 20U;
// The steps fill the budget in this time, so a reader that pauses for less is not disconnected.
constexpr Duration kFillTime = std::chrono::seconds(4);

Duration step_interval(std::size_t budget_bytes) {
    const std::size_t steps = std::max<std::size_t>(budget_bytes / (2 * kStepBytes), 1);
    return kFillTime / static_cast<Duration::rep>(steps);
}

}  // namespace

ClientFlow::ClientFlow(Clock& clock,
                       Connection& connection,
                       std::size_t budget_bytes,
                       Callback<void()> on_change)
    : clock_(clock),
      connection_(connection),
      step_interval_(step_interval(budget_bytes)),
      on_change_(std::move(on_change)),
      timer_(clock) {}

void ClientFlow::adjust(bool is_waiting) {
    const bool is_full = is_waiting && connection_.input().size() > kWaitingInputMax + extra_bytes_;
    if (is_full && !is_paused_) {
        connection_.pause_input();
    } else if (!is_full && is_paused_) {
        connection_.resume_input();
    }
    is_paused_ = is_full;
    // The output may fall below the limit without an event, so a timer that runs is left running.
    if (is_paused_ && !timer_.is_running() &&
        connection_.output_size() > Connection::kOutputHighWater) {
        timer_.start(clock_.now() + step_interval_, [this, before = connection_.output_size()] {
            if (connection_.output_size() < before) {
                extra_bytes_ = 0;
            } else if (is_backed_up()) {
                extra_bytes_ += kStepBytes;
            }
            on_change_();
        });
    }
}

void ClientFlow::on_output_drained() {
    extra_bytes_ = 0;
    output_peak_ = 0;
    timer_.cancel();
}

// An output buffer is freed as a whole, when its last byte has left.
std::size_t ClientFlow::measure() {
    const std::size_t output = connection_.output_size();
    output_peak_ = output < Connection::kOutputLowWater ? output : std::max(output_peak_, output);
    return connection_.input().size() + output_peak_;
}

}  // namespace kvstore::env

#include "server/balance.h"

#include <algorithm>
#include <numeric>
#include <utility>

#include "base/assert.h"

namespace kvstore::server {
namespace {

// Loads are in cores. The gap between the first two keeps connections from going back and forth.
constexpr double kBusyLoad = 0.5;
constexpr double kCalmLoad = 0.3;
constexpr std::uint32_t kCalmLooksMin = 10;
constexpr double kDifferenceMin = 0.1;  // of the busiest core's load
// Counted for each new connection, so that a burst of them does not go to one core.
constexpr double kNewConnectionLoad = 0.02;
// Below this a core only runs its timers.
constexpr double kIdleLoad = 0.0005;

env::CoreId core_at(const std::vector<double>& loads, std::vector<double>::const_iterator at) {
    return env::CoreId(static_cast<std::uint32_t>(at - loads.begin()));
}

}  // namespace

Balance::Balance(std::uint32_t core_count, Placement placement)
    : placement_(placement), loads_(core_count) {
    KVSTORE_ASSERT(core_count > 0);
}

// Begins behind home, so that a single client is served by another core.
env::CoreId Balance::next_in_turn() {
    turn_ = (turn_ + 1) % static_cast<std::uint32_t>(loads_.size());
    return env::CoreId(turn_);
}

env::CoreId Balance::idlest() const {
    return core_at(loads_, std::ranges::min_element(loads_));
}

env::CoreId Balance::place() {
    if (placement_ != Placement::kLoad) {
        return next_in_turn();
    }
    const env::CoreId core = is_busy_ ? idlest() : env::kHomeCore;
    loads_[core.value()] += kNewConnectionLoad;
    return core;
}

std::optional<Balance::Move> Balance::look(std::vector<double> loads) {
    KVSTORE_ASSERT(loads.size() == loads_.size());
    loads_ = std::move(loads);
    if (placement_ == Placement::kSpread || loads_.size() == 1) {
        return std::nullopt;
    }
    if (placement_ == Placement::kShuffle) {
        const env::CoreId to(turn_);
        return Move{.from = next_in_turn(), .to = to, .share = 1};
    }
    const double sum = std::accumulate(loads_.begin(), loads_.end(), 0.0);
    is_busy_ = sum >= kBusyLoad;
    calm_looks_ = sum < kCalmLoad ? std::min(calm_looks_ + 1, kCalmLooksMin) : 0;
    if (calm_looks_ == kCalmLooksMin) {
        const auto guest = std::max_element(loads_.cbegin() + 1, loads_.cend());
        const Move home{.from = core_at(loads_, guest), .to = env::kHomeCore, .share = 1};
        return *guest > kIdleLoad ? std::optional(home) : std::nullopt;
    }
    const auto busiest = std::ranges::max_element(loads_);
    const double difference = *busiest - loads_[idlest().value()];
    if (!is_busy_ || difference < kDifferenceMin * *busiest) {
        return std::nullopt;
    }
    return Move{
        .from = core_at(loads_, busiest), .to = idlest(), .share = difference / (2 * *busiest)};
}

}  // namespace kvstore::server

#include "server/node/balance.h"

#include <algorithm>
#include <numeric>
#include <utility>

#include "base/assert.h"

namespace kvstore::server {
namespace {

constexpr double kDifferenceMin = 0.1;  // of the busiest core's load
// Counted for each new connection, so that a burst of them does not go to one core.
constexpr double kNewConnectionLoad = 0.02;

// Cores are crowded when they wait for this part of their busy time, in several looks in a row.
constexpr double kCrowdedWait = 0.08;
constexpr std::uint32_t kCrowdedLooksMin = 3;
constexpr std::uint32_t kRestLooksMin = 100;
constexpr std::uint32_t kRestLooksMax = 600;
// A core that has this load so long after its connections left works for its shards.
constexpr double kShardsLoad = 0.15;
constexpr std::uint32_t kLeavingLooks = 5;

}  // namespace

Balance::Balance(std::uint32_t core_count, config::Placement placement)
    : placement_(placement), loads_(core_count), rests_(core_count) {
    KVSTORE_ASSERT(core_count > 0);
}

// Begins behind home, so that a single client is served by another core.
env::CoreId Balance::next_in_turn() {
    turn_ = (turn_ + 1) % static_cast<std::uint32_t>(loads_.size());
    return env::CoreId(turn_);
}

void Balance::note_idle_cpus(double count) {
    has_idle_cpu_ = count >= kIdleCpusMin || placement_ != config::Placement::kLoad;
}

bool Balance::takes_connections(std::uint32_t core) const {
    return rests_[core].left == 0 && (has_idle_cpu_ || loads_[core] >= kShardsLoad);
}

env::CoreId Balance::idlest() const {
    std::uint32_t found = 0;
    for (std::uint32_t core = 1; core < loads_.size(); ++core) {
        found = takes_connections(core) && loads_[core] < loads_[found] ? core : found;
    }
    return env::CoreId(found);
}

env::CoreId Balance::busiest() const {
    std::uint32_t found = 0;
    for (std::uint32_t core = 1; core < loads_.size(); ++core) {
        found = rests_[core].left == 0 && loads_[core] > loads_[found] ? core : found;
    }
    return env::CoreId(found);
}

void Balance::note_crowding(bool is_crowded) {
    Rest* next = nullptr;
    for (std::size_t core = 1; core < rests_.size(); ++core) {
        Rest& rest = rests_[core];
        rest.refused -= rest.refused > 0 ? 1 : 0;
        if (rest.left == 0) {
            rest.awake = std::min(rest.awake + 1, kRestLooksMax);
            next = rest.refused == 0 && loads_[core] >= kShardsLoad ? &rest : next;
        } else if (++rest.taken == kLeavingLooks && loads_[core] >= kShardsLoad) {
            rest.refused = std::exchange(rest.left, 0);
        } else {
            --rest.left;
        }
    }
    crowded_looks_ = is_crowded && next != nullptr ? crowded_looks_ + 1 : 0;
    if (next != nullptr && crowded_looks_ == kCrowdedLooksMin) {
        const std::uint32_t length = next->awake < kRestLooksMax ? 2 * next->length : 0;
        *next = {.left = std::clamp(length, kRestLooksMin, kRestLooksMax)};
        next->length = next->left;
        crowded_looks_ = 0;
    }
}

std::optional<Balance::Move> Balance::find_move_from_rest() {
    constexpr std::uint32_t kLooksPerRound = 4;
    for (std::uint32_t core = 1; core < rests_.size(); ++core) {
        const Rest& rest = rests_[core];
        const bool is_due = rest.taken < 2 || (look_count_ + core) % kLooksPerRound == 0;
        if (rest.left > 0 && is_due && loads_[core] > kNewConnectionLoad) {
            return Move{.from = env::CoreId(core), .to = idlest(), .share = 1};
        }
    }
    return std::nullopt;
}

// Cores with shards have a load without connections too, so each is asked in turn.
std::optional<Balance::Move> Balance::find_move_from_guest() {
    for (std::size_t left = loads_.size(); left > 0; --left) {
        const env::CoreId core = next_in_turn();
        if (core != env::kHomeCore && loads_[core.value()] > kIdleLoad) {
            return Move{.from = core, .to = env::kHomeCore, .share = 1};
        }
    }
    return std::nullopt;
}

env::CoreId Balance::place() {
    if (placement_ == config::Placement::kSpread || placement_ == config::Placement::kShuffle) {
        return next_in_turn();
    }
    const env::CoreId core = is_busy_ && !has_one_thread_ ? idlest() : env::kHomeCore;
    loads_[core.value()] += kNewConnectionLoad;
    return core;
}

std::optional<Balance::Move> Balance::look(std::vector<double> loads, double waited) {
    KVSTORE_ASSERT(loads.size() == loads_.size());
    loads_ = std::move(loads);
    if (placement_ == config::Placement::kSpread || loads_.size() == 1) {
        return std::nullopt;
    }
    if (placement_ == config::Placement::kShuffle) {
        const env::CoreId to(turn_);
        return Move{.from = next_in_turn(), .to = to, .share = 1};
    }
    const double sum = std::accumulate(loads_.begin(), loads_.end(), 0.0);
    is_busy_ = sum >= kBusyLoad;
    ++look_count_;
    note_crowding(placement_ == config::Placement::kLoad && is_busy_ && !has_one_thread_ &&
                  waited > kCrowdedWait * sum);
    if (has_one_thread_) {
        return find_move_from_guest();
    }
    if (const std::optional<Move> move = find_move_from_rest()) {
        return move;
    }
    calm_looks_ = sum < kCalmLoad ? std::min(calm_looks_ + 1, kCalmLooksMin) : 0;
    if (calm_looks_ == kCalmLooksMin) {
        const auto guest = std::max_element(loads_.cbegin() + 1, loads_.cend());
        const env::CoreId from(static_cast<std::uint32_t>(guest - loads_.cbegin()));
        const Move home{.from = from, .to = env::kHomeCore, .share = 1};
        return *guest > kIdleLoad ? std::optional(home) : std::nullopt;
    }
    const double most = loads_[busiest().value()];
    const double difference = most - loads_[idlest().value()];
    if (!is_busy_ || difference <= 0 || difference < kDifferenceMin * most) {
        return std::nullopt;
    }
    return Move{.from = busiest(), .to = idlest(), .share = difference / (2 * most)};
}

}  // namespace kvstore::server

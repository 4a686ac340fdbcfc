#include "server/node/thread_sharing.h"

#include <algorithm>

#include "server/node/balance.h"

namespace kvstore::server {
namespace {

// Threads are crowded if they wait for this part of their busy time.
constexpr double kCrowdedWait = 0.2;
// One thread cannot replace those that together use more CPUs than this.
constexpr double kUsedCpusMax = 0.9;
// The kernel divides CPUs by thread, so one thread would get far less than many busy ones.
constexpr double kBusyThreadsMax = 2;
constexpr std::uint32_t kCrowdedCountMin = 3;
// The end of a burst alone shows an idle CPU once.
constexpr std::uint32_t kIdleCpuCountMin = 2;
constexpr std::uint32_t kHoldMin = 100;
constexpr std::uint32_t kHoldMax = 600;

bool has_idle_cpu(const ThreadSharing::Usage& usage) {
    return usage.idle.value_or(0) >= Balance::kIdleCpusMin;
}

bool is_crowded(const ThreadSharing::Usage& usage) {
    return !has_idle_cpu(usage) && usage.waited > kCrowdedWait * usage.busy &&
           usage.busy - usage.waited < kUsedCpusMax && usage.busy < kBusyThreadsMax;
}

}  // namespace

void ThreadSharing::update(const Usage& usage) {
    if (placement_ == config::Placement::kShuffle) {
        is_shared_ = !is_shared_;
    } else if (placement_ != config::Placement::kSpread) {
        if (hold_left_ > 0) {
            --hold_left_;
        } else {
            since_hold_ = std::min(since_hold_ + 1, kHoldMax);
        }
        is_shared_ ? update_shared(usage) : update_separate(usage);
    }
}

void ThreadSharing::update_shared(const Usage& usage) {
    const bool is_busy = usage.busy >= Balance::kBusyLoad;
    idle_cpu_count_ = is_busy && has_idle_cpu(usage) ? idle_cpu_count_ + 1 : 0;
    if (is_busy && (hold_left_ == 0 || idle_cpu_count_ == kIdleCpuCountMin)) {
        is_shared_ = false;
        hold_left_ = 0;
        calm_count_ = 0;
        idle_cpu_count_ = 0;
    }
}

void ThreadSharing::update_separate(const Usage& usage) {
    calm_count_ = usage.busy < Balance::kCalmLoad ? calm_count_ + 1 : 0;
    // A pause between two bursts says nothing about free CPUs.
    if (usage.busy >= Balance::kBusyLoad && usage.idle && placement_ == config::Placement::kLoad) {
        crowded_count_ = is_crowded(usage) ? crowded_count_ + 1 : 0;
    }
    if (crowded_count_ == kCrowdedCountMin) {
        last_hold_ = std::clamp(since_hold_ < kHoldMax ? 2 * last_hold_ : 0, kHoldMin, kHoldMax);
        hold_left_ = last_hold_;
        since_hold_ = 0;
        crowded_count_ = 0;
    }
    is_shared_ = hold_left_ > 0 || calm_count_ == Balance::kCalmLooksMin;
}

}  // namespace kvstore::server

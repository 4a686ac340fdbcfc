#include "quorum/stamp.h"

namespace kvstore::quorum {
namespace {

// The lowest bits of a time name its node, since sessions and counters compare times alone.
constexpr std::uint64_t kNodeMask = 63;

Version time_after(Version time, NodeId node) {
    return Version((time.raw() | kNodeMask) + 1 + (node.value() & kNodeMask));
}

}  // namespace

Stamp StampClock::next(std::uint64_t now_ms, Version above) {
    if (above > last_ && is_far(above, now_ms)) {
        ++far_count_;
        return {
            .time = time_after(above, self_), .node = self_, .tie = run_ + (far_count_ * kRuns)};
    }
    last_ = time_after(std::max({last_, above, Version(now_ms, 0)}), self_);
    return {.time = last_, .node = self_, .tie = run_};
}

void StampClock::correct(std::uint64_t now_ms) {
    if (is_far(last_, now_ms + kAheadMsMax)) {
        last_ = Version();
        run_ = (run_ + 1) % kRuns;
    }
}

}  // namespace kvstore::quorum

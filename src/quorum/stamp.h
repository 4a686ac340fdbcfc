// The order of the writes to one key.
#pragma once

#include <algorithm>
#include <cstdint>

#include "base/hlc.h"
#include "base/id.h"

namespace kvstore::quorum {

// Zero: no write.
struct Stamp {
    Version time{};
    NodeId node{};
    std::uint64_t tie = 0;  // tells apart the stamps that one node gave at the same time

    friend constexpr auto operator<=>(const Stamp&, const Stamp&) = default;
};

// Gives the stamps of one slice.
//
// Never  Gives a stamp twice, or lets one key's far stamp raise those of other keys.
class StampClock {
public:
    // A time that is further ahead of the date is far.
    static constexpr std::uint64_t kAheadMsMax = 500;

    // `run` is random, and another one at each start.
    StampClock(NodeId self, std::uint64_t run) : self_(self), run_(run % kRuns) {}

    [[nodiscard]] static bool is_far(Version time, std::uint64_t now_ms) {
        return time.milliseconds() > now_ms + kAheadMsMax;
    }

    // Returns: a stamp whose time is above `above`, wherever that is.
    Stamp next(std::uint64_t now_ms, Version above);
    // Later stamps are above `time`.
    void raise(Version time) { last_ = std::max(last_, time); }
    // Gives up a lead that came from a wrong date. Requires: the members agree on `now_ms`.
    void correct(std::uint64_t now_ms);

    [[nodiscard]] Version last() const { return last_; }

private:
    static constexpr std::uint64_t kRuns = 1U << 21U;

    NodeId self_;
    std::uint64_t run_;
    std::uint64_t far_count_ = 0;
    Version last_;
};

}  // namespace kvstore::quorum

// When "later" is over.
//
// Some promises have no date: an operation of unknown outcome may yet take effect, a weak read may
// be behind. Both are excused by faults, and by nothing else, so they end some time after the last
// one. Where nobody wrote faults down, one that lasts longer than `outage_max` is not assumed.
#pragma once

#include <optional>

#include "base/time.h"
#include "history/operation.h"

namespace kvstore::history {

struct Patience {
    // When the last fault had ended; nullopt: the history does not tell of faults.
    std::optional<MonotonicTime> last_fault = std::nullopt;
    // The time that a store without faults needs to finish its work.
    Duration recovery_max = std::chrono::seconds(30);
    // How long a fault may last that nobody wrote down; nullopt: for ever.
    std::optional<Duration> outage_max = std::nullopt;

    // By when what was under way at `moment` is done, or never will be.
    [[nodiscard]] MonotonicTime end_of(MonotonicTime moment) const;
    // Work done before this moment is known everywhere at `moment`; the beginning of time where
    // nothing need be.
    [[nodiscard]] MonotonicTime known_at(MonotonicTime moment) const;
};

// Writes into each operation of unknown outcome by when it took effect, or never will.
void settle(History& history, const Patience& patience);

}  // namespace kvstore::history

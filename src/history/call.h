// One call of a client, whatever it asked for: when it was made, and how it ended.
#pragma once

#include <string>

#include "base/id.h"
#include "base/time.h"
#include "history/operation.h"

namespace kvstore::history {

struct Call {
    NodeId node{};  // that was asked; 0: not recorded
    Outcome outcome = Outcome::kUnknown;
    // On a clock that all clients share and that never goes back. `returned` counts with kOk.
    MonotonicTime called{};
    MonotonicTime returned{};

    [[nodiscard]] bool is_ok() const { return outcome == Outcome::kOk; }
    [[nodiscard]] bool is_failed() const { return outcome == Outcome::kFailed; }
    [[nodiscard]] bool is_done_before(MonotonicTime moment) const {
        return is_ok() && returned < moment;
    }
};

// For people: `1500 us`.
[[nodiscard]] std::string moment_text(MonotonicTime moment);
// For people: `at n2, 1500 us to 1900 us`, `at n2, from 1500 us (unknown)`.
[[nodiscard]] std::string call_text(const Call& call);

}  // namespace kvstore::history

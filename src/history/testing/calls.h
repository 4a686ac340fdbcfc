// Calls for histories that are written by hand, with times in milliseconds.
#pragma once

#include <string>

#include "history/call.h"
#include "history/check.h"

namespace kvstore::history::testing {

inline MonotonicTime at_ms(int ms) {
    return MonotonicTime(std::chrono::milliseconds(ms));
}

inline Call ok_call(int called, int returned) {
    return {.outcome = Outcome::kOk, .called = at_ms(called), .returned = at_ms(returned)};
}

inline Call failed_call(int called) {
    return {.outcome = Outcome::kFailed, .called = at_ms(called), .returned = at_ms(called)};
}

inline Call unknown_call(int called) {
    return {.outcome = Outcome::kUnknown, .called = at_ms(called), .returned = at_ms(called)};
}

// The first line of the first violation, or "holds".
inline std::string finding(const CheckReport& report) {
    if (report.violations.empty()) {
        return "holds";
    }
    const std::string& reason = report.violations.front().reason;
    return reason.substr(0, reason.find('\n'));
}

}  // namespace kvstore::history::testing

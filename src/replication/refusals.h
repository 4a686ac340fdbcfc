// Refusals that several places return, or that callers must recognize.
#pragma once

#include "base/status.h"

namespace kvstore::replication {

[[nodiscard]] inline bool is_same_refusal(const Status& one, const Status& other) {
    return one.code() == other.code() && one.message() == other.message();
}

// For a program whose attempts have all conflicted with other writes.
[[nodiscard]] inline Status keys_changed_status() {
    return {Code::kLocked, "the keys keep changing; nothing was done, try again"};
}

// For a leader whose entries are not being committed. The code is kOverloaded for a proposal that it
// refuses, and kUnavailable for one that it has taken.
[[nodiscard]] inline Status stuck_status(Code code) {
    return {code,
            "no majority of the shard's nodes stores writes; their disks may be full or hung; "
            "check /readyz on each node"};
}

// Whether a leader has refused a proposal because its log takes nothing. It may still serve reads.
[[nodiscard]] inline bool is_refused_by_log(const Status& why) {
    return why.effect() == Effect::kNone &&
           (why.code() == Code::kDiskFull ||
            (why.code() == Code::kOverloaded && is_same_refusal(why, stuck_status(why.code()))));
}

}  // namespace kvstore::replication

// The error of a leader whose entries are not being committed.
#pragma once

#include "base/status.h"

namespace kvstore::replication {

// kOverloaded for a proposal that it refuses, and kUnavailable for one that it has taken.
[[nodiscard]] inline Status stuck_status(Code code) {
    return {code,
            "no majority of the shard's nodes stores writes; their disks may be full or hung; "
            "check /readyz on each node"};
}

// Whether a leader has refused a proposal because its log takes nothing. It may still serve reads.
[[nodiscard]] inline bool is_refused_by_log(const Status& why) {
    return why.effect() == Effect::kNone &&
           (why.code() == Code::kDiskFull || (why.code() == Code::kOverloaded &&
                                              why.message() == stuck_status(why.code()).message()));
}

}  // namespace kvstore::replication

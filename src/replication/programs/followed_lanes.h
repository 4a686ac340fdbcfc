// Which programs of a batch follow plain commands of their client that may wait for a lock.
//
// It is the key of a kRun: the byte 1, and for each such program its offset in the batch (4 bytes)
// and the Proposal::lane (2 bytes). Release 0.3.0 ignores that key, and sends none.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "base/bytes.h"
#include "base/coding.h"

namespace kvstore::replication {

inline constexpr ByteView kNoFollowedLanes = "\x01";

// Requires: `lanes` begins with kNoFollowedLanes, and offsets rise.
inline void add_followed_lane(Bytes& lanes, std::size_t offset, std::uint16_t lane) {
    put_fixed(lanes, static_cast<std::uint32_t>(offset));
    put_fixed(lanes, lane);
}

// Returns: the programs before the first whose lane is waiting. `lanes` may be any bytes.
template <typename IsWaiting>
[[nodiscard]] ByteView unblocked_programs(ByteView programs, ByteView lanes, IsWaiting is_waiting) {
    Decoder from(lanes);
    from.bytes(kNoFollowedLanes.size());
    while (!from.at_end()) {
        const auto offset = from.fixed<std::uint32_t>();
        const auto lane = from.fixed<std::uint16_t>();
        if (!from.ok() || is_waiting(lane)) {
            return programs.substr(0, from.ok() ? offset : 0);
        }
    }
    return programs;
}

[[nodiscard]] inline std::vector<std::uint16_t> followed_lanes(ByteView lanes) {
    std::vector<std::uint16_t> found;
    static_cast<void>(unblocked_programs({}, lanes, [&found](std::uint16_t lane) {
        found.push_back(lane);
        return false;
    }));
    return found;
}

}  // namespace kvstore::replication

// The surroundings of one core's slices.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>

#include "replication/host.h"
#include "replication/planted_bugs.h"
#include "replication/quorum/metrics.h"
#include "replication/quorum/peers.h"
#include "replication/quorum_options.h"
#include "replication/replica/group_shared.h"

namespace kvstore::replication::slices {

// No request counts an answer for longer. A replica that has forgotten waits as long before it fills.
inline constexpr Duration kRequestTimeout = std::chrono::seconds(5);

// Bounds of one page of background work. A page has at least one row.
inline constexpr std::size_t kPageRows = 1024;
inline constexpr std::size_t kPageBytes = 1U << 20U;

// The host of the core's shards.
class SliceOwner {
public:
    virtual async::Task<Result<std::unique_ptr<storage::Engine>>> open_engine(
        ShardDescription description, std::string folder) = 0;
    // Takes the id from the log and removes its folder.
    virtual async::Task<Status> remove_dropped(ShardId id) = 0;
    [[nodiscard]] virtual bool has_lost_log() const = 0;
    // Has the core tick from now on, though it may have no shard.
    virtual void keep_awake() = 0;

protected:
    ~SliceOwner() = default;
};

struct Shared {
    env::Env& env;
    const GroupShared& groups;
    const HostSettings& settings;
    SliceOwner& owner;
    Instruments instruments;
    Peers peers;
    bool lacks_memory = false;    // the node does
    bool is_memory_full = false;  // the node has reached limits.memory_bytes_max

    [[nodiscard]] NodeId self() const { return groups.self; }
    [[nodiscard]] async::Deadline in(Duration span) const {
        return async::Deadline::after(env.clock.now(), span);
    }
    // The date by the middle of the members' clocks; of two, by the lower.
    [[nodiscard]] std::uint64_t now_ms() const {
        if (planted_bug(bugs::kQuorumTrustsFarClock)) {
            return to_unix_ms(env.clock.wall_now());
        }
        const std::uint64_t agreed = groups.clock.earliest_ms();
        return agreed != 0 ? agreed : groups.clock.wall_ms();
    }
};

}  // namespace kvstore::replication::slices

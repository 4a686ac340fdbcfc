// Decides which core of a node a shard lives on. Nothing of it is stored: each start deals again.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "base/callback.h"
#include "base/containers/id_map.h"
#include "base/id.h"
#include "env/cores.h"

namespace kvstore::replication {

// A shard goes to the core with the fewest shards, and among those to the one with the fewest bytes.
// The main core counts as having one more, since it also writes the log and talks to other nodes.
// For a busy shard, the load of the cores' shards counts before both.
//
// Runs on   Any core; a state machine without a world.
class Placement {
public:
    struct Shard {
        ShardId id;
        std::uint64_t bytes = 0;
        // A shard without a replica only forwards. Such shards are dealt among themselves, so that
        // they are spread already when their replicas arrive.
        bool has_replica = true;
    };

    // `at_home` are placed there, and not counted. Requires: at least one core.
    Placement(std::uint32_t core_count,
              std::vector<ShardId> at_home,
              Callback<std::uint64_t(ShardId)> load_of = {});

    // Places them all, largest first.
    void deal(std::vector<Shard> shards);
    // Returns: its core. One that was placed before stays where it is.
    env::CoreId place(const Shard& shard);
    // Requires: it has no core yet.
    void place_on(env::CoreId core, const Shard& shard);
    void remove(ShardId shard);

    [[nodiscard]] std::optional<env::CoreId> find(ShardId shard) const;
    // The main core answers for a shard that has no core.
    [[nodiscard]] env::CoreId core_of(ShardId shard) const {
        return find(shard).value_or(env::kHomeCore);
    }
    // Whether any shard lives on another core than the main core.
    [[nodiscard]] bool is_spread() const { return far_count_ > 0; }

private:
    struct Load {
        std::uint64_t count = 0;
        std::uint64_t bytes = 0;

        friend auto operator<=>(const Load&, const Load&) = default;
    };
    struct Placed {
        env::CoreId core;
        Shard shard;
    };

    [[nodiscard]] bool is_at_home(ShardId shard) const;
    // By core. All 0 unless the shard is busy itself.
    [[nodiscard]] std::vector<std::uint64_t> rival_loads(ShardId shard);
    [[nodiscard]] std::vector<Load>& loads_of(const Shard& shard) {
        return shard.has_replica ? replicas_ : routes_;
    }

    const std::vector<ShardId> at_home_;
    Callback<std::uint64_t(ShardId)> load_of_;  // empty: no shard is busy
    std::vector<Load> replicas_;                // by core
    std::vector<Load> routes_;                  // the same
    IdMap<ShardId, Placed> placed_;
    std::size_t far_count_ = 0;
};

}  // namespace kvstore::replication

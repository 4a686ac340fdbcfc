// Keeps the order of a connection's reads that run as programs.
//
// Such reads run concurrently, perhaps on different replicas. Each compares its revision with that
// of the one before it on its shard, and reads again if it is behind.
#pragma once

#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "async/scheduler.h"
#include "async/sync.h"
#include "base/id.h"

namespace kvstore::resp {

// How a read was answered.
struct ProgramPosition {
    Revision revision{};
    // Set if it was sent to the leader instead. The next read then follows it in this lane.
    std::optional<std::uint8_t> lane{};
};

// A read's place in the order. Null pointers mean that it has no predecessor, or is not ordered.
struct ProgramPlace {
    using Signal = async::OneShot<ProgramPosition>;

    void publish(ProgramPosition position) const {
        if (own != nullptr) {
            own->set(position);
        }
    }

    std::shared_ptr<Signal> previous{};
    std::shared_ptr<Signal> own{};  // must be published once
};

// The shards on which reads of a connection became programs that may be under way.
//
// Runs on  One core.
class ProgramOrder {
public:
    [[nodiscard]] bool empty() const { return shards_.empty(); }
    [[nodiscard]] bool contains(ShardId shard) const {
        return std::ranges::find(shards_, shard, &Shard::id) != shards_.end();
    }
    void clear() { shards_.clear(); }

    // Adds a shard of a program that spans several. Reads of different shards have no order.
    void add(ShardId shard) { static_cast<void>(entry_of(shard)); }
    // Adds a program that reads only this shard.
    [[nodiscard]] ProgramPlace append(ShardId shard, async::Scheduler& scheduler) {
        std::weak_ptr<ProgramPlace::Signal>& last = entry_of(shard).last;
        ProgramPlace place{.previous = last.lock(),
                           .own = std::make_shared<ProgramPlace::Signal>(scheduler)};
        last = place.own;
        return place;
    }

private:
    struct Shard {
        ShardId id;
        std::weak_ptr<ProgramPlace::Signal> last{};  // expires when that program has its reply
    };

    Shard& entry_of(ShardId shard) {
        const auto found = std::ranges::find(shards_, shard, &Shard::id);
        return found != shards_.end() ? *found : shards_.emplace_back(Shard{.id = shard});
    }

    std::vector<Shard> shards_;
};

}  // namespace kvstore::resp

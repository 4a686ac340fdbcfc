// Keeps the order of a connection's reads that run as programs.
//
// Such reads run concurrently, perhaps on different replicas. Each compares its revision with that
// of the one before it on its shard, and reads again if it is behind. A read of several shards has
// no such revision, so it runs alone. So do reads during a split or merge, which changes their shard.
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
    // Its shard may have changed. It has its reply, and the next read must start again.
    bool has_moved = false;
};

// Reads that may run concurrently. Each of them holds it until it has its reply.
struct ProgramStage {
    ProgramStage() = default;
    ProgramStage(const ProgramStage&) = delete;
    ProgramStage& operator=(const ProgramStage&) = delete;
    ~ProgramStage() {
        if (end != nullptr) {
            end->set();
        }
    }

    bool spans_shards = false;
    std::shared_ptr<async::Event> start;  // null: it follows no stage
    std::shared_ptr<async::Event> end;    // the start of the next stage
};

// A read's place in the order. Null pointers mean that it has no predecessor, or is not ordered.
struct ProgramPlace {
    using Signal = async::OneShot<ProgramPosition>;

    void publish(ProgramPosition position) const {
        if (own != nullptr) {
            own->set(position);
        }
    }

    std::shared_ptr<ProgramStage> stage{};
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
    // The Keyspace::layout() in which the last program was added. In another, contains() is wrong.
    [[nodiscard]] std::uint64_t layout() const { return layout_; }
    void set_layout(std::uint64_t layout) { layout_ = layout; }
    void clear() {
        shards_.clear();
        followers_left_ = 0;
    }

    // After a slow program, a limited number of reads become programs instead of waiting for it.
    void invite_followers() { followers_left_ = kFollowersMax; }
    [[nodiscard]] bool takes_followers() const { return followers_left_ > 0; }

    // Adds a program that spans several shards. Call add() for each of them.
    [[nodiscard]] ProgramPlace append_spanning(async::Scheduler& scheduler) {
        ProgramPlace place{.stage = begin_stage(scheduler)};
        place.stage->spans_shards = true;
        return place;
    }
    void add(ShardId shard) { static_cast<void>(entry_of(shard)); }
    // Adds a program that reads only this shard.
    [[nodiscard]] ProgramPlace append(ShardId shard, async::Scheduler& scheduler) {
        followers_left_ -= takes_followers() ? 1U : 0U;
        std::weak_ptr<ProgramPlace::Signal>& last = entry_of(shard).last;
        const std::shared_ptr<ProgramStage> stage = stage_.lock();
        const bool joins = stage != nullptr && !stage->spans_shards;
        ProgramPlace place{.stage = joins ? stage : begin_stage(scheduler),
                           .previous = last.lock(),
                           .own = std::make_shared<ProgramPlace::Signal>(scheduler)};
        last = place.own;
        return place;
    }

private:
    // So many programs cost about as much as one wait for a commit.
    static constexpr std::uint32_t kFollowersMax = 256;

    struct Shard {
        ShardId id;
        std::weak_ptr<ProgramPlace::Signal> last{};  // expires when that program has its reply
    };

    Shard& entry_of(ShardId shard) {
        const auto found = std::ranges::find(shards_, shard, &Shard::id);
        return found != shards_.end() ? *found : shards_.emplace_back(Shard{.id = shard});
    }

    std::shared_ptr<ProgramStage> begin_stage(async::Scheduler& scheduler) {
        auto next = std::make_shared<ProgramStage>();
        if (const std::shared_ptr<ProgramStage> last = stage_.lock()) {
            next->start = last->end = std::make_shared<async::Event>(scheduler);
        }
        stage_ = next;
        return next;
    }

    std::vector<Shard> shards_;
    std::weak_ptr<ProgramStage> stage_;  // the last
    std::uint64_t layout_ = 0;
    std::uint32_t followers_left_ = 0;
};

}  // namespace kvstore::resp

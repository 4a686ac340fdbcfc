// Keeps the writes that a leader has proposed, but not applied, within the limit of a cache that
// evicts nothing.
//
// A *round* begins with a write that may add data, and ends once all such writes are applied. It may
// use the room that the shard had at its start. Each write is charged the most that it can add. The
// write that passes the room is the round's last, so later ones meet the exact size.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>

#include "base/id.h"
#include "mvcc/command.h"
#include "mvcc/shard/shard.h"

namespace kvstore::replication {

// Runs on  The core of its group.
class SizeQuota {
public:
    struct Cost {
        std::size_t operation_count = 0;
        std::optional<std::uint64_t> bytes;  // nullopt: no operation can add data
    };

    // The bytes between the applied data and the limit. Nullopt: the shard has no quota.
    void set_room(std::optional<std::uint64_t> room);
    [[nodiscard]] bool is_on() const { return room_.has_value(); }

    // Whether writes that add data have to wait for the end of the round.
    [[nodiscard]] bool is_spent() const { return charged_ > round_room_; }
    // Requires: is_on().
    [[nodiscard]] std::uint64_t bytes_left() const;
    [[nodiscard]] bool is_in_round() const { return last_ != Index(); }
    [[nodiscard]] std::uint64_t ended_round_count() const { return ended_round_count_; }

    // Of the first operations, up to the one that passes the room. Requires: is_on().
    [[nodiscard]] Cost cost_of_run(mvcc::Shard& shard, std::span<const mvcc::Operation> run) const;
    [[nodiscard]] Cost cost_of(mvcc::Shard& shard, const mvcc::Command& command) const;
    // Notes writes that will be applied at `index`. Requires: is_on().
    void charge(const Cost& cost, Index index);

    // Returns: whether that has ended the round.
    bool on_applied(Index index);
    void end_round();

private:
    void add(Cost& cost, mvcc::Shard& shard, const mvcc::Operation& operation) const;

    std::optional<std::uint64_t> room_;
    std::uint64_t round_room_ = 0;
    std::uint64_t charged_ = 0;
    Index last_;  // of the round's writes; 0: there is no round
    std::uint64_t ended_round_count_ = 0;
};

}  // namespace kvstore::replication

// Redis commands that move a fixed set of jobs between collections of every type.
//
// Every write keeps the invariants that audit() checks, so a write with an unknown outcome excuses
// nothing. The keys begin with kPrefix and a letter, so shard bounds can fall between any two.
#pragma once

#include <cstdint>
#include <string_view>
#include <vector>

#include "base/random.h"
#include "simulation/internal/resp_link.h"

namespace kvstore::storm {

using simulation::internal::RespCommand;
using RespCommands = std::vector<RespCommand>;

class JobQueue {
public:
    static constexpr std::string_view kPrefix = "q:";

    // `random` outlives it.
    explicit JobQueue(Random& random);

    [[nodiscard]] static Bytes draw_bound(Random& random);
    [[nodiscard]] bool has_large_list() const { return has_large_list_; }

    // Creates the jobs. Requires: no faults, and no other writer yet.
    [[nodiscard]] RespCommands create();
    // One command, script or transaction.
    [[nodiscard]] RespCommands draw_write();
    // Gives the collection with the sliding TTL a long one, so that it lasts until a comparison.
    [[nodiscard]] static RespCommands keep_session();

    // An atomic read. Its reply has the broken invariant or "", and a count that only rises.
    // It reads either all elements, or only the lengths.
    [[nodiscard]] RespCommands draw_audit();
    [[nodiscard]] RespCommands full_audit() const { return audit("elements"); }
    // Its reply has each key, followed by a hash of its serialized value and its deadline.
    [[nodiscard]] static RespCommands dump();

private:
    [[nodiscard]] RespCommands audit(std::string_view depth) const;
    [[nodiscard]] RespCommands draw_move();
    [[nodiscard]] RespCommands draw_other_write();

    Random& random_;
    const std::uint64_t job_count_;
    const bool has_large_list_;  // a copy of it needs several log entries
};

}  // namespace kvstore::storm

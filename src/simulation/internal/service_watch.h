// Whether the cluster serves while faults last: asks every node for a write and for its readiness
// about once a second.
//
//   - With a majority of a shard's replicas on sound nodes that reach one another, a write succeeds
//     within kWriteMax.
//   - A node that calls itself ready for kReadyMax has served a write in that time.
//   - Without any fault for kReadyMax and more, a node is ready.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "async/task.h"
#include "sim/world.h"
#include "simulation/internal/clients.h"
#include "simulation/internal/faults/disturbances.h"
#include "simulation/internal/fleet.h"

namespace kvstore::simulation::internal {

// Lifetime  Of one run; ends before its world.
// Runs on   Outside all hosts.
class ServiceWatch {
public:
    static constexpr Duration kWriteMax = std::chrono::seconds(10);
    static constexpr Duration kReadyMax = std::chrono::seconds(5);

    ServiceWatch(sim::World& world, Fleet& fleet, Clients& clients, Disturbances& disturbances);
    ServiceWatch(const ServiceWatch&) = delete;
    ServiceWatch& operator=(const ServiceWatch&) = delete;

    // From when on it asks. Requires: every initial member is up.
    void start();
    void stop() { is_stopping_ = true; }
    [[nodiscard]] bool is_idle() const { return under_way_ == 0; }

    // Called every Fleet::kLookInterval. Returns: what was promised and is not so; empty: nothing.
    std::string look();

private:
    // Of one node, in its life.
    struct Ward {
        std::uint64_t life = 0;
        bool is_writing = false;
        bool is_asking = false;
        // Since when each write through it has failed.
        std::optional<MonotonicTime> failing_since;
        // Since when every answer of /readyz was the same.
        std::optional<MonotonicTime> answers_since;
        bool is_ready = false;
        bool was_refilling = false;  // the last answer named the check `quorum`
        std::string why_not;
    };

    void visit();
    void write(Member& member);
    void ask(Member& member);
    async::Task<void> ask_readiness(std::string name, std::uint64_t life);

    [[nodiscard]] std::vector<Member*> find_company();
    [[nodiscard]] static bool are_majority(const std::vector<Member*>& members);
    void look_for_company();
    void look_for_majority();
    [[nodiscard]] std::string judge(const Member& member, const Ward& ward) const;

    sim::World& world_;
    Fleet& fleet_;
    Clients& clients_;
    Disturbances& disturbances_;
    sim::Host& desk_;
    std::map<std::string, Ward> wards_;
    std::vector<Member*> company_;  // who has been sound and connected ever since `majority_since_`
    std::optional<MonotonicTime> majority_since_;
    // Since when they are all that run, too.
    std::optional<MonotonicTime> whole_since_;
    MonotonicTime last_write_;
    std::uint64_t write_count_ = 0;
    std::uint32_t under_way_ = 0;
    bool is_started_ = false;
    bool is_stopping_ = false;
};

}  // namespace kvstore::simulation::internal

// What goes wrong in a run, and when: kinds drawn by the seed, a few at a time, each with an end.
#pragma once

#include <array>
#include <cstdint>
#include <string>

#include "base/callback.h"
#include "base/random.h"
#include "sim/world.h"
#include "simulation/fault_kind.h"
#include "simulation/internal/chain.h"
#include "simulation/internal/errands.h"
#include "simulation/internal/faults/links.h"
#include "simulation/internal/fleet.h"
#include "simulation/internal/operators.h"
#include "simulation/internal/plan.h"

namespace kvstore::simulation::internal {

// Lifetime  Of one run; ends before its world.
// Runs on   Outside all hosts.
class Faults {
public:
    Faults(sim::World& world,
           Fleet& fleet,
           Operators& operators,
           Errands& errands,
           Random& random,
           const Plan& plan);
    Faults(const Faults&) = delete;
    Faults& operator=(const Faults&) = delete;

    void start();
    // Ends every fault at once, starts what is down, and begins no more.
    void heal();

    // When the next fault may begin; in the past where none is planned.
    [[nodiscard]] MonotonicTime next_at() const { return next_at_; }
    // How often each kind struck; one that was prepared and met nobody is not counted.
    [[nodiscard]] const std::array<std::uint64_t, kFaultKinds>& counts() const { return counts_; }

private:
    void plan_next();
    void begin_one();
    // Nothing happens when nobody can be struck so now. The fault ends by itself after `span`.
    void begin(FaultKind kind, Duration span);
    // Counts and logs it. `whom`: the node, or what else it is about.
    void strike(FaultKind kind, const std::string& whom);
    // Counts it as soon as a call of its disk fails, which may be never.
    static void arm(FaultKind kind, Member& member);
    void look_at_armed();

    void crash_one(FaultKind kind, Duration span);
    void crash_all(Duration span);
    void pause_one(Duration span);
    void stall_core();
    void crash_at_change();
    void crash_in_recovery();
    void cut(FaultKind kind, Duration span);
    void cut_off(Links::Owner owner, Member& victim);
    void cut_halves(Links::Owner owner);
    void flap();
    void spoil_links(FaultKind kind, Duration span);
    void begin_chain(FaultKind kind);
    void take_step(Blow blow, Member& victim, Links::Owner links);

    // ---- disks, files, clocks (faults_disk.cc) ----
    void spoil_disk(FaultKind kind, Duration span);
    void set_disk_fault(FaultKind kind, sim::Host& host);
    void spoil_writes(FaultKind kind);
    void fill_disk(Member& member);
    void fill_all_disks(Duration span);
    void jump_clock();
    void send_clock_ahead(Duration span);
    void replace_disk(FaultKind kind, Duration span);
    void damage_files(FaultKind kind, Member& member);
    void hide_folder(Duration span);
    void bring_back_folder(Member& member);
    void set_back(Duration span);
    void start_twin(Duration span);
    void mend_disk(Member& member);

    // ---- operators, and whole machines ----
    void restart_all();
    void restart_next(std::size_t number);
    void send_away(FaultKind kind, Duration span);
    [[nodiscard]] bool may_lose_data(const Member* member) const;
    [[nodiscard]] bool has_lost_a_voter_meanwhile(const Member& stopped) const;
    void lose_one(FaultKind kind);
    void change_addresses(FaultKind kind, Duration span);

    // A member that is suitable; null: there is none.
    Member* choose(bool (Member::*is_suitable)() const);
    // Any; rather one that leads.
    Member& choose_place();
    // Down for `span`.
    void hold_down(Member& member, Duration span);
    // Stopped for at least so long that a graceful stop ends, then `work` is done, then started.
    void work_on_stopped(Member& member, Duration span, Callback<void()> work);
    void end_after(Duration span, Callback<void()> end);
    // As World::after(), but void after the healing.
    void later(Duration span, Callback<void()> action);
    [[nodiscard]] Duration some(std::uint64_t least_ms, std::uint64_t most_ms);

    sim::World& world_;
    Fleet& fleet_;
    Operators& operators_;
    Errands& errands_;
    Random& random_;
    Plan plan_;
    Links links_;
    std::array<std::uint64_t, kFaultKinds> counts_{};
    // In some runs most things happen to one node.
    std::string favourite_;
    std::uint32_t at_once_max_;
    std::uint32_t active_count_ = 0;
    Duration gap_max_;
    MonotonicTime next_at_;
    std::uint64_t epoch_ = 0;  // what was planned before the healing is void after it
    bool is_over_ = false;
    bool is_restarting_ = false;
    std::uint32_t disks_left_;  // that may yet be lost
    std::uint32_t regrets_left_ = 1;
    bool has_moved_ = false;  // a node to another address
};

}  // namespace kvstore::simulation::internal

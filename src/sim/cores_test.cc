// Hosts with several cores: their faults, and that one seed is still one run.
#include <chrono>
#include <cstdint>

#include <gtest/gtest.h>

#include "env/testing/packet_storm.h"
#include "sim/world.h"

namespace kvstore::sim {
namespace {

using env::CoreId;
using std::chrono::microseconds;
using std::chrono::milliseconds;

std::uint64_t trace_of_packet_storm(std::uint64_t seed) {
    World world(seed);
    const auto cores = static_cast<std::uint32_t>(1 + (seed % 4));
    Host& host = world.add_host("n1", cores);
    for (std::uint32_t i = 0; i < 8; ++i) {
        world.after(microseconds(world.random().below(2000)), [&, i] {
            host.stall(CoreId(i % cores), microseconds(world.random().below(1000)));
        });
    }
    EXPECT_EQ(world.block_on(host, env::run_packet_storm(&host.env(), seed, 300)), 300 * cores)
        << seed;
    return world.trace_hash();
}

TEST(SimCores, AStormOfPacketsSurvivesStallsAndRepeatsBySeed) {
    for (std::uint64_t seed = 1; seed <= 100; ++seed) {
        EXPECT_EQ(trace_of_packet_storm(seed), trace_of_packet_storm(seed)) << seed;
    }
}

TEST(SimCores, AStalledCoreRunsLaterAndHoldsNoOtherUp) {
    World world(1);
    Host& host = world.add_host("n1", 3);
    bool has_stalled_run = false;
    bool has_other_run = false;
    host.env().cores.post(CoreId(1), [&] { has_stalled_run = true; });
    host.env().cores.post(CoreId(2), [&] { has_other_run = true; });

    host.stall(CoreId(1), milliseconds(1000));

    world.run_for(milliseconds(999));
    EXPECT_TRUE(has_other_run);
    EXPECT_FALSE(has_stalled_run);
    world.run_for(milliseconds(2));
    EXPECT_TRUE(has_stalled_run);
}

TEST(SimCores, CoresPauseAndDieTogetherAndRestartInAnotherNumber) {
    World world(1);
    Host& host = world.add_host("n1", 2);
    env::Cores& before = host.env().cores;
    const auto never = [] {
        ADD_FAILURE() << "the core is paused or dead";
    };

    world.pause(host);
    before.post(CoreId(1), never);
    world.run_for(milliseconds(1));
    world.resume(host);
    world.crash(host);
    host.set_core_count(4);
    world.restart(host);
    before.post(CoreId(1), never);
    world.run_for(milliseconds(1));

    EXPECT_EQ(host.env().cores.count(), 4U);
}

}  // namespace
}  // namespace kvstore::sim

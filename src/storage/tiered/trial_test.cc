// The engine against a model, at budgets from 1 to 100 percent of its data and beyond: on the
// simulated disk with power cuts, and over RocksDB.
#include <cstdint>
#include <cstdlib>
#include <string>

#include <gtest/gtest.h>

#include "base/landmark.h"
#include "sim/world.h"
#include "storage/planted_bugs.h"
#include "storage/tiered/testing/engine_fixture.h"
#include "storage/tiered/testing/engine_trial.h"

namespace kvstore::storage::tiered {
namespace {

// KVSTORE_ENGINE_TRIALS=250 makes a longer run, and KVSTORE_SEED begins elsewhere. A crashed life
// keeps its memory, so thousands need several runs.
std::uint64_t number_from(const char* variable, std::uint64_t usual) {
    const char* const text = std::getenv(variable);  // NOLINT(concurrency-mt-unsafe): no writer
    return text != nullptr ? std::strtoull(text, nullptr, 10) : usual;
}

// Every fourth has room for all, and one of those never evicts.
EngineTrial make_trial(std::uint64_t seed) {
    return {seed, seed % 4 == 3 ? 150 + (seed % 200) : 1 + (mix64(seed) % 100), seed % 16 != 15};
}

// Three lives of one node. The power goes at any change of the disk, which may be full or failing.
std::string fault_of_node(std::uint64_t seed) {
    sim::World world(seed);
    sim::Host& host = world.add_host("n1");
    EngineTrial trial = make_trial(seed);
    Random random(seed);
    for (int life = 0; life < 3 && trial.fault().empty(); ++life) {
        host.disk_faults() = {};
        if (life == 1 && random.chance(1, 2)) {
            host.disk_faults().on(sim::DiskCall::kSync).nth = 5 + random.below(30);
        }
        host.crash_at_change(life < 2 ? 1 + random.below(150) : 0);
        if (world.try_block_on(host, trial.live(&host.env(), 1500)).has_value()) {
            world.crash(host);
        }
        world.restart(host);
    }
    return trial.fault();
}

TEST(EngineTrial, AgreesWithTheModelWhereverThePowerFails) {
    const std::uint64_t first = number_from("KVSTORE_SEED", 0);
    const std::uint64_t evicted = times_reached(Landmark::kRowsEvicted);
    const std::uint64_t waited = times_reached(Landmark::kWritesWaitForCut);

    for (std::uint64_t seed = 0; seed < number_from("KVSTORE_ENGINE_TRIALS", 100); ++seed) {
        ASSERT_EQ(fault_of_node(first + seed), "") << "seed " << first + seed;
    }

    EXPECT_GT(times_reached(Landmark::kRowsEvicted), evicted);
    EXPECT_GT(times_reached(Landmark::kWritesWaitForCut), waited);
}

#ifdef KVSTORE_PLANTED_BUGS
TEST(EngineTrial, CatchesThePlantedBugs) {
    for (const PlantedBug bug : {bugs::kEngineCutShowsLaterWrites,
                                 bugs::kEngineEvictsChangedRows,
                                 bugs::kEngineForgetsErasures,
                                 bugs::kEngineKeepsStaleLoads,
                                 bugs::kEngineHidesPassingWrites,
                                 bugs::kEngineTakesEvictedForAbsent}) {
        const ScopedPlantedBug planted(bug);
        std::uint64_t seed = 0;
        while (seed < 300 && fault_of_node(seed).empty()) {
            ++seed;
        }
        EXPECT_LT(seed, 300U) << bug.name();
    }
}
#endif

using EngineTrialOnDisk = EngineFixture;

TEST_F(EngineTrialOnDisk, AgreesWithTheModelOverRocksDb) {
    const std::uint64_t first = number_from("KVSTORE_SEED", 0);
    std::uint64_t loads = 0;
    std::uint64_t overwrites = 0;
    for (std::uint64_t seed = 0; seed < number_from("KVSTORE_ENGINE_TRIALS", 100) / 12; ++seed) {
        std::filesystem::remove_all(directory());
        EngineTrial trial = make_trial(first + seed + 8);
        for (int life = 0; life < 3; ++life) {
            ASSERT_TRUE(run(trial.live(&runtime_->env(), 1500)))
                << "seed " << first + seed << ": " << trial.fault();
        }
        loads += trial.load_count();
        overwrites += trial.overwrite_count();
    }

    EXPECT_GT(loads, 0U);
    EXPECT_GT(overwrites, 0U);
}

}  // namespace
}  // namespace kvstore::storage::tiered

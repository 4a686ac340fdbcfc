// The simulator keeps the contracts of env, whatever its seed.
#include <string>
#include <utility>

#include <gtest/gtest.h>

#include "env/testing/clock_suite.h"
#include "env/testing/cores_suite.h"
#include "env/testing/disk_suite.h"
#include "env/testing/network_suite.h"
#include "sim/world.h"

namespace kvstore::env {
namespace {

template <std::uint64_t Seed, std::uint32_t CoreCount = 1>
class SimEnv {
public:
    [[nodiscard]] Env& env() { return host_.env(); }
    [[nodiscard]] std::string host() { return host_.name(); }
    template <typename T>
    T block_on(async::Task<T> task) {
        return world_.block_on(host_, std::move(task));
    }

private:
    sim::World world_{Seed};
    sim::Host& host_ = world_.add_host("n1", CoreCount);
};

class SimSecondCore {
public:
    [[nodiscard]] Env& env() { return home_.env().cores.env_of(CoreId(1)); }
    [[nodiscard]] std::string host() { return home_.host(); }
    template <typename T>
    T block_on(async::Task<T> task) {
        return block_on_core(home_, CoreId(1), std::move(task));
    }

private:
    SimEnv<5, 2> home_;
};

using Seeds = testing::Types<SimEnv<1>, SimEnv<2>, SimEnv<3>, SimEnv<4>, SimSecondCore>;
using SeveralCores = testing::Types<SimEnv<6, 4>>;

INSTANTIATE_TYPED_TEST_SUITE_P(Sim, EnvDiskSuite, Seeds);
INSTANTIATE_TYPED_TEST_SUITE_P(Sim, EnvClockSuite, Seeds);
INSTANTIATE_TYPED_TEST_SUITE_P(Sim, EnvNetworkSuite, Seeds);
INSTANTIATE_TYPED_TEST_SUITE_P(Sim, EnvCoresSuite, SeveralCores);

}  // namespace
}  // namespace kvstore::env

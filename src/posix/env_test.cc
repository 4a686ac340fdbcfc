// Linux keeps the contracts of env, with io_uring and without.
#include <chrono>
#include <cstdint>
#include <future>
#include <string>
#include <utility>

#include <gtest/gtest.h>

#include "base/random.h"
#include "env/testing/clock_suite.h"
#include "env/testing/cores_suite.h"
#include "env/testing/disk_suite.h"
#include "env/testing/network_suite.h"
#include "env/timer.h"
#include "posix/runtime.h"
#include "posix/testing/temporary_folder.h"

namespace kvstore::env {
namespace {

template <bool UsesIoUring, std::uint32_t CoreCount = 1>
class PosixEnv {
public:
    [[nodiscard]] Env& env() { return runtime_.env(); }
    [[nodiscard]] static std::string host() { return "127.0.0.1"; }
    template <typename T>
    T block_on(async::Task<T> task) {
        return runtime_.block_on(std::move(task));
    }

private:
    posix::TemporaryFolder folder_;
    posix::Runtime runtime_{
        {.root_directory = folder_.path(), .use_io_uring = UsesIoUring, .cores = CoreCount}};
};

// While a task runs, the worker cores keep moving to the main core's thread and back.
template <std::uint32_t CoreCount>
class PosixMovingCores : public PosixEnv<true, CoreCount> {
public:
    PosixMovingCores() { move_later(); }

private:
    void move_later() {
        timer_.start(this->env().clock.now() + std::chrono::microseconds(100), [this] {
            const CoreId core(1 + static_cast<std::uint32_t>(random_.below(CoreCount - 1)));
            this->env().cores.share_thread(core, random_.chance(3, 4));
            move_later();
        });
    }

    Random random_{1};
    Timer timer_{this->env().clock};
};

// The suites touch the env between two tasks, so the core's thread is parked then.
template <typename Home>
class PosixSecondCore {
public:
    PosixSecondCore() { park(); }
    PosixSecondCore(const PosixSecondCore&) = delete;
    PosixSecondCore& operator=(const PosixSecondCore&) = delete;
    ~PosixSecondCore() { release_.set_value(); }

    [[nodiscard]] Env& env() { return home_.env().cores.env_of(CoreId(1)); }
    [[nodiscard]] static std::string host() { return "127.0.0.1"; }
    template <typename T>
    T block_on(async::Task<T> task) {
        release_.set_value();
        if constexpr (std::is_void_v<T>) {
            block_on_core(home_, CoreId(1), std::move(task));
            park();
        } else {
            T result = block_on_core(home_, CoreId(1), std::move(task));
            park();
            return result;
        }
    }

private:
    void park() {
        release_ = {};
        std::promise<void> parked;
        const std::future<void> is_parked = parked.get_future();
        home_.env().cores.post(
            CoreId(1), [parked = std::move(parked), released = release_.get_future()]() mutable {
                parked.set_value();
                released.wait();
            });
        is_parked.wait();
    }

    Home home_;
    std::promise<void> release_;
};

using OwnThread = PosixSecondCore<PosixEnv<true, 2>>;
using AnyThread = PosixSecondCore<PosixMovingCores<2>>;
using Disks = testing::Types<PosixEnv<true>, PosixEnv<false>, OwnThread, AnyThread>;
using Loops = testing::Types<PosixEnv<true>, OwnThread, AnyThread>;
using SeveralCores = testing::Types<PosixEnv<true, 8>, PosixMovingCores<8>>;

INSTANTIATE_TYPED_TEST_SUITE_P(Posix, EnvDiskSuite, Disks);
INSTANTIATE_TYPED_TEST_SUITE_P(Posix, EnvClockSuite, Loops);
INSTANTIATE_TYPED_TEST_SUITE_P(Posix, EnvNetworkSuite, Loops);
INSTANTIATE_TYPED_TEST_SUITE_P(Posix, EnvCoresSuite, SeveralCores);

}  // namespace
}  // namespace kvstore::env

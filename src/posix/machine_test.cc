#include "posix/machine.h"

#include <cstdio>
#include <fstream>
#include <string>

#include <gtest/gtest.h>
#include <sched.h>
#include <sys/resource.h>
#include <unistd.h>

namespace kvstore::posix {
namespace {

TEST(Machine, HasMemory) {
    const std::uint64_t bytes = usable_memory_bytes();
    EXPECT_GT(bytes, 1U << 20U);
    EXPECT_LT(bytes, 1ULL << 50U);
}

TEST(Machine, SumsTheIdleTimeOfTheCpusThatItMayUse) {
    const std::string path = ::testing::TempDir() + "stat-" + std::to_string(::getpid());
    cpu_set_t allowed;
    ASSERT_EQ(::sched_getaffinity(0, sizeof(allowed), &allowed), 0);
    const auto idle_time_with = [&path](std::size_t first_cpu, const std::string& times) {
        std::ofstream file(path);
        file << "cpu  9 9 9 900 900 9\n";
        for (std::size_t cpu = first_cpu; cpu <= CPU_SETSIZE; ++cpu) {
            file << "cpu" << cpu << " " << times << "\n";
        }
        file << "intr 1 2 3 4 5 6\n" << std::flush;
        return find_idle_cpu_time(path.c_str());
    };
    const std::chrono::seconds each(::getpriority(PRIO_PROCESS, 0) <= 0 ? 7 : 5);

    EXPECT_EQ(idle_time_with(0, "1 200 3 400 100 6"), each * CPU_COUNT(&allowed));
    EXPECT_EQ(idle_time_with(static_cast<std::size_t>(::sched_getcpu()) + 1, "1 2 3 4 5 6"),
              std::nullopt);
    EXPECT_EQ(idle_time_with(0, "0 0 0 0 0 0"), std::nullopt);
    EXPECT_EQ(idle_time_with(0, "1 2 3 4"), std::nullopt);
    ASSERT_EQ(std::remove(path.c_str()), 0);
    EXPECT_EQ(find_idle_cpu_time(path.c_str()), std::nullopt);
}

TEST(Machine, TellsWhatTheProcessUses) {
    const env::ProcessUsage before = process_usage();
    EXPECT_GT(before.resident_bytes, 1U << 20U);
    EXPECT_LT(before.resident_bytes, usable_memory_bytes());
    env::ProcessUsage after = before;
    while (after.user_time + after.system_time == before.user_time + before.system_time) {
        after = process_usage();
    }
    EXPECT_GT(after.user_time + after.system_time, before.user_time + before.system_time);
}

TEST(Machine, GivesAllTheFilesThatItMay) {
    rlimit before = {};
    ASSERT_EQ(::getrlimit(RLIMIT_NOFILE, &before), 0);
    const rlimit low{.rlim_cur = 64, .rlim_max = before.rlim_max};
    ASSERT_EQ(::setrlimit(RLIMIT_NOFILE, &low), 0);

    raise_open_files_limit();

    rlimit after = {};
    ASSERT_EQ(::getrlimit(RLIMIT_NOFILE, &after), 0);
    EXPECT_EQ(after.rlim_cur, before.rlim_max);
    ::setrlimit(RLIMIT_NOFILE, &before);
}

TEST(Machine, NamesNoAddressThatOnlyItselfUnderstands) {
    for (const std::string& number : own_addresses()) {
        EXPECT_FALSE(number.starts_with("127.")) << number;
        EXPECT_FALSE(number.starts_with("169.254.")) << number;
        EXPECT_NE(number, "0.0.0.0");
        EXPECT_NE(number, "::1");
        EXPECT_FALSE(number.starts_with("fe80")) << number;
    }
}

}  // namespace
}  // namespace kvstore::posix

#include "posix/internal/control_group.h"

#include <filesystem>
#include <fstream>
#include <string>

#include <gtest/gtest.h>

#include "posix/testing/temporary_folder.h"

namespace kvstore::posix {
namespace {

// A /proc/self and a tree of groups, as files in a folder.
class ControlGroup : public ::testing::Test {
protected:
    void write(const std::string& name, const std::string& content) {
        const std::filesystem::path path = folder_.path() + "/" + name;
        std::filesystem::create_directories(path.parent_path());
        std::ofstream(path) << content;
    }
    // As the kernel tells it: `root` is the group that is seen at `point`.
    void mount(const std::string& root, const std::string& point, const std::string& type) {
        mounts_ += "30 24 0:26 " + root + " " + folder_.path() + "/" + point +
                   " rw,nosuid shared:4 - " + type + "\n";
        write("mountinfo", "22 1 8:1 / / rw - ext4 /dev/sda1 rw\n" + mounts_);
    }
    [[nodiscard]] std::optional<std::uint64_t> limit() {
        return find_group_memory_limit(folder_.path());
    }
    [[nodiscard]] std::optional<double> cpus() { return find_group_cpu_limit(folder_.path()); }

private:
    TemporaryFolder folder_;
    std::string mounts_;
};

TEST_F(ControlGroup, LimitOfAServiceIsItsOwnAndNotThatOfTheMachine) {
    mount("/", "fs", "cgroup2 cgroup2 rw,nsdelegate");
    write("cgroup", "0::/system.slice/kvstore.service\n");
    write("fs/system.slice/memory.max", "max\n");
    write("fs/system.slice/kvstore.service/memory.max", "536870912\n");

    EXPECT_EQ(limit(), 536870912U);
}

TEST_F(ControlGroup, GroupsAroundItLimitItToo) {
    mount("/", "fs", "cgroup2 cgroup2 rw");
    write("cgroup", "0::/pod/container\n");
    write("fs/pod/memory.max", "1000000\n");
    write("fs/pod/container/memory.max", "2000000\n");

    EXPECT_EQ(limit(), 1000000U);
}

TEST_F(ControlGroup, AContainerSeesItsGroupAsTheRoot) {
    mount("/", "fs", "cgroup2 cgroup rw");
    write("cgroup", "0::/\n");
    write("fs/memory.max", "3000000\n");

    EXPECT_EQ(limit(), 3000000U);
}

TEST_F(ControlGroup, AContainerMaySeeTheNamesOfItsHost) {
    mount("/docker/4f2a", "fs/memory", "cgroup cgroup rw,memory");
    mount("/docker/4f2a", "fs/cpu", "cgroup cgroup rw,cpu,cpuacct");
    write("cgroup", "7:cpu,cpuacct:/docker/4f2a\n4:memory:/docker/4f2a\n");
    write("fs/memory/memory.limit_in_bytes", "4000000\n");

    EXPECT_EQ(limit(), 4000000U);
}

TEST_F(ControlGroup, CpuQuotaIsTheSmallestOfTheGroupsAroundIt) {
    mount("/", "fs", "cgroup2 cgroup2 rw");
    write("cgroup", "0::/pod/container\n");
    write("fs/pod/container/cpu.max", "max 100000\n");
    EXPECT_EQ(cpus(), std::nullopt);

    write("fs/pod/cpu.max", "50000 100000\n");

    EXPECT_EQ(cpus(), 0.5);
}

TEST_F(ControlGroup, CpuQuotaOfTheFirstVersionStandsInTwoFiles) {
    mount("/docker/4f2a", "fs/cpuset", "cgroup cgroup rw,cpuset");
    mount("/docker/4f2a", "fs/cpu", "cgroup cgroup rw,cpu,cpuacct");
    write("cgroup", "8:cpuset:/elsewhere\n7:cpu,cpuacct:/docker/4f2a\n");
    write("fs/cpu/cpu.cfs_period_us", "100000\n");
    write("fs/cpu/cpu.cfs_quota_us", "-1\n");
    EXPECT_EQ(cpus(), std::nullopt);

    write("fs/cpu/cpu.cfs_quota_us", "250000\n");

    EXPECT_EQ(cpus(), 2.5);
}

TEST_F(ControlGroup, WithoutALimitThereIsNone) {
    EXPECT_EQ(limit(), std::nullopt);

    mount("/", "fs", "cgroup2 cgroup2 rw");
    write("cgroup", "0::/../../elsewhere\n");
    write("fs/memory.max", "max\n");

    EXPECT_EQ(limit(), std::nullopt);
}

}  // namespace
}  // namespace kvstore::posix

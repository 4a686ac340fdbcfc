// Disks that fail or are full, engines that are behind, and durable indexes in between.
#include <atomic>
#include <chrono>
#include <cstdint>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include <gtest/gtest.h>
#include <rocksdb/env.h>

#include "async/task.h"
#include "base/coding.h"
#include "base/random.h"
#include "posix/testing/few_open_files.h"
#include "storage/tiered/testing/engine_fixture.h"

namespace kvstore::storage::tiered {
namespace {

// Keeps the one thread of a pool of RocksDB busy, as the job of another engine does.
class BusyPool {
public:
    // After this the pool goes on by itself, so that a test fails and does not hang.
    static constexpr std::chrono::milliseconds kHoldMax{20'000};

    explicit BusyPool(rocksdb::Env::Priority pool) {
        rocksdb::Env::Default()->SetBackgroundThreads(1, pool);
        rocksdb::Env::Default()->Schedule(&hold, std::make_unique<Flag>(is_over_).release(), pool);
    }
    BusyPool(const BusyPool&) = delete;
    BusyPool& operator=(const BusyPool&) = delete;
    ~BusyPool() { is_over_->store(true); }

private:
    using Flag = std::shared_ptr<std::atomic<bool>>;

    static void hold(void* flag) {
        const std::unique_ptr<Flag> is_over(static_cast<Flag*>(flag));
        for (int held_ms = 0; held_ms < kHoldMax.count() && !(*is_over)->load(); ++held_ms) {
            rocksdb::Env::Default()->SleepForMicroseconds(1000);
        }
    }

    Flag is_over_ = std::make_shared<std::atomic<bool>>(false);
};

class EngineFailure : public EngineFixture {
protected:
    ~EngineFailure() override {
        if (is_mounted_) {
            if (engine_ != nullptr) {
                close();
            }
            EXPECT_TRUE(call("umount " + directory().string()));
        }
    }

    static bool call(const std::string& command) {
        // NOLINTNEXTLINE(bugprone-command-processor): the test wrote the command
        return std::system((command + " 2>/dev/null").c_str()) == 0;
    }

    // Puts the engine on a file system of two megabytes. False where that needs rights we lack.
    bool mount_small_disk() {
        std::filesystem::create_directory(directory());
        is_mounted_ = call("mount -t tmpfs -o size=8m none " + directory().string());
        return is_mounted_;
    }

    void fill_disk() {
        std::ofstream balloon(directory() / "balloon", std::ios::binary);
        const Bytes block(4096, 'b');
        while (balloon.write(block.data(), static_cast<std::streamsize>(block.size())).flush()) {
        }
    }

    // More than the few pages that RocksDB may give back after the disk was filled.
    static Bytes incompressible() {
        Random random(1);
        Bytes bytes;
        while (bytes.size() < (256U << 10U)) {
            put_fixed(bytes, random.next());
        }
        return bytes;
    }

    void free_disk() { std::filesystem::remove(directory() / "balloon"); }

    bool is_mounted_ = false;
};

// As many clients as there are numbers for open files leave none for a table.
TEST_F(EngineFailure, GoesOnWhenThereAreFilesToOpenAgain) {
    open();
    engine().put(Table::kCurrent, "a", "1");
    commit(1);
    persist();
    engine().put(Table::kCurrent, "b", "2");
    commit(2);
    Status refused;
    {
        const posix::FewOpenFiles none(3);
        refused = run(engine().persist());
    }

    EXPECT_EQ(refused.code(), Code::kDiskFull) << refused.to_string();
    EXPECT_EQ(find(Table::kCurrent, "b"), "2");
    persist();
    EXPECT_EQ(engine().durable_index(), Index(2));
    reopen();
    EXPECT_EQ(find(Table::kCurrent, "b"), "2");
}

TEST_F(EngineFailure, ClosesWhileItsCompactionWaitsBehindThatOfAnotherEngine) {
    open();
    const MonotonicTime begun = runtime_->env().clock.now();
    const BusyPool busy(rocksdb::Env::LOW);
    for (std::uint64_t applied = 1; applied <= 5; ++applied) {
        engine().put(Table::kCurrent, "a", "1");
        commit(applied);
        persist();
    }

    close();

    EXPECT_LT(runtime_->env().clock.now() - begun, BusyPool::kHoldMax);
}

TEST_F(EngineFailure, AFailedCutIsFinalAndNamesTheFolder) {
    open();
    engine().put(Table::kCurrent, "a", "1");
    commit(1);
    std::filesystem::rename(directory(), root_ / "elsewhere");

    EXPECT_EQ(run(engine().persist()).code(), Code::kIoError);

    std::filesystem::rename(root_ / "elsewhere", directory());
    EXPECT_EQ(engine().durable_index(), Index(0));
    const Status refused = engine().commit(Index(2));
    EXPECT_EQ(refused.code(), Code::kIoError);
    EXPECT_NE(refused.message().find(directory().string()), std::string::npos);
}

TEST_F(EngineFailure, ACompactionThatFindsNoRoomFailsAndHoldsNothingUp) {
    if (!mount_small_disk()) {
        GTEST_SKIP() << "mounting a small file system needs root";
    }
    open();
    for (std::uint64_t applied = 1; applied <= 2; ++applied) {
        engine().put(Table::kCurrent, std::to_string(applied), incompressible().substr(0, 50'000));
        commit(applied);
        persist();
    }
    fill_disk();

    EXPECT_EQ(run(engine().compact()).code(), Code::kDiskFull);

    free_disk();
    EXPECT_TRUE(run(engine().compact()).ok());
    engine().put(Table::kCurrent, "3", "after");
    commit(3);
    persist();
}

// A table and a compaction lack the same thing at the same time, and are asked for again and again.
TEST_F(EngineFailure, GoesOnHoweverOftenItFoundNoRoom) {
    open();
    std::uint64_t applied = 0;
    const auto change = [&] {
        engine().put(Table::kCurrent, "n", std::to_string(++applied));
        commit(applied);
        return run(engine().persist());
    };
    for (int i = 0; i < 4; ++i) {
        ASSERT_TRUE(change().ok());
    }
    {
        const posix::FewOpenFiles none(3);
        for (int i = 0; i < 20; ++i) {
            EXPECT_EQ(change().code(), Code::kDiskFull);
        }
    }

    for (int i = 0; i < 20; ++i) {
        ASSERT_TRUE(change().ok());
    }
    reopen();
    EXPECT_EQ(find(Table::kCurrent, "n"), std::to_string(applied));
}

// Without a turn of the loop, no cut makes progress.
TEST_F(EngineFailure, WritesWaitWhileTheFilesAreBehind) {
    open();
    std::uint64_t applied = 0;
    Status status;
    while (status.ok() && applied < 100) {
        engine().put(Table::kCurrent, std::to_string(++applied), Bytes(64U << 10U, 'x'));
        status = engine().commit(Index(applied));
    }

    EXPECT_EQ(status.code(), Code::kUnavailable) << status.to_string();
    EXPECT_EQ(applied, 16U);
    EXPECT_TRUE(run(engine().commit_when_ready(Index(applied))).ok());
    EXPECT_GT(engine().durable_index(), Index(0));
}

TEST_F(EngineFailure, CutsFollowTheWritesOfOneKeyToo) {
    open();
    std::uint64_t applied = 0;
    while (engine().durable_index() == Index() && applied < 1000) {
        engine().put(Table::kCurrent, "counter", std::to_string(++applied), Bytes(8000, ' '));
        commit(applied);
        pause();
    }

    reopen();

    EXPECT_GT(engine().applied_index(), Index(0));
    EXPECT_EQ(std::stoull(*find(Table::kCurrent, "counter")), engine().applied_index().value());
}

// The disk has room for one page more each time, so that every step of a cut is the one to fail.
TEST_F(EngineFailure, ACutThatFindsTheDiskFullAtAnyStepIsMadeLater) {
    if (!mount_small_disk()) {
        GTEST_SKIP() << "may not mount a small file system here";
    }
    open();
    for (std::uint64_t pages = 0; pages < 12; ++pages) {
        // So long a key makes the manifest grow by pages.
        engine().put(Table::kExpiry, Bytes(9000, 'k') + std::to_string(pages), "v");
        commit(pages + 1);
        fill_disk();
        const std::filesystem::path balloon = directory() / "balloon";
        std::filesystem::resize_file(balloon, std::filesystem::file_size(balloon) - (pages * 4096));
        const Status tried = run(engine().persist());
        EXPECT_TRUE(tried.ok() || tried.code() == Code::kDiskFull) << tried.to_string();
        free_disk();
        persist();
        if (pages % 3 == 0) {
            reopen();
        }
        ASSERT_EQ(rows_by_view().size(), pages + 1);
    }
    EXPECT_TRUE(files(".cut").empty());
}

TEST_F(EngineFailure, AFullDiskStopsWritesOnlyOnceMemoryIsFullToo) {
    if (!mount_small_disk()) {
        GTEST_SKIP() << "may not mount a small file system here";
    }
    open();
    engine().tend();
    fill_disk();
    std::uint64_t applied = 0;
    Status status;
    while (status.ok() && applied < 100) {
        engine().put(Table::kCurrent, std::to_string(++applied), incompressible());
        status = run(engine().commit_when_ready(Index(applied)));
    }
    EXPECT_EQ(status.code(), Code::kDiskFull) << status.to_string();
    EXPECT_EQ(applied, 4U);

    free_disk();

    EXPECT_TRUE(run(engine().commit_when_ready(Index(applied))).ok());
    persist();
    reopen();
    EXPECT_EQ(rows_by_view().size(), applied);
}

TEST_F(EngineFailure, ATableIsClearedMoreOftenThanThereArePrefixes) {
    open();
    for (std::uint64_t applied = 1; applied <= 70; ++applied) {
        for (const Table table : {Table::kCurrent, Table::kLog, Table::kIndex, Table::kExpiry}) {
            engine().erase_range(table, {}, {});
            engine().put(table, std::to_string(applied), "v");
        }
        commit(applied);
        persist();
    }

    reopen();

    EXPECT_EQ(rows_by_view().size(), 4U);
}

TEST_F(EngineFailure, TheCutsOfAReplayLeaveTheLastRoomToTheLog) {
    EngineOptions options = small_options();
    options.history.spare_bytes = UINT64_MAX / 2;
    open(options);
    Status status;
    for (std::uint64_t index = 1; index <= 4; ++index) {
        engine().put(Table::kCurrent, std::to_string(index), incompressible());
        status = run(engine().commit_when_ready(Index(index)));
    }
    EXPECT_EQ(status.code(), Code::kDiskFull);
    EXPECT_EQ(engine().durable_index(), Index(0));

    engine().tend();

    EXPECT_TRUE(run(engine().commit_when_ready(Index(4))).ok());
}

TEST_F(EngineFailure, AFullDiskIsToldAndLosesNothing) {
    if (!mount_small_disk()) {
        GTEST_SKIP() << "may not mount a small file system here";
    }
    open();
    engine().put(Table::kCurrent, "a", "1");
    engine().put(Table::kCurrent, "filler", incompressible());
    commit(1);
    fill_disk();

    const Status persisted = run(engine().persist());

    EXPECT_EQ(persisted.code(), Code::kDiskFull) << persisted.to_string();
    EXPECT_EQ(engine().durable_index(), Index(0));
    EXPECT_EQ(find(Table::kCurrent, "a"), "1");
}

TEST_F(EngineFailure, ADirectoryThatIsAFileIsToldAtOpen) {
    std::filesystem::copy_file("/proc/self/comm", root_ / "shard");

    EXPECT_FALSE(try_open(small_options()).ok());
}

TEST_F(EngineFailure, TwoEnginesInOneDirectoryAreRefused) {
    open();

    const auto second = run(open_engine(&runtime_->env(), "shard", small_options()));

    ASSERT_FALSE(second.ok());
    EXPECT_EQ(second.status().code(), Code::kIoError);
}

TEST_F(EngineFailure, ATableErasedAsAWholeIsPurgedAndItsDataGivenBack) {
    open();
    for (int number = 0; number < 3000; ++number) {
        engine().put(Table::kLog, std::to_string(number), Bytes(500, static_cast<char>(number)));
    }
    engine().put(Table::kCurrent, "kept", "1");
    commit(1);
    persist();
    const std::uint64_t before = engine().statistics().disk_bytes;

    engine().erase_range(Table::kLog, {}, {});
    engine().put(Table::kLog, "after", "1");
    commit(2);
    const Rows expected = {{{Table::kCurrent, "kept"}, "1"}, {{Table::kLog, "after"}, "1"}};
    EXPECT_EQ(rows_by_view(), expected);
    persist();
    reopen();  // the purge goes on after a crash
    EXPECT_EQ(rows_by_view(), expected);
    for (int i = 0; i < 200 && engine().statistics().disk_bytes >= before / 10; ++i) {
        persist();
        ASSERT_TRUE(run(engine().compact()).ok());
    }

    EXPECT_LT(engine().statistics().disk_bytes, before / 10);
    EXPECT_EQ(rows_by_view(), expected);
}

TEST_F(EngineFailure, AClearedTableGivesItsSpaceBackUnasked) {
    open(EngineOptions());
    Random random(1);
    for (std::uint64_t applied = 1; applied <= 3; ++applied) {
        for (int row = 0; row < 4'000; ++row) {
            Bytes value;
            while (value.size() < 1'000) {
                put_big_endian64(value, random.next());
            }
            engine().put(Table::kCurrent, value.substr(0, 8), value);
        }
        commit(applied);
        persist();
    }
    const std::uint64_t before = engine().statistics().disk_bytes;

    engine().erase_range(Table::kCurrent, {}, {});
    commit(4);
    for (int i = 0; i < 2'000 && engine().statistics().disk_bytes >= before / 10; ++i) {
        pause();
    }

    EXPECT_LT(engine().statistics().disk_bytes, before / 10);
}

TEST_F(EngineFailure, AClearingThatFoundNoRoomIsMadeLater) {
    open();
    for (int number = 0; number < 60'000; ++number) {
        engine().put(Table::kLog, std::to_string(number), std::to_string(number * 7919));
    }
    commit(1);
    persist();
    const std::uint64_t before = engine().statistics().disk_bytes;
    {
        const posix::FewOpenFiles none(3);
        engine().erase_range(Table::kLog, {}, {});
        commit(2);
        for (int step = 0; step < 3; ++step) {
            EXPECT_EQ(run(engine().persist()).code(), Code::kDiskFull);
        }
    }

    for (std::uint64_t i = 0; i < 100 && engine().statistics().disk_bytes >= before / 10; ++i) {
        engine().tend();
        pause();
        static_cast<void>(run(engine().compact()));
    }

    EXPECT_LT(engine().statistics().disk_bytes, before / 10);
}

TEST_F(EngineFailure, KeepsValuesOfEverySize) {
    open();
    std::uint64_t applied = 0;
    for (std::size_t size = 0; size <= (16U << 20U); size = size == 0 ? 1 : size * 16) {
        engine().put(Table::kCurrent,
                     "size" + std::to_string(size),
                     Bytes(size, static_cast<char>('a' + applied)));
        commit(++applied);
    }
    engine().put(Table::kCurrent, Bytes(64U << 10U, 'k'), "long key");
    engine().put(Table::kCurrent, "", "empty key");
    engine().put(Table::kCurrent, Bytes("\0\0", 2), Bytes("\0", 1));
    commit(++applied);
    persist();
    reopen();

    char letter = 'a';
    for (std::size_t size = 0; size <= (16U << 20U); size = size == 0 ? 1 : size * 16) {
        const auto value = find(Table::kCurrent, "size" + std::to_string(size));
        ASSERT_TRUE(value.has_value()) << size;
        EXPECT_TRUE(*value == Bytes(size, letter++)) << size;
    }
    EXPECT_EQ(find(Table::kCurrent, Bytes(64U << 10U, 'k')), "long key");
    EXPECT_EQ(find(Table::kCurrent, ""), "empty key");
    EXPECT_EQ(find(Table::kCurrent, Bytes("\0\0", 2)), Bytes("\0", 1));
}

TEST_F(EngineFailure, StatisticsTellSizesAndCompactions) {
    open();
    for (int round = 0; round < 5; ++round) {
        for (int number = 0; number < 1000; ++number) {
            engine().put(Table::kCurrent, std::to_string(number), Bytes(100, 'x'));
        }
        commit(static_cast<std::uint64_t>(round) + 1);
        EXPECT_GT(engine().statistics().memory_bytes, 100'000U);
        persist();
    }

    ASSERT_TRUE(run(engine().compact()).ok());

    const EngineStatistics statistics = engine().statistics();
    EXPECT_GT(statistics.compaction_count, 0U);
    EXPECT_GT(statistics.compaction_nanoseconds, 0U);
    EXPECT_GT(statistics.disk_bytes, 1000U);
    EXPECT_NEAR(static_cast<double>(statistics.key_count), 1000, 100);
}

}  // namespace
}  // namespace kvstore::storage::tiered

#include "backup/stores/folder_store.h"

#include <gmock/gmock.h>

#include "sim/world.h"

namespace kvstore::backup {
namespace {

using ::testing::ElementsAre;

class BackupFolder : public ::testing::Test {
protected:
    template <typename T>
    T run(async::Task<T> task) {
        return world_.block_on(host_, std::move(task));
    }
    env::Disk& disk() { return host_.env().disk; }
    Result<std::unique_ptr<ObjectStore>> open(Opening opening, const char* root = "mnt/b") {
        return run(open_folder_store(&host_.env(), &disk(), root, opening));
    }
    void restart(sim::CrashKind kind) {
        if (host_.is_up()) {
            host_.crash_at_change(0);
            world_.crash(host_, kind);
        }
        world_.restart(host_);
        store_ = *open(Opening::kExisting);
    }

    sim::World world_{1};
    sim::Host& host_ = world_.add_host("n1");
    std::unique_ptr<ObjectStore> store_ = *open(Opening::kNew);
};

TEST_F(BackupFolder, ListsItsOwnObjectsInTheOrderOfTheirNames) {
    for (const char* const name : {"log/1/b", "log/1-a", "log/10", "log/1/a", "logs", "repo"}) {
        ASSERT_TRUE(run(store_->put(name, name)).ok());
    }
    ASSERT_TRUE(run(env::write_file_atomically(&disk(), "mnt/b/log/.DS_Store", "x")).ok());

    EXPECT_THAT(*run(store_->list("log/", "")),
                ElementsAre("log/1-a", "log/1/a", "log/1/b", "log/10"));
    EXPECT_THAT(*run(store_->list("", "log/1/a")),
                ElementsAre("log/1/b", "log/10", "logs", "repo"));
    EXPECT_THAT(*run(store_->list("base/", "")), ElementsAre());
}

TEST_F(BackupFolder, ARemovedObjectStaysAway) {
    ASSERT_TRUE(run(store_->put("log/1", "x")).ok());

    EXPECT_TRUE(run(store_->remove("log/1")).ok());
    EXPECT_TRUE(run(store_->remove("never/1")).ok());
    restart(sim::CrashKind::kPowerLoss);

    EXPECT_EQ(run(store_->load("log/1")).status().code(), Code::kNotFound);
}

TEST_F(BackupFolder, AnObjectIsWholeOrAbsentAfterAnyCrash) {
    const Bytes content(10'000, 'x');
    for (std::uint64_t round = 0; round < 75; ++round) {
        const std::string name = std::to_string(round) + "/a/b";
        host_.crash_at_change(1 + (round % 15));

        const bool is_told = world_.try_block_on(host_, store_->put(name, content)).has_value();
        restart(sim::CrashKind::kPowerLoss);

        const auto loaded = run(store_->load(name));
        EXPECT_TRUE(loaded.ok() ? *loaded == content : !is_told) << round;
    }
}

TEST_F(BackupFolder, LeftoversGoAfterAnHour) {
    const std::string now = std::to_string(to_unix_ms(host_.env().clock.wall_now()));
    ASSERT_TRUE(run(env::write_file_atomically(&disk(), "mnt/b/.aside/" + now + "-1", "x")).ok());
    ASSERT_TRUE(run(store_->put("a", "x")).ok());
    EXPECT_EQ(host_.files().size(), 2U);

    world_.run_for(std::chrono::minutes(61));
    ASSERT_TRUE(run(store_->put("a", "x")).ok());

    EXPECT_THAT(host_.files(), ElementsAre("mnt/b/a"));
}

TEST_F(BackupFolder, AFullDiskLeavesNoFile) {
    host_.disk_faults().capacity = 8192;

    EXPECT_EQ(run(store_->put("a", Bytes(20'000, 'x'))).code(), Code::kDiskFull);
    EXPECT_THAT(host_.files(), ElementsAre());
}

TEST_F(BackupFolder, AnUnmountedVolumeIsUnavailableAndNotRecreated) {
    for (const char* const gone : {"mnt/b/.aside", "mnt"}) {
        ASSERT_TRUE(run(disk().remove(gone)).ok());

        EXPECT_EQ(run(store_->put("log/1", "x")).code(), Code::kUnavailable);
        EXPECT_EQ(run(store_->load("repo")).status().code(), Code::kUnavailable);
        EXPECT_EQ(run(store_->list("", "")).status().code(), Code::kUnavailable);
        EXPECT_EQ(run(store_->remove("repo")).code(), Code::kUnavailable);
        EXPECT_EQ(open(Opening::kExisting).status().code(), Code::kUnavailable);
        EXPECT_FALSE(*run(disk().exists(gone)));
    }
}

TEST_F(BackupFolder, ACopyOfTheObjectsAloneIsAStore) {
    ASSERT_TRUE(run(store_->put("repo", "x")).ok());
    ASSERT_TRUE(run(disk().remove("mnt/b/.aside")).ok());

    restart(sim::CrashKind::kKill);

    EXPECT_TRUE(run(store_->put("log/1", "x")).ok());
}

TEST_F(BackupFolder, OtherFilesAreOutOfReach) {
    EXPECT_EQ(open(Opening::kNew, "mnt").status().code(), Code::kInvalidArgument);
    for (const char* const name : {"", "../c", "/a", ".aside", "a/"}) {
        EXPECT_EQ(run(store_->put(name, "x")).code(), Code::kInvalidArgument);
        EXPECT_EQ(run(store_->remove(name)).code(), Code::kInvalidArgument);
    }
}

}  // namespace
}  // namespace kvstore::backup

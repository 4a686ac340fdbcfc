// What a shard's leader does by itself, in virtual time: expiry, compaction of history, snapshots.
#include "replication/strong/maintenance.h"

#include <cstdlib>
#include <string>

#include <gtest/gtest.h>

#include "mvcc/history_until_compact.h"
#include "mvcc/internal_operations.h"
#include "replication/planted_bugs.h"
#include "replication/testing/host_fixture.h"

namespace kvstore::replication {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;
using testing::HostFixture;
using testing::put_of;
using testing::Told;

constexpr std::uint64_t kA = 16;

class ReplicationMaintenance : public HostFixture {
protected:
    std::uint64_t wall_ms() { return to_unix_ms(machine_.env().clock.wall_now()); }
    Told& put_until(ByteView key, std::uint64_t expires_at_ms, ByteView content = "v") {
        mvcc::Operation operation = put_of(key, content);
        operation.expiry_mode = mvcc::ExpiryMode::kAt;
        operation.expires_at_ms = expires_at_ms;
        return propose(kA, operation);
    }
    Told& put_for(ByteView key, Duration span) {
        mvcc::Operation operation = put_of(key, "v");
        operation.expiry_mode = mvcc::ExpiryMode::kAfter;
        operation.expires_at_ms = static_cast<std::uint64_t>(span / milliseconds(1));
        return propose(kA, operation);
    }
    // A shard with a stamp that is an hour ahead of the clock, which is right by now.
    void begin_an_hour_ahead() {
        machine_.jump_wall_clock(seconds(3'600));
        must_open();
        create(kA);
        put(kA, "stamped", "an hour ahead");
        machine_.jump_wall_clock(-seconds(3'600));
    }
    // As SET lock me EX 2 NX.
    bool takes_lock() {
        mvcc::Operation lock = put_of("lock", "me");
        lock.expiry_mode = mvcc::ExpiryMode::kAfter;
        lock.expires_at_ms = 2'000;
        lock.condition.kind = mvcc::ConditionKind::kAbsent;
        Told& told = propose(kA, lock);
        wait(told);
        return told.codes.front() == Code::kOk;
    }
    // Also of records that have expired and are still there.
    std::uint64_t key_count() { return group(kA).shard().state().key_count; }
    std::uint64_t revision() { return group(kA).shard().state().revision.value(); }
    // Every change that is still in the history.
    std::size_t change_count() {
        std::size_t count = 0;
        on_core([&] {
            const mvcc::ShardState& state = group(kA).shard().state();
            const auto view = group(kA).shard().view();
            const auto changes =
                mvcc::Shard::changes(view.get(), state.compacted_revision.next(), 1U << 20U);
            ASSERT_TRUE(changes.ok());
            count = changes->size();
        });
        return count;
    }
};

// ---- expiry ----

TEST_F(ReplicationMaintenance, AnExpiryIsAChangeAtMostASecondLate) {
    must_open();
    create(kA, 60'000);
    wait(put_until("k", wall_ms() + 5'000));
    put(kA, "stays", "v");

    world_.run_for(milliseconds(4'900));
    EXPECT_EQ(value(kA, "k"), "v");
    EXPECT_EQ(key_count(), 2U);
    world_.run_for(milliseconds(1'100));

    EXPECT_EQ(key_count(), 1U);
    EXPECT_EQ(change_count(), 3U) << "two puts and an expiry";
    EXPECT_EQ(value(kA, "stays"), "v");
}

TEST_F(ReplicationMaintenance, AnExpiryIsAsPunctualInAShardThatIsRarelyLookedAt) {
    options_.timing.idle_slowdown_min = 10;
    must_open();
    create(kA);
    for (int round = 0; round < 10; ++round) {
        world_.run_for(seconds(10) + round * milliseconds(570));
        wait(put_for("k", milliseconds(1)));

        // A tick between the proposal and its apply ends the long pause, and a usual one follows.
        world_.run_for(milliseconds(600));

        ASSERT_EQ(key_count(), 0U) << round;
    }
}

TEST_F(ReplicationMaintenance, ExpiresManyBatchesWithinTheSecond) {
    must_open();
    create(kA);
    const std::uint64_t at = wall_ms() + 5'000;
    std::vector<Bytes> keys;
    for (int i = 0; i < 8'000; ++i) {
        keys.push_back("k" + std::to_string(i));
    }
    on_core([&] {
        for (const Bytes& key : keys) {
            mvcc::Operation operation = put_of(key, "v");
            operation.expiry_mode = mvcc::ExpiryMode::kAt;
            operation.expires_at_ms = at;
            (void)group(kA).propose(operation, &told_.emplace_back());
        }
    });
    wait(told_.back());
    ASSERT_EQ(key_count(), 8'000U);
    world_.run_for(milliseconds(at - wall_ms() + 1'000));

    EXPECT_EQ(key_count(), 0U);
}

// Found expiry that stopped for ever: one command held all the keys of a batch, and the log takes
// no command of thirty mebibytes.
TEST_F(ReplicationMaintenance, ExpiresManyOfTheLongestKeys) {
    must_open();
    create(kA);
    const std::uint64_t at = wall_ms() + 5'000;
    for (int i = 0; i < 500; ++i) {
        Bytes key(mvcc::kKeyBytesMax, 'x');
        key.replace(0, 4, std::to_string(1000 + i));
        put_until(key, at);
        if (i % 20 == 0) {
            wait(told_.back());
        }
    }
    wait(told_.back());
    EXPECT_EQ(key_count(), 500U);

    world_.run_for(seconds(10));

    EXPECT_EQ(key_count(), 0U);
}

// A command holds the records that it changes in memory, and each command has one revision.
TEST_F(ReplicationMaintenance, ExpiresLargeRecordsAFewAtATime) {
    must_open();
    create(kA);
    const std::uint64_t at = wall_ms() + 5'000;
    for (int i = 0; i < 16; ++i) {
        wait(put_until(std::to_string(i), at, Bytes(1U << 20U, 'x')));
    }
    const std::uint64_t before = revision();

    world_.run_for(milliseconds(at - wall_ms() + 1'000));

    EXPECT_EQ(key_count(), 0U);
    EXPECT_EQ(revision() - before, 4U);
}

// ---- wall clocks that are wrong ----

TEST_F(ReplicationMaintenance, MovesTheDatesOfLargeRecordsAFewAtATime) {
    machine_.jump_wall_clock(-seconds(3'600));
    must_open();
    create(kA);
    for (int i = 0; i < 16; ++i) {
        wait(put_until(std::to_string(i), wall_ms() + 7'200'000, Bytes(1U << 20U, 'x')));
    }
    const std::uint64_t before = revision();

    machine_.jump_wall_clock(seconds(3'600));
    world_.run_for(NodeClock::kDoubt + seconds(10));

    EXPECT_EQ(revision() - before, 4U);
}

TEST_F(ReplicationMaintenance, ASpanLastsAsLongAsItSaysWhereverTheWallClockJumps) {
    must_open();
    create(kA);
    wait(put_for("k", seconds(10)));
    for (const Duration jump : {Duration(seconds(3'600)), -Duration(seconds(7'200))}) {
        machine_.jump_wall_clock(jump);
        put(kA, "stamped", "meanwhile");
        world_.run_for(milliseconds(4'500));
        EXPECT_EQ(value(kA, "k"), "v");
    }

    world_.run_for(seconds(2));

    EXPECT_EQ(value(kA, "k"), std::nullopt);
    EXPECT_EQ(key_count(), 1U);
}

TEST_F(ReplicationMaintenance, ALockIsFreeInTimeAfterAClockThatWasAnHourAhead) {
    begin_an_hour_ahead();

    EXPECT_TRUE(takes_lock());
    world_.run_for(milliseconds(1'900));
    EXPECT_FALSE(takes_lock());
    world_.run_for(milliseconds(1'100));
    EXPECT_TRUE(takes_lock());
}

#ifdef KVSTORE_PLANTED_BUGS
TEST_F(ReplicationMaintenance, ATimeThatFollowsStampsKeepsALockForAnHour) {
    const ScopedPlantedBug planted(bugs::kGroupTimeFollowsStamps);
    begin_an_hour_ahead();

    EXPECT_TRUE(takes_lock());
    world_.run_for(seconds(60));
    EXPECT_FALSE(takes_lock());
}
#endif

// The stamps of the first life are thirty days ahead of every clock of the second.
TEST_F(ReplicationMaintenance, ADateIsJudgedByTheClockAndNotByStampsOfAnEarlierOne) {
    constexpr Duration kWrong = std::chrono::days(30);
    machine_.jump_wall_clock(kWrong);
    must_open();
    create(kA);
    put(kA, "stamped", "a month ahead");
    ASSERT_TRUE(stop().ok());
    machine_.jump_wall_clock(-kWrong);
    must_open();
    wait(put_until("dated", wall_ms() + 5'000));
    wait(put_for("counted", seconds(5)));

    world_.run_for(milliseconds(4'900));
    EXPECT_EQ(value(kA, "dated"), "v");
    EXPECT_EQ(value(kA, "counted"), "v");
    world_.run_for(milliseconds(1'100));
    EXPECT_EQ(value(kA, "dated"), std::nullopt);
    EXPECT_EQ(value(kA, "counted"), std::nullopt);
}

TEST_F(ReplicationMaintenance, ADateMovesWithTheClockThatIsSetRight) {
    machine_.jump_wall_clock(-seconds(3'600));
    must_open();
    create(kA);
    wait(put_until("soon", wall_ms() + 3'602'000));
    wait(put_until("later", wall_ms() + 3'700'000));
    wait(put_for("counted", seconds(60)));
    machine_.jump_wall_clock(seconds(3'600));

    world_.run_for(milliseconds(1'500));
    EXPECT_EQ(value(kA, "soon"), "v");
    world_.run_for(NodeClock::kDoubt);
    EXPECT_EQ(value(kA, "soon"), std::nullopt);
    EXPECT_EQ(value(kA, "later"), "v");
    EXPECT_EQ(value(kA, "counted"), "v");
    EXPECT_TRUE(verify().ok());
}

// Time synchronization that begins with a wrong answer, or somebody who sets the clock and sees it.
TEST_F(ReplicationMaintenance, ADateOutlivesAClockThatIsAheadForAMoment) {
    must_open();
    create(kA);
    const std::uint64_t date = wall_ms() + 600'000;
    wait(put_until("before", date));
    world_.run_for(seconds(1));
    machine_.jump_wall_clock(seconds(3'600));
    wait(put_until("meanwhile", date));
    world_.run_for(seconds(2));
    machine_.jump_wall_clock(-seconds(3'600));

    world_.run_for(seconds(595));
    EXPECT_EQ(value(kA, "before"), "v");
    EXPECT_EQ(value(kA, "meanwhile"), "v");
    world_.run_for(seconds(10));
    EXPECT_EQ(value(kA, "before"), std::nullopt);
    EXPECT_EQ(value(kA, "meanwhile"), std::nullopt);
}

TEST_F(ReplicationMaintenance, ARestartCountsOnFromATimeThatDiffersFromTheWallClock) {
    must_open();
    create(kA);
    wait(put_for("k", seconds(60)));
    machine_.jump_wall_clock(seconds(3'600));
    world_.run_for(seconds(15));
    ASSERT_TRUE(stop().ok());
    world_.run_for(seconds(10));
    must_open();

    world_.run_for(milliseconds(34'500));
    EXPECT_EQ(value(kA, "k"), "v");
    world_.run_for(milliseconds(1'500));
    EXPECT_EQ(value(kA, "k"), std::nullopt);
}

TEST_F(ReplicationMaintenance, AnIdleShardsTimeReturnsToTheWallClock) {
    must_open();
    create(kA);
    machine_.jump_wall_clock(seconds(3'600));
    put(kA, "k", "v");

    world_.run_for(NodeClock::kDoubt + seconds(2));

    const auto distance = static_cast<std::int64_t>(wall_ms() - group(kA).now_ms());
    EXPECT_LE(std::abs(distance), 1) << "each is rounded";
    EXPECT_EQ(group(kA).ahead_ms(), 0);
    EXPECT_EQ(group(kA).shard().state().clock_ahead_ms, 0);
}

TEST_F(ReplicationMaintenance, ALockThatIsTakenWhileTheClockIsSetLasts) {
    must_open();
    create(kA);
    mvcc::Operation release;
    release.kind = mvcc::OperationKind::kDelete;
    release.key = "lock";
    for (int jump = 0; jump < 10; ++jump) {
        machine_.jump_wall_clock(seconds(3'600));
        world_.run_for(NodeClock::kDoubt - milliseconds(500));
        const MonotonicTime end = world_.now() + seconds(2);
        while (world_.now() < end) {
            wait(put_for("lock", seconds(30)));
            ASSERT_EQ(value(kA, "lock"), "v") << "after " << jump << " jumps";
            wait(propose(kA, release));
        }
    }
}

// A leader of the first release gives a key another end and leaves the date at which it was to end.
TEST_F(ReplicationMaintenance, ADateThatCountsNoMoreMovesNoKey) {
    must_open();
    create(kA);
    const std::uint64_t date = wall_ms() + 60'000;
    wait(put_until("k", date));
    mvcc::Operation later;
    later.kind = mvcc::OperationKind::kSetExpiry;
    later.key = "k";
    later.expiry_mode = mvcc::ExpiryMode::kAt;
    later.expires_at_ms = date + 100'000'000;
    later.lease = mvcc::lease_of_wall_time(date);
    wait(propose(kA, later));

    machine_.jump_wall_clock(seconds(3'600));
    world_.run_for(seconds(15));

    EXPECT_EQ(value(kA, "k"), "v");
}

TEST_F(ReplicationMaintenance, WhatExpiredWhileTheNodeWasDownGoesAfterItsStart) {
    must_open();
    create(kA);
    wait(put_until("k", wall_ms() + 1'000));
    ASSERT_TRUE(stop().ok());
    world_.run_for(seconds(60));
    must_open();
    EXPECT_EQ(value(kA, "k"), std::nullopt);

    world_.run_for(seconds(1));

    EXPECT_EQ(key_count(), 0U);
    EXPECT_TRUE(verify().ok());
}

TEST_F(ReplicationMaintenance, AFullDiskDelaysExpiryAndReadsStillHideWhatRanOut) {
    options_.wal.disk_reserve_bytes = 1U << 20U;
    must_open();
    create(kA);
    wait(put_until("k", wall_ms() + 1'000));
    machine_.disk_faults().capacity = 3U << 20U;
    while (put(kA, "large", Bytes(20'000, 'x')).is_done()) {
    }
    while (put(kA, "small", "x").is_done()) {
    }
    world_.run_for(seconds(5));
    EXPECT_EQ(value(kA, "k"), std::nullopt);

    machine_.disk_faults().capacity = sim::DiskFaults().capacity;
    world_.run_for(seconds(5));

    EXPECT_EQ(value(kA, "large").value_or("").size(), 20'000U);
    EXPECT_EQ(group(kA).shard().state().expiring_key_count, 0U);
}

// ---- history ----

struct WithoutArchive final : ShardPolicy {};

TEST_F(ReplicationMaintenance, HistoryThatIsOldEnoughIsForgottenAndSwept) {
    WithoutArchive server;
    must_open();
    create(kA, 10'000);
    for (int i = 0; i < 600; ++i) {
        propose(kA, put_of("k", std::to_string(i)));
    }
    wait(told_.back());
    host_->set_policy(&server);
    world_.run_for(seconds(5));
    EXPECT_EQ(change_count(), 600U) << "within its time it stays";
    host_->set_policy(/*policy=*/nullptr);
    world_.run_for(seconds(30));
    EXPECT_EQ(change_count(), 600U) << "and while it is not known what an archive needs";
    host_->set_policy(&server);

    world_.run_for(seconds(30));
    put(kA, "k", "new");

    EXPECT_EQ(change_count(), 1U);
    EXPECT_FALSE(group(kA).shard().has_compaction_due());
    EXPECT_TRUE(verify().ok());
    crash();
    must_open();
    EXPECT_EQ(value(kA, "k"), "new");
    EXPECT_TRUE(verify().ok());
}

TEST_F(ReplicationMaintenance, TheLongestHistoryLosesOnlyWhatClientsHaveCompacted) {
    WithoutArchive server;
    must_open();
    host_->set_level(kNewestLevel);
    host_->set_policy(&server);
    create(kA, mvcc::kHistoryUntilCompact / std::chrono::milliseconds(1));
    for (int i = 0; i < 10; ++i) {
        put(kA, "k", std::to_string(i));
    }
    wait(propose(kA, mvcc::limit_reads(Revision(5))));

    world_.run_for(seconds(3'000));
    EXPECT_EQ(group(kA).shard().state().compacted_revision, Revision()) << "undo needs them";
    world_.run_for(seconds(1'500));

    EXPECT_EQ(group(kA).shard().state().compacted_revision, Revision(4));
    host_->set_policy(/*policy=*/nullptr);
}

// ---- snapshots ----

TEST_F(ReplicationMaintenance, MakesASnapshotInEachIntervalInWhichSomethingWasWritten) {
    options_.snapshot_interval = seconds(10);
    must_open();
    create(kA);
    put(kA, "k", "v");
    EXPECT_EQ(host_->statistics().front().durable, Index());

    world_.run_for(seconds(11));
    EXPECT_EQ(host_->statistics().front().durable, host_->statistics().front().applied);

    const std::uint64_t changes = machine_.disk_calls(sim::DiskCall::kRename);
    world_.run_for(seconds(60));
    EXPECT_EQ(machine_.disk_calls(sim::DiskCall::kRename), changes) << "nothing was written";
}

TEST_F(ReplicationMaintenance, ASnapshotThatFailsIsTriedAgainAndTheLogStays) {
    options_.snapshot_interval = seconds(10);
    must_open();
    create(kA);
    put(kA, "k", "v");
    machine_.disk_faults().path_prefix = "shards";
    machine_.disk_faults().on(sim::DiskCall::kWrite).chance = 1'000'000;
    world_.run_for(seconds(11));
    EXPECT_EQ(host_->statistics().front().durable, Index());
    EXPECT_TRUE(put(kA, "k", "w").is_done());

    machine_.disk_faults() = {};
    world_.run_for(seconds(11));

    EXPECT_EQ(host_->statistics().front().durable, host_->statistics().front().applied);
}

TEST_F(ReplicationMaintenance, WritesGoOnWhileASnapshotIsWritten) {
    options_.snapshot_interval = seconds(1);
    must_open();
    create(kA);
    for (int i = 0; i < 100; ++i) {
        put(kA, "k" + std::to_string(i), Bytes(10'000, 'x'));
    }
    machine_.disk_faults().path_prefix = "shards";
    machine_.disk_faults().stall_chance = 1'000'000;
    machine_.disk_faults().stall = seconds(1);
    world_.run_for(seconds(3));
    for (int i = 0; i < 100; ++i) {
        EXPECT_TRUE(put(kA, "k" + std::to_string(i), "new").is_done());
    }
    world_.run_for(seconds(60));
    machine_.disk_faults() = {};
    crash();
    must_open();

    EXPECT_EQ(value(kA, "k99"), "new");
    EXPECT_TRUE(verify().ok());
}

}  // namespace
}  // namespace kvstore::replication

// An entry that cannot be applied, and entries that read more than fits in memory together.
#include "replication/replica/apply_loop.h"

#include <memory>
#include <string>
#include <utility>

#include <gtest/gtest.h>

#include "mvcc/bundle.h"
#include "replication/entry_payload.h"
#include "replication/testing/slow_engine.h"
#include "replication/testing/told.h"
#include "sim/world.h"

namespace kvstore::replication {
namespace {

using testing::put_of;
using testing::SlowEngine;
using testing::SlowEngineFaults;
using testing::Told;

class Owner final : public ApplyOwner {
public:
    Proposal* take_proposal(Index /*index*/, Term /*term*/) override {
        return std::exchange(waiting, nullptr);
    }
    Result<raft::ConfState> apply_conf_change(const raft::Entry& /*entry*/) override {
        return raft::ConfState();
    }
    void on_applied(Index /*index*/) override {}
    void on_apply_failed(const Status& why) override { failure = why; }
    void on_apply_idle() override {}

    Proposal* waiting = nullptr;
    Status failure;
};

async::Task<bool> apply(ApplyLoop* loop, raft::Entry entry) {
    loop->push(std::move(entry));
    loop->run();
    co_return true;
}

async::Task<bool> apply_puts(ApplyLoop* loop, std::uint64_t count) {
    for (std::uint64_t index = 1; index <= count; ++index) {
        const std::string key = std::to_string(index);
        Bytes command;
        mvcc::encode_command(Version(index, 0), put_of(key, "v"), command);
        loop->push({.term = Term(1),
                    .index = Index(index),
                    .data = raft::Payload::copy_of(PayloadArena().seal(command).view())});
    }
    loop->run();
    co_return true;
}

raft::Entry entry_with(std::uint64_t index, ByteView command) {
    return {.term = Term(1),
            .index = Index(index),
            .data = raft::Payload::copy_of(PayloadArena().seal(command).view())};
}

Bytes rise_to_bundles() {
    const mvcc::Operation rise{.kind = mvcc::OperationKind::kRaiseLevel,
                               .delta = mvcc::kBundleLevel.value()};
    Bytes command;
    mvcc::encode_command(Version(1, 0), rise, command);
    return command;
}

Bytes bundle_of_puts(std::size_t count) {
    Bytes room(count * 128, '\0');
    mvcc::BundleWriter writer(room.data());
    for (std::size_t i = 0; i < count; ++i) {
        writer.add(Version(2, 0), put_of(std::to_string(i), "v"));
    }
    return Bytes(writer.finish());
}

async::Task<bool> stop(ApplyLoop* loop) {
    co_await loop->stop();
    co_return true;
}

// The memory of an entry goes bad between the log and the shard.
TEST(ApplyLoop, AnswersTheProposalOfAnEntryThatWasDamagedInMemory) {
    for (const bool is_resident : {true, false}) {
        sim::World world(1);
        sim::Host& machine = world.add_host("n1");
        SlowEngineFaults faults;
        SlowEngine engine(machine.env().clock, faults, is_resident);
        const std::unique_ptr<mvcc::Shard> shard =
            *world.block_on(machine, mvcc::Shard::open(&engine, /*history_ms=*/0));
        Owner owner;
        std::size_t outcome_bytes = 0;
        ApplyLoop loop(machine.env(), owner, outcome_bytes);
        loop.attach(&engine, shard.get(), GroupMeta{.term = Term(1), .conf = {}});
        Bytes command;
        mvcc::encode_command(Version(1'000, 0), put_of("k", "v"), command);
        Bytes sealed(PayloadArena().seal(command).view());
        sealed.back() ^= 1;
        Told told;
        owner.waiting = &told;

        raft::Entry entry{
            .term = Term(1), .index = Index(1), .data = raft::Payload::copy_of(sealed)};
        world.block_on(machine, apply(&loop, std::move(entry)));
        world.run_for(std::chrono::milliseconds(10));

        EXPECT_EQ(owner.failure.code(), Code::kCorruption);
        EXPECT_EQ(told.failure.code(), Code::kCorruption);
        EXPECT_EQ(told.failure.effect(), Effect::kUnknown) << "other replicas may apply it";
        EXPECT_TRUE(world.block_on(machine, stop(&loop)));
    }
}

TEST(ApplyLoop, BringsLargeRecordsAFewAtATime) {
    for (const std::size_t mebibytes : {1U, 100U}) {
        sim::World world(1);
        sim::Host& machine = world.add_host("n1");
        SlowEngineFaults faults;
        faults.value_bytes = mebibytes << 20U;
        SlowEngine engine(machine.env().clock, faults);
        const std::unique_ptr<mvcc::Shard> shard =
            *world.block_on(machine, mvcc::Shard::open(&engine, /*history_ms=*/0));
        Owner owner;
        std::size_t outcome_bytes = 0;
        ApplyLoop loop(machine.env(), owner, outcome_bytes);
        loop.attach(&engine, shard.get(), GroupMeta{.term = Term(1), .conf = {}});

        world.block_on(machine, apply_puts(&loop, 200));
        world.run_for(std::chrono::milliseconds(10));

        EXPECT_EQ(loop.applied(), Index(200));
        EXPECT_LE(faults.prefetched_count_max, std::max<std::size_t>(16 / mebibytes, 1));
        EXPECT_TRUE(world.block_on(machine, stop(&loop)));
    }
}

TEST(ApplyLoop, BringsTheLargeRecordsOfOneBundleAFewAtATime) {
    constexpr std::size_t kCount = 200;
    for (const std::size_t mebibytes : {1U, 100U}) {
        sim::World world(1);
        sim::Host& machine = world.add_host("n1");
        SlowEngineFaults faults;
        faults.value_bytes = mebibytes << 20U;
        SlowEngine engine(machine.env().clock, faults);
        const std::unique_ptr<mvcc::Shard> shard =
            *world.block_on(machine, mvcc::Shard::open(&engine, /*history_ms=*/0));
        Owner owner;
        std::size_t outcome_bytes = 0;
        ApplyLoop loop(machine.env(), owner, outcome_bytes);
        loop.attach(&engine, shard.get(), GroupMeta{.term = Term(1), .conf = {}});
        world.block_on(machine, apply(&loop, entry_with(1, rise_to_bundles())));
        ASSERT_TRUE(world.run_until([&] { return loop.is_quiet(); }));
        const Revision before = shard->state().revision;
        const std::uint64_t blocking_reads = engine.statistics().blocking_read_count;
        testing::ToldRun told;
        owner.waiting = &told;

        world.block_on(machine, apply(&loop, entry_with(2, bundle_of_puts(kCount))));
        ASSERT_TRUE(world.run_until([&] { return !told.outcomes.empty(); }));

        EXPECT_EQ(loop.applied(), Index(1)) << "the entry counts only when all of it is applied";
        ASSERT_TRUE(world.run_until([&] { return loop.is_quiet(); }));
        EXPECT_EQ(loop.applied(), Index(2));
        EXPECT_EQ(engine.applied_index(), Index(2));
        ASSERT_EQ(told.outcomes.size(), kCount);
        for (std::size_t i = 0; i < kCount; ++i) {
            EXPECT_EQ(told.outcomes[i].revision, before.plus(i + 1));
        }
        EXPECT_LE(faults.prefetched_count_max, std::max<std::size_t>(16 / mebibytes, 1));
        EXPECT_EQ(engine.statistics().blocking_read_count, blocking_reads);
        EXPECT_TRUE(world.block_on(machine, stop(&loop)));
    }
}

}  // namespace
}  // namespace kvstore::replication
